//! How many fragments can be awaited from one peer (docs/internals/protocol.md, T4). The window is adjusted once a round,
//! which ends when a window's worth of fragments has arrived or is lost.

use std::time::Duration;

use crate::core::planted::{PlantedBug, planted};
use crate::model::types::Instant;

/// The first, the smallest and the largest window, in fragments.
pub(super) const FIRST: usize = 16;
pub(super) const LEAST: usize = 8;
pub(super) const MOST: usize = 1_024;

/// A window shrinks if answers wait in a queue for longer than this divided by its size. So a small window tolerates a long
/// queue, which is then somebody else's: with a fixed bound, a TCP transfer that fills the queue would take the whole link.
const BUFFER_TIME: Duration = Duration::from_secs(1);

/// A shorter delay can come from a busy processor.
const NOISE: Duration = Duration::from_millis(4);

/// The window for one peer.
#[derive(Debug)]
pub(super) struct Window {
    size: usize,
    most: usize,
    /// The quickest answer of this peer: the way there and back without queues.
    distance: Duration,
    round: Round,
    planted: Option<PlantedBug>,
}

#[derive(Debug, Default)]
struct Round {
    began: Instant,
    /// Whether the window shrank then. What was asked for earlier says nothing about the new size.
    shrank: bool,
    came: usize,
    lost: usize,
    /// Whether the window held back a request.
    filled: bool,
    /// The quickest answer to a request of this round.
    quickest: Option<Duration>,
}

impl Window {
    /// A window that grows to at most `most` fragments.
    pub(super) fn new(most: usize, planted: Option<PlantedBug>) -> Self {
        Self {
            size: FIRST.min(most),
            most,
            distance: Duration::MAX,
            round: Round::default(),
            planted,
        }
    }

    pub(super) fn size(&self) -> usize {
        self.size
    }

    /// A round trip took this long.
    pub(super) fn note_distance(&mut self, took: Duration) {
        self.distance = self.distance.min(took);
    }

    /// More would be asked for if the window were larger.
    pub(super) fn filled(&mut self) {
        self.round.filled = true;
    }

    /// A fragment arrived that was awaited from `since` on. It gives a round trip only if it was `asked` for.
    pub(super) fn came(&mut self, now: Instant, since: Instant, asked: bool) {
        if asked && since >= self.round.began {
            let took = now.since(since);
            self.note_distance(took);
            self.round.quickest = Some(self.round.quickest.map_or(took, |other| other.min(took)));
        }
        self.round.came += usize::from(self.judges(since));
        let Round { came, lost, filled, quickest, .. } = self.round;
        if came + lost >= self.size && (quickest.is_some() || !filled) {
            self.end_round(now);
        }
    }

    /// A fragment is lost that was awaited from `since` on.
    pub(super) fn lost(&mut self, since: Instant) {
        self.round.lost += usize::from(self.judges(since));
    }

    /// A fragment that was taken for lost has come after all.
    pub(super) fn came_late(&mut self) {
        self.round.lost = self.round.lost.saturating_sub(1);
    }

    fn judges(&self, since: Instant) -> bool {
        !self.round.shrank || since >= self.round.began
    }

    fn end_round(&mut self, now: Instant) {
        let shrank = self.is_congested() && !planted!(in self.planted, WindowNeverShrinks);
        if shrank {
            self.size = (self.size - self.size / 4).max(LEAST);
        } else if self.round.filled {
            self.size = (self.size + self.size / 8).min(self.most);
        }
        self.round = Round { began: now, shrank, ..Round::default() };
    }

    fn is_congested(&self) -> bool {
        let Round { came, lost, quickest, .. } = self.round;
        let waited = quickest.unwrap_or_default().saturating_sub(self.distance);
        let tolerated = BUFFER_TIME / u32::try_from(self.size).expect("a window is small");
        // A few losses are chance.
        waited > tolerated.max(NOISE)
            || lost >= 2 && lost * 16 > came + lost
            || lost > 0 && planted!(in self.planted, ShrinkOnAnyLoss)
    }
}
