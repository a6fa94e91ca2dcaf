//! Beats at a fixed rate. `benches/networks` uses this file too.

use std::cell::Cell;
use std::sync::Arc;
use std::time::{Duration, Instant};
use std::{io, thread};

use tokio::sync::Semaphore;

/// Hands out each beat once, when it is due. Beats that nobody takes in time wait, and keep their due times.
pub(crate) struct Metronome {
    times: Times,
    /// A permit for each beat that is due.
    beats: Arc<Semaphore>,
    taken: Cell<u64>,
    /// How many beats there are in all, once it has stopped.
    total: Cell<Option<u64>>,
}

#[derive(Clone, Copy)]
struct Times {
    begin: Instant,
    per_second: f64,
}

impl Times {
    fn due(self, beat: u64) -> Instant {
        self.begin + Duration::from_secs_f64(beat as f64 / self.per_second)
    }

    fn due_by_now(self) -> u64 {
        (self.begin.elapsed().as_secs_f64() * self.per_second) as u64 + 1
    }
}

impl Metronome {
    /// Beat 0 is due now. `per_second` is above zero.
    ///
    /// # Errors
    /// When the system gives no thread.
    pub(crate) fn start(per_second: f64) -> io::Result<Self> {
        let times = Times { begin: Instant::now(), per_second };
        let beats = Arc::new(Semaphore::new(0));
        let permits = beats.clone();
        // Tokio's timer is up to 2 ms late, which would count as the cluster's time.
        thread::Builder::new().name("metronome".to_owned()).spawn(move || {
            let mut given = 0;
            while !permits.is_closed() {
                let due = times.due_by_now();
                permits.add_permits((due - given) as usize);
                given = due;
                thread::sleep(times.due(given).saturating_duration_since(Instant::now()));
            }
        })?;
        Ok(Self { times, beats, taken: Cell::new(0), total: Cell::new(None) })
    }

    /// Waits for the next beat, and gives its due time. None if all that were due before the stop are taken.
    pub(crate) async fn next(&self) -> Option<Instant> {
        if let Ok(permit) = self.beats.acquire().await {
            permit.forget();
        }
        let beat = self.taken.get();
        if self.total.get().is_some_and(|total| beat >= total) {
            return None;
        }
        self.taken.set(beat + 1);
        Some(self.due(beat))
    }

    /// When the beat with this number is due.
    pub(crate) fn due(&self, beat: u64) -> Instant {
        self.times.due(beat)
    }

    /// No further beats become due.
    pub(crate) fn stop(&self) {
        self.total.set(Some(self.times.due_by_now()));
        self.beats.close();
    }

    /// How many beats were due before the stop, and are not taken.
    pub(crate) fn missed(&self) -> u64 {
        self.total.get().map_or(0, |total| total - self.taken.get())
    }
}

impl Drop for Metronome {
    /// Ends the thread.
    fn drop(&mut self) {
        self.beats.close();
    }
}
