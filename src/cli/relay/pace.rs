//! How a relay treats one queue or topic: which rows form its next batch, and when. Nothing here is needed after a crash.

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::Instant;

use super::table::{Claim, Waiting};
use crate::client::random;
use crate::model::operation::work::limits::{MAX_BODY, MAX_ITEMS};

/// Each refusal takes the place of a response that the replicas remember, so they must not come too often.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const LONGEST_PAUSE: Duration = Duration::from_secs(5);
/// What the cluster adds to the size of a job, at most: its topic, its push time and some lengths.
const OVERHEAD: usize = 200;
/// The `request_id` of a signal's row.
const SIGNAL: &str = "signal";
/// Another relay locks rows only for a moment. After this time, somebody else has them.
const LOCKED: Duration = Duration::from_secs(3);

pub(super) struct Pace {
    /// The rows that the next batches are made of. Those that commit meanwhile need not come before them.
    ahead: VecDeque<Waiting>,
    /// The most rows of the next batch.
    limit: usize,
    pause: Duration,
    /// No batch begins before this.
    pub resume: Instant,
    /// The unfinished batch that was seen last, and since when.
    unfinished: Option<(String, Instant)>,
    /// Whether its last request failed.
    pub has_failed: bool,
    /// When that was last logged.
    pub warned: Option<Instant>,
    /// Whether the log's last word on it is a failure.
    pub is_told: bool,
    /// The first row of the last claim that got no rows, and since when.
    missed: Option<(i64, Instant)>,
}

impl Pace {
    pub(super) fn new() -> Self {
        Self {
            ahead: VecDeque::new(),
            limit: MAX_ITEMS,
            pause: Duration::ZERO,
            resume: Instant::now(),
            unfinished: None,
            has_failed: false,
            warned: None,
            is_told: false,
            missed: None,
        }
    }

    /// Takes the rows of a new reading.
    pub(super) fn plan(&mut self, rows: Vec<Waiting>) {
        self.ahead = rows.into();
    }

    /// The unfinished batch, or else a new one of the first rows. A batch is left to the relay that made it for `hold_off`.
    pub(super) fn next(&mut self, target: &str, hold_off: Duration) -> Option<Claim> {
        let target = target.to_owned();
        if let Some(batch) = self.ahead.iter().find_map(|row| row.batch.clone()) {
            self.ahead.clear();
            let seen = self.unfinished.take().filter(|(known, _)| *known == batch);
            let (_, since) =
                self.unfinished.insert(seen.unwrap_or_else(|| (batch.clone(), Instant::now())));
            let is_due = self.has_failed || since.elapsed() >= hold_off;
            return is_due.then(|| Claim { target, batch, ids: Vec::new(), newest: 0 });
        }
        // A cancel, or a job with the sender's request_id, is a batch of its own.
        let mut size = 0;
        let fitting = self.ahead.iter().take(self.limit).take_while(|row| {
            size += row.length + OVERHEAD;
            ["", SIGNAL].contains(&row.request_id.as_str()) && size <= MAX_BODY
        });
        let count = fitting.count().max(1).min(self.ahead.len());
        let newest = self.ahead.range(..count).map(|row| row.created).max()?;
        // A signal needs a second batch before the rows behind it.
        let has_signal = self.ahead.range(..count).any(|row| row.request_id == SIGNAL);
        let ids = self.ahead.drain(..count).map(|row| row.id).collect();
        self.ahead.retain(|_| !has_signal);
        Some(Claim { target, batch: random::name(), ids, newest })
    }

    /// The batch is stored.
    pub(super) fn stored(&mut self) {
        self.limit = (2 * self.limit).min(MAX_ITEMS);
        (self.pause, self.has_failed) = (Duration::ZERO, false);
    }

    /// The batch is not stored, or not by this relay. The rows behind it must not overtake it.
    pub(super) fn start_over(&mut self) {
        self.ahead.clear();
    }

    /// A claim has got its rows.
    pub(super) fn hit(&mut self) {
        self.missed = None;
    }

    /// A claim has got no rows. Gives whether that has lasted so long that they must be locked.
    pub(super) fn miss(&mut self, claim: &Claim) -> bool {
        self.start_over();
        let Some(&first) = claim.ids.first() else { return false };
        let known = self.missed.filter(|(id, _)| *id == first);
        self.missed.insert(known.unwrap_or_else(|| (first, Instant::now()))).1.elapsed() >= LOCKED
    }

    /// The batch was refused. Fewer rows may fit, or leave the bad row out.
    pub(super) fn shrink(&mut self) {
        self.limit = 1;
    }

    /// Waits longer after each failure.
    pub(super) fn failed(&mut self) {
        self.pause = (2 * self.pause).clamp(FIRST_PAUSE, LONGEST_PAUSE);
        (self.resume, self.has_failed) = (Instant::now() + self.pause, true);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(id: i64) -> Waiting {
        Waiting { id, created: 0, length: 10, request_id: String::new(), batch: None }
    }

    #[test]
    fn a_batch_fits_into_one_request() {
        let mut rows: Vec<_> = (0..110).map(row).collect();
        rows[102].request_id = "own".into();
        (rows[105].length, rows[107].length) = (MAX_BODY, MAX_BODY - 1_000);
        let mut pace = Pace::new();
        pace.plan(rows);
        let batches = std::iter::from_fn(|| pace.next("queue:a", Duration::ZERO));
        let lengths: Vec<_> = batches.map(|claim| claim.ids.len()).collect();
        assert_eq!(lengths, [100, 2, 1, 2, 1, 4]);
    }

    #[tokio::test(start_paused = true)]
    async fn the_batch_of_another_relay_is_sent_after_a_while_and_never_overtaken() {
        let (mut pace, hold_off) = (Pace::new(), Duration::from_secs(1));
        for (batch, is_sent) in [("a", false), ("b", false), ("b", true)] {
            pace.plan(vec![Waiting { batch: Some(batch.into()), ..row(1) }, row(2)]);
            let claim = pace.next("queue:a", hold_off).map(|claim| (claim.batch, claim.ids));
            assert_eq!(claim, is_sent.then(|| (batch.to_owned(), Vec::new())));
            assert!(pace.next("queue:a", hold_off).is_none());
            tokio::time::sleep(hold_off).await;
        }
    }
}
