//! A worker whose jobs keep failing slows down. Failing is usually quicker than working, so a broken worker would otherwise
//! take most items and use up their attempts.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// How many different items must fail in a row before the worker slows down.
const SUSPICIOUS: usize = 3;
/// The first pause. It doubles with each further item that fails.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// How many items are remembered. By then the pause has doubled to more than a day.
const REMEMBERED: usize = SUSPICIOUS + 18;

/// When a worker can receive. Its jobs share it.
#[derive(Clone)]
pub(super) struct Pace {
    longest: Duration,
    streak: watch::Sender<Streak>,
}

/// The failures since the last success.
#[derive(Default)]
struct Streak {
    /// Each item counts once: one that fails again says nothing new about the worker.
    items: Vec<(String, u64)>,
    pause: Duration,
    /// When the pause ends; none at full speed.
    until: Option<Instant>,
}

impl Pace {
    /// No pause is longer than `longest`.
    pub(super) fn new(longest: Duration) -> Self {
        Self { longest, streak: watch::Sender::default() }
    }

    /// Waits until the worker can receive. Gives how many of its `free` slots it can fill.
    pub(super) async fn turn(&self, free: usize) -> usize {
        let mut streak = self.streak.subscribe();
        loop {
            let Some(until) = streak.borrow_and_update().until else { return free };
            tokio::select! {
                biased;
                _ = streak.changed() => {}
                () = sleep_until(until) => return 1,
            }
        }
    }

    /// A job has started. A slowed worker pauses again, or it would fill all its slots before that job fails.
    pub(super) fn started(&self) {
        self.streak.send_modify(Streak::begin_pause);
    }

    pub(super) fn succeeded(&self) {
        self.streak.send_replace(Streak::default());
    }

    /// A job has failed. Gives the pause, if it has grown.
    pub(super) fn failed(&self, queue: &str, id: u64) -> Option<Duration> {
        let mut grown = None;
        self.streak.send_modify(|streak| {
            let item = (queue.to_owned(), id);
            if streak.items.len() < REMEMBERED && !streak.items.contains(&item) {
                streak.items.push(item);
            }
            if let Some(doublings) = streak.items.len().checked_sub(SUSPICIOUS) {
                let pause = self.longest.min(FIRST_PAUSE * (1 << doublings));
                grown = (pause > streak.pause).then_some(pause);
                streak.pause = pause;
            }
            streak.begin_pause();
        });
        grown
    }
}

impl Streak {
    fn begin_pause(&mut self) {
        self.until = (!self.pause.is_zero()).then(|| Instant::now() + self.pause);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// How many of 8 slots can be filled, and after how many milliseconds.
    async fn turn(pace: &Pace) -> (usize, u128) {
        let begun = Instant::now();
        (pace.turn(8).await, begun.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_double_up_to_the_longest_and_end_at_a_success() {
        let pace = Pace::new(Duration::from_secs(3));
        for (id, expected) in (1..).zip([(8, 0), (8, 0), (1, 500), (1, 1_000), (1, 2_000)]) {
            pace.failed("q", id);
            assert_eq!(turn(&pace).await, expected);
        }
        assert_eq!((6..100).filter_map(|id| pace.failed("q", id)).count(), 1);
        assert_eq!(turn(&pace).await, (1, 3_000));
        pace.started();
        assert_eq!(turn(&pace).await, (1, 3_000));
        pace.started();
        assert_eq!(tokio::join!(turn(&pace), async { pace.succeeded() }).0, (8, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn one_bad_item_or_a_limit_of_zero_makes_no_pause() {
        let (pace, unlimited) = (Pace::new(Duration::MAX), Pace::new(Duration::ZERO));
        for id in 0..30 {
            assert_eq!((pace.failed("q", 1), unlimited.failed("q", id)), (None, None));
        }
        assert_eq!((turn(&pace).await, turn(&unlimited).await), ((8, 0), (8, 0)));
    }
}
