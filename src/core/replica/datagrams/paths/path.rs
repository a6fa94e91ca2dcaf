//! The path to one peer: what passes, and when to search again.
//!
//! While long datagrams are sent, a short probe now and then asks how many have arrived. This is a **check**. So the traffic
//! itself shows when the path stops carrying it, and a sound path costs almost nothing.

use std::time::Duration;

use super::search::{Mode, Probes, Search};
use crate::core::messages::wire::{MAX_RUN, MIN_PATH, ProbeId};
use crate::model::types::{Incarnation, Instant};

/// The slot of a check. Its number is the count of long datagrams that were sent before it.
const CHECK: u8 = u8::MAX;
/// The least time between two checks. They leave with heartbeats.
const CHECK_EACH: Duration = Duration::from_millis(20);
/// A check needs this many long datagrams to say anything.
const SAMPLE: u64 = 2;
/// This many checks in a row must fail before a search begins. A full queue on the way often fails a single one.
const FAILED_CHECKS: u32 = 3;

/// The time from a change to the next search. It doubles while nothing changes.
const FIRST_PAUSE: Duration = Duration::from_secs(1);
const LONGEST_PAUSE: Duration = Duration::from_secs(16);
/// The time after a search in which losses start no other. It doubles with each search that does not explain them, so that probes
/// add little to the congestion of a link.
const FIRST_HOLD: Duration = Duration::from_millis(125);
const LONGEST_HOLD: Duration = Duration::from_secs(4);

/// The path to one peer.
#[derive(Debug)]
pub(super) struct Path {
    /// What the settings allow.
    best: Mode,
    /// What was last found to pass. It outlasts a restart of the peer, which rarely changes the path.
    mode: Mode,
    /// How many datagrams above [`MIN_PATH`] bytes were sent, not counting notices.
    sent: u64,
    /// How many searches were begun.
    searches: u64,
    /// None until the peer is heard.
    session: Option<Session>,
}

/// What holds for one incarnation of the peer.
#[derive(Debug)]
struct Session {
    incarnation: Incarnation,
    /// Whether it has shown that it accepts probes and parts. It does so only after an ordinary datagram.
    understands: bool,
    /// The counts of long datagrams at the last check, sent and arrived.
    counted: Option<(u64, u64)>,
    /// How many checks in a row found half of them lost.
    failed_checks: u32,
    /// How many were lost since the last search. Among much other traffic, lost runs are less than half.
    lost: u64,
    next_check: Instant,
    search: Option<Search>,
    /// What passed when the last search began, and when that ended.
    mode_before: Mode,
    searched: Option<Instant>,
    pause: Duration,
    hold: Duration,
}

impl Path {
    pub(super) fn new(best: Mode) -> Self {
        Self { best, mode: best, sent: 0, searches: 0, session: None }
    }

    pub(super) fn mode(&self) -> Mode {
        self.mode
    }

    pub(super) fn incarnation(&self) -> Option<Incarnation> {
        self.session.as_ref().map(|session| session.incarnation)
    }

    /// The size above which datagrams must be split, if there is one and the peer can put them together.
    pub(super) fn limit(&self) -> Option<usize> {
        let understands = self.session.as_ref().is_some_and(|session| session.understands);
        (understands && self.mode.size < self.best.size).then_some(self.mode.size)
    }

    /// The peer was heard in this incarnation. Returns whether that is a new one.
    pub(super) fn meet(&mut self, incarnation: Incarnation) -> bool {
        let is_new = self.incarnation() != Some(incarnation);
        if is_new {
            self.session = Some(Session {
                incarnation,
                understands: false,
                counted: None,
                failed_checks: 0,
                lost: 0,
                next_check: Instant(0),
                search: None,
                mode_before: self.mode,
                searched: None,
                pause: LONGEST_PAUSE,
                hold: FIRST_HOLD,
            });
        }
        is_new
    }

    /// The peer sent a notice about paths. Returns whether that counts: it must be from the peer's known incarnation.
    pub(super) fn note_understood(&mut self, incarnation: Incarnation) -> bool {
        let session = self.session.as_mut().filter(|session| session.incarnation == incarnation);
        let Some(session) = session else {
            return false;
        };
        if !session.understands {
            (session.understands, session.next_check) = (true, Instant(0));
        }
        true
    }

    pub(super) fn note_sent(&mut self, length: usize) {
        self.sent += u64::from(length > MIN_PATH);
    }

    pub(super) fn on_echo(&mut self, id: ProbeId, arrived: u64) {
        let Some(session) = &mut self.session else {
            return;
        };
        match &mut session.search {
            Some(search) => search.on_echo(id),
            None if id.slot == CHECK && id.number <= self.sent => session.judge(id.number, arrived),
            None => {}
        }
    }

    /// Advances to `now`, and returns the probes to send. An echo is overdue after `round_trip`.
    pub(super) fn poll(&mut self, now: Instant, round_trip: Duration) -> Vec<Probes> {
        let Some(session) = &mut self.session else {
            return Vec::new();
        };
        if session.search.is_none() && session.needs_search(now) {
            self.searches += 1;
            // A test of offload takes many probes, so it needs a reason.
            let has_reason =
                session.has_losses() || session.lost >= MAX_RUN as u64 || !self.mode.offload;
            let tests_offload = self.best.offload && has_reason;
            session.search = Some(Search::new(self.searches, self.best.size, tests_offload));
            session.mode_before = self.mode;
        }
        if let Some(search) = &mut session.search {
            match search.poll(now, round_trip, &mut self.mode) {
                Some(probes) => return probes,
                None => session.end_search(now, self.mode),
            }
        }
        session.check(now, self.sent).into_iter().collect()
    }
}

impl Session {
    fn has_losses(&self) -> bool {
        self.failed_checks >= FAILED_CHECKS
    }

    fn needs_search(&self, now: Instant) -> bool {
        let wait = if self.has_losses() { self.hold.min(self.pause) } else { self.pause };
        self.understands && self.searched.is_none_or(|searched| now.since(searched) >= wait)
    }

    fn end_search(&mut self, now: Instant, mode: Mode) {
        let has_changed = mode != self.mode_before;
        self.pause = if has_changed { FIRST_PAUSE } else { (self.pause * 2).min(LONGEST_PAUSE) };
        let was_futile = self.has_losses() && !has_changed;
        self.hold = if was_futile { (self.hold * 2).min(LONGEST_HOLD) } else { FIRST_HOLD };
        // What was lost until now says nothing about the new mode.
        (self.counted, self.failed_checks, self.lost) = (None, 0, 0);
        (self.search, self.searched) = (None, Some(now));
    }

    /// The check that is due, if one is.
    fn check(&mut self, now: Instant, sent: u64) -> Option<Probes> {
        if now < self.next_check || self.counted.is_some_and(|(before, _)| sent < before + SAMPLE) {
            return None;
        }
        self.next_check = now + CHECK_EACH;
        let id = ProbeId { slot: CHECK, number: sent };
        Some(Probes { id, mode: Mode { size: 0, offload: false }, count: 1 })
    }

    /// Of the first `sent` long datagrams, `arrived` have arrived.
    fn judge(&mut self, sent: u64, arrived: u64) {
        if let Some((sent_before, arrived_before)) = self.counted {
            if sent < sent_before + SAMPLE {
                return;
            }
            let sample = sent - sent_before;
            let lost = sample.saturating_sub(arrived.saturating_sub(arrived_before));
            self.failed_checks = if lost * 2 >= sample { self.failed_checks + 1 } else { 0 };
            self.lost += lost;
        }
        self.counted = Some((sent, arrived));
    }
}
