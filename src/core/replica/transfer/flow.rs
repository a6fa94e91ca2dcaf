//! The fragments that are awaited from one peer. It answers in order, so one that is overtaken is lost
//! (docs/internals/protocol.md, T3).

use std::collections::VecDeque;

use super::window::Window;
use crate::core::messages::wire::{Cause, Subject};
use crate::core::replica::backoff::Backoff;
use crate::core::replica::round_trip::RoundTrip;
use crate::model::types::Instant;

/// After this many probes without an answer, other holders are tried too.
const PROBES: u32 = 3;

/// A fragment in flight.
#[derive(Clone, Copy, Debug)]
pub(super) struct Awaited {
    pub(super) subject: Subject,
    pub(super) index: usize,
    pub(super) cause: Cause,
    pub(super) since: Instant,
}

/// What is awaited from one peer.
#[derive(Debug)]
pub(super) struct Flow {
    pub(super) window: Window,
    pub(super) round_trip: RoundTrip,
    /// When to ask again for one fragment, if nothing comes. Its answer overtakes all that are lost.
    pub(super) probe: Backoff,
    /// In the order in which they should come.
    awaited: VecDeque<Awaited>,
    /// Those that a later one has overtaken, and when each counts as lost.
    overtaken: VecDeque<(Instant, Awaited)>,
    last_request: u32,
}

impl Flow {
    pub(super) fn new(window: Window) -> Self {
        Self {
            window,
            round_trip: RoundTrip::default(),
            probe: Backoff::default(),
            awaited: VecDeque::new(),
            overtaken: VecDeque::new(),
            last_request: 0,
        }
    }

    /// How many fragments are awaited.
    pub(super) fn in_flight(&self) -> usize {
        self.awaited.len() + self.overtaken.len()
    }

    /// Whether the peer has left several probes unanswered.
    pub(super) fn is_silent(&self) -> bool {
        self.probe.attempt() > PROBES
    }

    /// When the next fragment is lost, or a probe is due.
    pub(super) fn due(&self) -> Option<Instant> {
        self.overtaken
            .front()
            .map(|(lost_at, _)| *lost_at)
            .into_iter()
            .chain(self.probe.due())
            .min()
    }

    pub(super) fn next_request(&mut self) -> u32 {
        self.last_request = self.last_request.wrapping_add(1);
        self.last_request
    }

    /// Awaits a fragment. A requested one comes after all others. An unasked one comes before them, since the first fragment
    /// of its transfer has just arrived.
    pub(super) fn expect(&mut self, fragment: Awaited) {
        match fragment.cause {
            Cause::Request(_) => self.awaited.push_back(fragment),
            Cause::Unasked(_) => self.awaited.push_front(fragment),
        }
        self.probe.start(fragment.since + self.round_trip.bound());
    }

    /// A new fragment has arrived from this peer.
    pub(super) fn came(&mut self, now: Instant, subject: Subject, index: usize, cause: Cause) {
        let is_it = |other: &Awaited| other.index == index && other.subject == subject;
        let awaited = if let Some(position) = self.awaited.iter().position(is_it) {
            let awaited = self.awaited.remove(position);
            // The answer to an earlier request for it overtakes nothing.
            if position > 0 && awaited.is_some_and(|awaited| awaited.cause == cause) {
                let lost_at = now + self.round_trip.smoothed() / 4;
                self.overtaken.extend(self.awaited.drain(..position).map(|other| (lost_at, other)));
            }
            awaited
        } else {
            let position = self.overtaken.iter().position(|(_, other)| is_it(other));
            position
                .and_then(|position| self.overtaken.remove(position))
                .map(|(_, awaited)| awaited)
        };
        match awaited.filter(|awaited| awaited.cause == cause) {
            Some(Awaited { since, .. }) => {
                self.window.came(now, since, matches!(cause, Cause::Request(_)))
            }
            None => self.window.came_late(),
        }
        self.probe.restart(now + self.round_trip.bound());
        self.rest_if_idle();
    }

    /// The next fragment that is lost by now. It is no longer awaited.
    pub(super) fn take_lost(&mut self, now: Instant) -> Option<Awaited> {
        self.overtaken.front().filter(|(lost_at, _)| *lost_at <= now)?;
        let (_, lost) = self.overtaken.pop_front()?;
        self.window.lost(lost.since);
        Some(lost)
    }

    /// The fragment that is awaited longest, to be asked for again.
    pub(super) fn take_oldest(&mut self) -> Option<Awaited> {
        self.awaited.pop_front()
    }

    /// Awaits nothing more of a transfer.
    pub(super) fn forget(&mut self, subject: Subject) {
        self.awaited.retain(|awaited| awaited.subject != subject);
        self.overtaken.retain(|(_, awaited)| awaited.subject != subject);
        self.rest_if_idle();
    }

    fn rest_if_idle(&mut self) {
        if self.awaited.is_empty() {
            self.probe.stop();
        }
    }
}
