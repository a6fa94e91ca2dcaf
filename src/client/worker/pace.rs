//! A worker slows down on a queue whose jobs keep failing. Failing is usually quicker than working, so a broken worker would
//! otherwise take most items and use up their attempts. Its other queues keep their speed.

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// How many different items of a queue must fail in a row before the worker slows down on it.
const SUSPICIOUS: usize = 3;
/// The first pause. It doubles with each further item that fails.
const FIRST_PAUSE: Duration = Duration::from_millis(500);
/// How many items are remembered. By then the pause has doubled to more than a day.
const REMEMBERED: usize = SUSPICIOUS + 18;
/// The longest wait of a receive that leaves out a queue. A success can end that queue's pause at any time.
const LOOK_AGAIN: Duration = Duration::from_secs(1);

/// When a worker can receive from each of its queues. Its jobs share it.
#[derive(Clone)]
pub(super) struct Pace {
    longest: Duration,
    /// In the worker's order.
    queues: watch::Sender<Vec<(String, Streak)>>,
}

/// The failures of one queue since its last success.
#[derive(Default)]
struct Streak {
    /// Each item counts once: one that fails again says nothing new about the worker.
    items: Vec<u64>,
    pause: Duration,
    /// When the pause ends; none at full speed.
    until: Option<Instant>,
    /// Whether a receive in flight can bring the one item that follows the pause.
    is_claimed: bool,
}

/// What one receive can ask for. While it exists, no other receive gets its slowed queues.
pub(super) struct Turn<'a> {
    pub(super) pace: &'a Pace,
    pub(super) queues: Vec<String>,
    /// The positions of the slowed queues among the worker's.
    claimed: Vec<usize>,
    /// When the receive must end, if it leaves out a queue.
    until: Option<Instant>,
}

impl Pace {
    /// No pause is longer than `longest`.
    pub(super) fn new(queues: &[String], longest: Duration) -> Self {
        let queues = queues.iter().map(|name| (name.clone(), Streak::default())).collect();
        Self { longest, queues: watch::Sender::new(queues) }
    }

    /// Waits until the worker can receive from a queue.
    pub(super) async fn turn(&self) -> Turn<'_> {
        let mut changes = self.queues.subscribe();
        loop {
            let turn = self.turn_now();
            let Some(until) = turn.until.filter(|_| turn.queues.is_empty()) else { return turn };
            tokio::select! {
                _ = changes.changed() => {}
                () = sleep_until(until) => {}
            }
        }
    }

    /// The queues from which the worker can receive now. There can be none.
    pub(super) fn turn_now(&self) -> Turn<'_> {
        let mut turn = Turn { pace: self, queues: Vec::new(), claimed: Vec::new(), until: None };
        let now = Instant::now();
        // A claim lets nobody go on, so it wakes nobody.
        self.queues.send_if_modified(|queues| {
            for (position, (name, streak)) in queues.iter_mut().enumerate() {
                match streak.until {
                    None => turn.queues.push(name.clone()),
                    Some(until) if until <= now && !streak.is_claimed => {
                        streak.is_claimed = true;
                        turn.claimed.push(position);
                        turn.queues.push(name.clone());
                    }
                    Some(until) => {
                        let latest = turn.until.unwrap_or(now + LOOK_AGAIN);
                        turn.until = Some(if until > now { latest.min(until) } else { latest });
                    }
                }
            }
            false
        });
        turn
    }

    /// An item has come. A slowed queue pauses again, or it would fill all slots before that item's job fails.
    pub(super) fn received(&self, queue: &str) {
        self.change(queue, Streak::begin_pause);
    }

    pub(super) fn succeeded(&self, queue: &str) {
        self.change(queue, |streak| *streak = Streak::default());
    }

    /// A job has failed. Gives its queue's pause, if that has grown.
    pub(super) fn failed(&self, queue: &str, id: u64) -> Option<Duration> {
        let mut grown = None;
        self.change(queue, |streak| {
            if streak.items.len() < REMEMBERED && !streak.items.contains(&id) {
                streak.items.push(id);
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

    fn change(&self, queue: &str, mut change: impl FnMut(&mut Streak)) {
        self.queues.send_modify(|queues| {
            let named = queues.iter_mut().filter(|(name, _)| name == queue);
            named.for_each(|(_, streak)| change(streak));
        });
    }
}

impl Streak {
    fn begin_pause(&mut self) {
        self.until = (!self.pause.is_zero()).then(|| Instant::now() + self.pause);
    }
}

impl Turn<'_> {
    /// How many of the worker's `free` slots the receive can fill.
    pub(super) fn most(&self, free: usize) -> usize {
        if self.claimed.is_empty() { free } else { 1 }
    }

    /// How long the receive can wait, if it leaves out a queue.
    pub(super) fn longest_wait(&self) -> Option<Duration> {
        self.until.map(|until| until.saturating_duration_since(Instant::now()))
    }
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        if !self.claimed.is_empty() {
            self.pace.queues.send_modify(|queues| {
                self.claimed.iter().for_each(|&position| queues[position].1.is_claimed = false);
            });
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pace(queues: &[&str], longest: Duration) -> Pace {
        Pace::new(&queues.iter().map(|&name| name.to_owned()).collect::<Vec<_>>(), longest)
    }

    /// How many of 8 slots can be filled, and after how many milliseconds.
    async fn turn(pace: &Pace) -> (usize, u128) {
        let begun = Instant::now();
        (pace.turn().await.most(8), begun.elapsed().as_millis())
    }

    #[tokio::test(start_paused = true)]
    async fn pauses_double_up_to_the_longest_and_end_at_a_success() {
        let pace = pace(&["q"], Duration::from_secs(3));
        for (id, expected) in (1..).zip([(8, 0), (8, 0), (1, 500), (1, 1_000), (1, 2_000)]) {
            pace.failed("q", id);
            assert_eq!(turn(&pace).await, expected);
        }
        assert_eq!((6..100).filter_map(|id| pace.failed("q", id)).count(), 1);
        assert_eq!(turn(&pace).await, (1, 3_000));
        pace.received("q");
        assert_eq!(turn(&pace).await, (1, 3_000));
        pace.received("q");
        assert_eq!(tokio::join!(turn(&pace), async { pace.succeeded("q") }).0, (8, 0));
    }

    #[tokio::test(start_paused = true)]
    async fn one_bad_item_or_a_limit_of_zero_makes_no_pause() {
        let (pace, unlimited) = (pace(&["q"], Duration::MAX), pace(&["q"], Duration::ZERO));
        for id in 0..30 {
            assert_eq!((pace.failed("q", 1), unlimited.failed("q", id)), (None, None));
        }
        assert_eq!((turn(&pace).await, turn(&unlimited).await), ((8, 0), (8, 0)));
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_queue_that_fails_pauses_and_one_receive_tries_it_again() {
        let pace = pace(&["hooks", "mail"], Duration::MAX);
        for id in 1..=3 {
            pace.failed("hooks", id);
            pace.succeeded("mail");
        }
        let during = pace.turn().await;
        assert_eq!(during.queues, ["mail"]);
        assert_eq!((during.most(8), during.longest_wait()), (8, Some(FIRST_PAUSE)));

        tokio::time::advance(FIRST_PAUSE).await;
        let (first, second) = (pace.turn_now(), pace.turn_now());
        assert_eq!(first.queues, ["hooks", "mail"]);
        assert_eq!((first.most(8), first.longest_wait()), (1, None));
        assert_eq!(second.queues, ["mail"]);
        assert_eq!((second.most(8), second.longest_wait()), (8, Some(LOOK_AGAIN)));
        drop(first);
        assert_eq!(pace.turn_now().queues, ["hooks", "mail"]);
    }
}
