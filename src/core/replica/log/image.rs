//! An image is all that a running replica's log stands for, at one moment. If the log is cut at that moment, the image is its
//! snapshot. Whatever reads the log instead goes on from the image's state, and does not execute every entry again. The image
//! shares its memory with the replica, so the state exists about once (docs/internals/backlog.md, B1).

use super::snapshot::Snapshot;
use crate::core::jobs::service::Stored;
use crate::core::messages::entry::{LogMarks, Salvage as _};
use crate::core::messages::event::Effect;
use crate::core::replica::Replica;
use crate::model::types::Seq;

/// The state after one delivered entry, with the promise and the undelivered entries of that moment.
#[derive(Debug)]
pub struct Image {
    pub(super) held: Box<Snapshot>,
    /// Whether each state that the log passes through fits the memory beside the replica's.
    pub(super) log_fits: bool,
    /// Whether the replica misses bodies after damage. The log may still have them.
    pub(super) is_damaged: bool,
}

impl Image {
    /// None if it is better to execute the log. `is_in_log`: whether the part of the log that is read has this image's entry.
    pub fn if_useful(self, is_in_log: bool) -> Option<Self> {
        let needs_log = self.is_damaged || !is_in_log;
        // No record leads to the state before the first entry.
        (self.held.delivered_through > Seq(0) && (!needs_log || !self.log_fits)).then_some(self)
    }

    /// How far the records had come.
    pub fn end(&self) -> LogMarks {
        let held = &self.held;
        LogMarks {
            promised: held.promised(),
            delivered: held.delivered_through,
            last: held.end(),
            disk: held.disk,
        }
    }

    /// The snapshot of a log that ends there. It keeps only the bodies that the files lack.
    pub fn to_snapshot(&self, stored: Stored) -> Snapshot {
        let mut snapshot = Snapshot::of(&self.held.contents()).beside(stored);
        snapshot.settle_state();
        snapshot
    }
}

impl Clone for Image {
    fn clone(&self) -> Self {
        Self { held: Box::new(Snapshot::of(&self.held.contents())), ..*self }
    }
}

impl Snapshot {
    /// An empty snapshot for a log that this image is of. It does not build the state a second time, but goes on from the image's.
    pub fn with_image(self, image: Option<Image>) -> Self {
        self.leading_to(image.map(|image| image.held))
    }
}

impl Replica {
    /// Makes an image. The effects write down that its entry is delivered.
    pub(crate) fn make_image(&mut self, effects: &mut Vec<Effect>) -> Image {
        self.deliver_at_once(Seq(0), effects);
        self.write_delivered(effects);
        self.image().expect("no message is paused")
    }

    /// An image, unless a message is only partly executed.
    pub fn image(&self) -> Option<Image> {
        let state = self.service.state();
        (!self.is_within_message()).then(|| Image {
            held: Box::new(Snapshot::of(&self.contents())),
            log_fits: self.snapshots.peak() + state.memory() <= self.config.memory / 5 * 4,
            is_damaged: self.counters.bodies_damaged > 0 && !state.bodies().missing().is_empty(),
        })
    }
}
