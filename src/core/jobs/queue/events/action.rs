//! What an operator did to a queue, on its way to the timeline.

use std::ops::Range;

use crate::model::operation::work::job_event::Position;
use crate::model::operation::{Actor, QueueId, is_internal};

/// How many actions can wait at each step on their way.
const WAITING: usize = 4_000;

/// What one call did to a queue. `QueueAction` in the API explains the fields.
#[derive(Debug, Default)]
pub(crate) struct Action {
    /// It has the sequence in place of the entry, so that it follows from the state alone.
    pub position: Position,
    pub kind: &'static str,
    pub queue: String,
    pub queue_id: QueueId,
    pub count: u64,
    pub detail: String,
    pub ids: Range<u64>,
    pub actor: Option<Actor>,
    /// Whether it creates or deletes a queue that has `max_idle`.
    pub is_temporary: bool,
}

impl Action {
    /// The detail of a purge whose caller says that its jobs are in a file.
    pub(crate) const EXPORTED: &str = "saved by export --remove";

    /// Whether programs do this all day. Any other detail of a purge means a single id or key.
    pub(crate) fn is_routine(&self) -> bool {
        self.is_temporary
            || is_internal(&self.queue)
            || self.kind == "purged" && !matches!(&*self.detail, "" | Self::EXPORTED)
    }

    /// Whether somebody may want its jobs back.
    pub(crate) fn is_loss(&self) -> bool {
        matches!(self.kind, "purged" | "deleted")
            && self.count > 0
            && !self.is_routine()
            && self.detail != Self::EXPORTED
    }

    /// Once too many wait, keeps only the newest quarter, and what matters most before it.
    pub(crate) fn thin_out<T>(waiting: &mut Vec<T>, action: fn(&T) -> &Self) {
        if waiting.len() >= WAITING {
            let newest = waiting.split_off(waiting.len() - WAITING / 4);
            waiting.retain(|it| !action(it).is_routine());
            if waiting.len() > WAITING / 2 {
                waiting.retain(|it| action(it).is_loss());
            }
            waiting.drain(..waiting.len().saturating_sub(WAITING / 2));
            waiting.extend(newest);
        }
    }
}
