//! An image is the state of a running replica after one entry. A snapshot or a backup reads the log, and goes on from an image
//! instead of executing every entry again. The image shares its memory with the replica, so the state exists about once
//! (docs/internals/backlog.md, B1).

use crate::core::jobs::service::ServiceState;
use crate::core::messages::entry::Configuration;
use crate::core::messages::event::Effect;
use crate::core::replica::Replica;
use crate::model::types::Seq;

/// What the entries through one delivered entry have built.
#[derive(Debug)]
pub struct Image {
    pub(super) delivered_through: Seq,
    pub(super) configuration: Configuration,
    pub(super) state: ServiceState,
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
        (self.delivered_through > Seq(0) && (!needs_log || !self.log_fits)).then_some(self)
    }
}

impl Clone for Image {
    fn clone(&self) -> Self {
        Self { configuration: self.configuration.clone(), state: self.state.fork(), ..*self }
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
            delivered_through: self.log.delivered_through(),
            configuration: self.log.configuration().clone(),
            state: state.fork(),
            log_fits: self.snapshots.peak() + state.memory() <= self.config.memory / 5 * 4,
            is_damaged: self.counters.bodies_damaged > 0 && !state.bodies().missing().is_empty(),
        })
    }
}
