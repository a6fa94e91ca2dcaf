//! Planted bugs of more than a line. Only tests turn them on.

use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::replica::view::{NewView, new_view_chunk};
use crate::types::{Instant, Member, ViewNumber};
use crate::wire::Chunk;

impl Replica {
    /// Promises a view, and stays in the present one.
    pub(super) fn plant_promise_in_view(
        &mut self,
        now: Instant,
        number: ViewNumber,
        effects: &mut Vec<Effect>,
    ) {
        if number > self.promised {
            self.raise_promise(now, number, effects);
        } else if self.writes.all_durable() {
            let log = Box::new(self.log_end());
            self.outbox.for_one(number.proposer, Chunk::Promise { number, log });
        }
    }

    /// Answers a late promise with a second NEWVIEW of the same number. Says whether it did.
    pub(super) fn plant_second_new_view(&mut self, from: Member, number: ViewNumber) -> bool {
        let is_late = |new_view: &&NewView| {
            new_view.view.number == number
                && number.proposer == self.me.id
                && new_view.view.incarnation_of(from.id).is_none()
        };
        let Some(mut new_view) = self.status.new_view().filter(is_late).cloned() else {
            return false;
        };
        new_view.view.members.push(from);
        new_view.view.members.sort_unstable_by_key(|member| member.id);
        self.outbox.for_all(new_view_chunk(&new_view));
        true
    }
}
