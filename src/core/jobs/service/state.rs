//! The replicated state, as the protocol sees it: something that executes operations, has long bodies, and is written and read
//! in parts.

use super::compare::part::TALLY;
use super::compare::tally::Tally;
use super::space::judge::slack;
use crate::core::jobs::queue::{Bodies, Limits, Queues, Stored, largest_state};
use crate::core::panics::Doing;
use crate::core::planted::PlantedBug;
use crate::model::codec::{Malformed, Reader};
use crate::model::operation::{Command, Executed, InternalOp, Operation};
use crate::model::types::{Incarnation, Level, Member, ReplicaId, ReplicaSet, Seq, ViewNumber};

/// The result of the delivered entries, in a running replica or in a snapshot.
#[derive(Debug)]
pub struct ServiceState {
    pub(super) queues: Queues,
    pub(super) tally: Tally,
}

impl From<Queues> for ServiceState {
    fn from(queues: Queues) -> Self {
        Self { queues, tally: Tally::default() }
    }
}

impl ServiceState {
    /// The state before the first entry. `planted` takes effect if it is a bug of the state machine.
    pub(crate) fn new(limits: Limits, planted: Option<PlantedBug>) -> Self {
        let mut queues = Queues::new(limits);
        queues.plant(planted);
        queues.into()
    }

    /// The queues. The protocol never asks for them.
    pub fn queues(&self) -> &Queues {
        &self.queues
    }

    /// The highest level that was executed.
    pub(crate) fn level(&self) -> Level {
        self.queues.level()
    }

    /// The sequence of the last executed call; 0 before the first.
    pub(crate) fn sequence(&self) -> u64 {
        self.queues.sequence()
    }

    /// The first entry of a view is delivered.
    pub(crate) fn begin_view(&mut self, view: ViewNumber, members: &[Member]) {
        self.queues.begin_view(view, members);
    }

    /// Executes an operation for which nobody waits.
    pub(crate) fn replay(&mut self, origin: Member, operation: &Operation) {
        self.deliver(origin, operation);
        // Its origin has counted these. They must not be added to those of this replica's next message.
        self.queues.take_events();
    }

    /// Executes an operation, and gives its caller's answer, if it has one.
    pub(super) fn deliver(&mut self, origin: Member, operation: &Operation) -> Option<Executed> {
        match &operation.command {
            // A running replica gives these to the protocol alone.
            Command::Configure(_) | Command::InForce(_) => return None,
            Command::Internal(internal) if let InternalOp::Compare(compare) = **internal => {
                self.tally.execute(origin, compare, self.queues.sequence());
            }
            _ => {}
        }
        let executed = self.queues.deliver(origin, operation);
        if let Some(hash) = &mut self.tally.effects {
            *hash = self.queues.hash_effects(*hash, executed.as_ref());
        }
        executed
    }

    /// The incarnation in which a majority has outvoted the replica that holds this state, unless it has copied since.
    pub(crate) fn outvoted_as(&self, holder: ReplicaId) -> Option<Incarnation> {
        self.tally.outvoted_as(holder)
    }

    /// Whether the votes so far show that replicas differ, and no majority agrees.
    pub(crate) fn is_disputed(&self) -> bool {
        self.tally.is_split(ReplicaSet::EMPTY)
    }

    /// This state was copied, and now belongs to another replica.
    pub(crate) fn change_holder(&mut self) {
        self.tally.change_holder();
    }

    /// Why an operation that came in pieces cannot be read, if there was one.
    pub(crate) fn unreadable(&self) -> Option<Malformed> {
        self.queues.unreadable()
    }

    /// Frees at once what a running replica frees in slices. The state is that `after` this entry.
    pub(crate) fn free_garbage(&mut self, after: Seq) {
        let _doing = Doing::Freeing(after);
        self.queues.free_deleted(u64::MAX);
    }

    /// See [`Queues::abandon_deleted`].
    pub(crate) fn abandon_garbage(&mut self) {
        self.queues.abandon_deleted();
    }

    /// About how much memory it takes, in bytes. Long bodies are no part of it.
    pub(crate) fn memory(&self) -> u64 {
        self.queues.state_memory()
    }

    /// A second state that goes on from here, and shares most of its memory with this one.
    pub(crate) fn fork(&self) -> Self {
        Self { queues: self.queues.fork(), tally: self.tally.clone() }
    }

    /// The largest state that a replica with this memory can hold, in bytes.
    pub(crate) fn largest_in(memory: u64) -> u64 {
        largest_state(memory) + slack(memory)
    }

    /// What is known about the long bodies.
    pub(crate) fn bodies(&self) -> &Bodies {
        self.queues.bodies()
    }

    /// The same, to say where they are. That never decides what an operation does.
    pub(crate) fn bodies_mut(&mut self) -> &mut Bodies {
        self.queues.bodies_mut()
    }

    /// Notes which bodies are neither in memory nor in a file. It reads the whole state.
    pub(crate) fn find_missing(&mut self, stored: &Stored) {
        self.queues.find_missing(stored);
    }

    /// Gives the state to `each` in parts, without long bodies.
    ///
    /// # Errors
    /// Those of `each`.
    pub(crate) fn encode<E>(&self, each: &mut dyn FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        self.queues.encode(each)?;
        self.tally.to_part().map_or(Ok(()), |part| each(&part))
    }

    /// The same for the bodies that are in memory.
    ///
    /// # Errors
    /// Those of `each`.
    pub(crate) fn encode_loose<E>(
        &self,
        each: &mut dyn FnMut(&[u8]) -> Result<(), E>,
    ) -> Result<(), E> {
        self.queues.encode_loose(each)
    }

    /// Reads the next part.
    ///
    /// # Errors
    /// If it is no part, or does not follow the one before.
    pub(crate) fn read_part(&mut self, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        if reader.clone().u8() == Ok(TALLY) {
            return Tally::of_part(reader).map(|tally| self.tally = tally);
        }
        self.queues.take_part(reader)
    }

    /// All parts were read, and the last entry that they stand for is of this view.
    ///
    /// # Errors
    /// If some are missing.
    pub(crate) fn parts_end(&mut self, view: ViewNumber) -> Result<(), Malformed> {
        self.queues.go_on_in(view);
        self.queues.parts_end()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::IntegerOp;
    use crate::model::types::Incarnation;

    #[test]
    fn a_replayed_push_is_left_to_its_origin_to_count() {
        let origin = Member { id: ReplicaId(0), incarnation: Incarnation(7) };
        let push = Operation::new(IntegerOp::Push { queue: 1, item: 5 }, None);
        let mut state = ServiceState::new(Limits::DEFAULT, None);
        state.replay(origin, &Operation::new(IntegerOp::Create { label: 7 }, None));
        state.replay(origin, &push);
        state.deliver(origin, &push);
        assert_eq!(state.queues.take_events().pushed, 1);
    }
}
