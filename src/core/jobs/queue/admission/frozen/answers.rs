//! Today's questions, in the words of the frozen rules.

use std::collections::BTreeSet;

use super::flows::Stage;
use super::{Frozen, arrivals};
use crate::core::jobs::queue::admission::questions::{
    Commit, HandOutRoom, Leeway, Load, Questions, Work,
};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, Resource, prefix_of};
use crate::model::types::Level;

/// Methods that the frozen rules have under the same name.
macro_rules! as_they_are {
    ($($name:ident($($argument:ident: $type:ty),*) -> $answer:ty;)*) => {$(
        fn $name(&self, $($argument: $type),*) -> $answer {
            Frozen::$name(self, $($argument),*)
        }
    )*};
}

impl Questions for Frozen<'_> {
    as_they_are! {
        used() -> u64;
        limit() -> u64;
        overdrawn() -> u64;
        counted(size: Size) -> u64;
        memory_of(size: Size) -> u64;
        most_notes() -> u64;
        most_answers() -> Option<u64>;
        room_for_notes() -> u64;
        room_for_tasks(needed: u64) -> u64;
        room_for_hand_outs(queue: QueueId) -> Option<HandOutRoom>;
        admits_small_queues() -> bool;
        admits_worker(name: &str, count: u32) -> bool;
        has_overdraft() -> bool;
        paces_flows() -> bool;
        keeps_stubs() -> bool;
        saves_runs() -> bool;
        counts_fit(held: (&str, Resource), counts: [u64; 2], limit: u64) -> bool;
        admit_to_quota(held: (&str, Resource), more: u64, batch: u8) -> Result<(), Rejection>;
        admit_move(queues: [QueueId; 2], comes: Load, freed: Size) -> Result<(), Rejection>;
        admit_queue(name: &str, content: Size) -> Result<(), Rejection>;
        admit_to(more: Size, queue: (Option<QueueId>, &str)) -> Result<(), Rejection>;
    }

    fn has_many_flows(&self, _: QueueId) -> bool {
        Frozen::has_many_flows(self)
    }

    fn admit_to_queue(
        &self,
        queue: QueueId,
        loads: [Load; 2],
        (batch, leeway): (u8, Leeway),
    ) -> Result<(), Rejection> {
        let leeway = if self.level >= Level::V0_6 { leeway } else { Leeway::None };
        Frozen::admit_to_queue(self, queue, loads, (batch, leeway))
    }

    fn admit_commit(&self, commit: &Commit<'_>) -> Result<(), Rejection> {
        let Commit { arrivals, leaving, acks, beside } = *commit;
        let acked = leaving.iter().take(acks).map(|(queue, _)| *queue);
        self.admit_to_quotas(arrivals.iter().filter(|it| !it.is_child), acked, leaving)?;
        let less = beside.less.map(|(queue, size)| (queue, Load { items: 0, size }));
        let new = arrivals.iter().filter(|it| it.queue.is_none()).map(|it| it.name);
        let commit = arrivals::Commit {
            comes: arrivals.iter().map(|it| it.load).sum(),
            needed: arrivals.iter().map(|it| it.load.size.lean + it.first.lean).sum(),
            targets: &Vec::from_iter(arrivals.iter().filter_map(|it| it.queue)),
            new_queues: &Vec::from_iter(BTreeSet::from_iter(new)),
            leaving: &Vec::from_iter(leaving.iter().copied().chain(less)),
            beside,
            finishes: acks > 0,
        };
        Frozen::admit_commit(self, &commit)
    }

    fn admit_integer(&self, queue: QueueId) -> Result<(), Rejection> {
        self.admit_size_to_quota(self.prefix_of(queue), Size::INTEGER, 0)?;
        self.admit_items(1, [self.prefix_of(queue)].into_iter())?;
        self.admit(Size::INTEGER, &[queue])
    }

    fn admit_saved(&self, more: Size, queue: QueueId, work: Work) -> Result<(), Rejection> {
        let stage = if work == Work::Begun { Stage::Begun } else { Stage::New };
        Frozen::admit_saved(self, more, queue, stage)
    }

    fn admit_handler(&self, size: Size, queue: QueueId) -> Result<(), Rejection> {
        self.admit_items(1, [self.prefix_of(queue)].into_iter())?;
        Frozen::admit_saved(self, size, queue, Stage::New)
    }

    fn admit_settings(&self, more: Size, name: &str) -> Result<(), Rejection> {
        self.admit_as_small(more, name)
    }

    fn admit_schedule(&self, more: Size, queue: (Option<QueueId>, &str)) -> Result<(), Rejection> {
        self.admit_size_to_quota(prefix_of(queue.1), more, 0)?;
        Frozen::admit_to(self, more, queue)
    }

    fn admit_cuts(&self, size: Size) -> Result<(), Rejection> {
        self.admit(size, &[])
    }
}
