//! What a queue has only while its jobs take part in flows, or have failure handlers. [`Flows::shift`] is told of every change of such a job's record, so
//! no ending of a child escapes its parent.

use super::StoredQueue;
use super::frozen::holds::{Holding, Holds};
use super::indexes::shift_entry;
use super::item_record::{ItemRecord, ItemState};
use super::results::Results;
use crate::core::jobs::packed::{Buffer, Pack, Table};
use crate::core::jobs::queue::bodies::Bodies;
use crate::core::jobs::queue::digest::listed_as;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::{Archive, Children, Content, Link, Mailbox};
use crate::model::types::Stub;

/// In which field of [`Children`] a child counts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Fate {
    Live,
    Done,
    Dead,
    Removed,
    Skipped,
}

/// By how much the counts of a parent change, by [`Fate`].
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::core::jobs::queue) struct Shift([i64; 5]);

impl Shift {
    /// So many children get another fate. New ones had none.
    pub(in crate::core::jobs::queue) fn of(count: u32, before: Option<Fate>, after: Fate) -> Self {
        let is = |fate: Option<Fate>, index| i64::from(fate.is_some_and(|it| it as usize == index));
        Self(std::array::from_fn(|at| i64::from(count) * (is(Some(after), at) - is(before, at))))
    }

    pub(in crate::core::jobs::queue) fn add(&mut self, other: Self) {
        self.0.iter_mut().zip(other.0).for_each(|(sum, more)| *sum += more);
    }

    /// It saturates, because a snapshot does not prove that counts and links agree.
    pub(in crate::core::jobs::queue) fn apply(self, children: &mut Children) {
        let mut counts = children.numbers();
        counts.iter_mut().zip(self.0).for_each(|(it, by)| *it = it.saturating_add_signed(by));
        *children = Children::of_numbers(counts);
    }
}

/// How many live and how many dead children each parent has in one queue.
pub(in crate::core::jobs::queue) type ChildCounts = Table<Link, (u32, u32)>;

impl Pack for Link {
    fn pack(&self, buffer: &mut Buffer) {
        (self.queue.cast_unsigned(), self.id).pack(buffer);
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        let (queue, id): (u64, u64) = Pack::unpack(bytes);
        Self { queue: queue.cast_signed(), id }
    }
}

/// What kind of child is on its way through the workers.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::core::jobs::queue) struct Busy {
    /// It was never delivered.
    pub(in crate::core::jobs::queue) is_fresh: bool,
    pub(in crate::core::jobs::queue) has_group: bool,
}

impl Busy {
    const ALL: [Self; 4] = [
        Self { is_fresh: false, has_group: false },
        Self { is_fresh: false, has_group: true },
        Self { is_fresh: true, has_group: false },
        Self { is_fresh: true, has_group: true },
    ];
}

/// All of a record that [`Flows`] depends on. The default is that of a job outside flows, or outside the queue.
#[derive(Clone, PartialEq, Eq, Default)]
pub(super) struct Standing {
    child: Option<(Link, Fate)>,
    /// For a live child that waits for no signal, time or handler.
    busy: Option<Busy>,
    has_saved: bool,
    /// Whether it waits for children or a signal; and whether only for its key's turn.
    waits: bool,
    is_blocked: bool,
    /// When its wait for a signal times out.
    timeout: Option<u64>,
    checkpoint: Option<Stub>,
    archive: Archive,
    /// For a failure handler: what its dead job is [`listed_as`].
    handles: Option<u64>,
    /// Whether it is a handler that workers have yet to finish.
    is_busy_handler: bool,
    frozen: Holding,
}

impl Standing {
    /// None for a job outside flows.
    #[inline]
    pub(super) fn of(record: &ItemRecord) -> Option<Self> {
        let frozen = Holding::of_frozen(record);
        let Some(flow) = record.flow() else {
            return frozen.is_behind_handler.then(|| Self { frozen, ..Self::default() });
        };
        let fate = if record.is_settled() { Fate::Dead } else { Fate::Live };
        let is_blocked = record.state == ItemState::Waiting && !record.must_wait();
        let waits = record.state == ItemState::Waiting && !is_blocked;
        let wait = record.mailbox().filter(|_| waits).and_then(Mailbox::open_wait);
        let rests = wait.is_some()
            || frozen.is_behind_handler
            || matches!(record.state, ItemState::NotDue { .. });
        let busy = Busy { is_fresh: record.lease == 0, has_group: record.group().is_some() };
        Some(Self {
            child: flow.parent.map(|parent| (parent, fate)),
            busy: (flow.parent.is_some() && !record.is_dead() && !rests).then_some(busy),
            has_saved: flow.saved.is_some(),
            waits,
            is_blocked,
            is_busy_handler: record.is_busy_handler(),
            timeout: wait.map(|wait| wait.end.unwrap_or(u64::MAX)),
            checkpoint: flow.checkpoint().and_then(Content::stub),
            archive: flow.saved.as_ref().map(|it| it.archive.clone()).unwrap_or_default(),
            handles: flow.failure.as_ref().map(|it| listed_as(&it.queue, it.id)),
            frozen,
        })
    }
}

/// All but the results follows from the records.
#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Flows {
    /// The jobs that are children, by their parents.
    pub(in crate::core::jobs::queue) children: Table<(Link, u64)>,
    /// How many of them are of each kind of [`Busy`].
    busy: [u32; 4],
    pub(in crate::core::jobs::queue) by_parent: ChildCounts,
    /// The jobs that wait for a signal, by their timeouts. Those without one have the greatest number.
    pub(in crate::core::jobs::queue) timeouts: Table<(u64, u64)>,
    /// The ids of the jobs that have saved, and of those that wait for their children or a signal.
    pub(in crate::core::jobs::queue) saved: Table<u64>,
    pub(in crate::core::jobs::queue) waiting: Table<u64>,
    /// Those that wait only for their keys' turns.
    pub(in crate::core::jobs::queue) blocked: Table<u64>,
    pub(in crate::core::jobs::queue) busy_handlers: u32,
    /// The failure handlers, by their dead jobs. Their own ids are inverted, so that the newest comes first.
    pub(in crate::core::jobs::queue) handlers: Table<(u64, u64)>,
    pub(super) frozen: Holds,
    pub(in crate::core::jobs::queue) results: Results,
    /// What a change of the queue means outside of it: for parents, and for long bodies. Both are empty between changes.
    shifts: Vec<(Link, Shift)>,
    freed: Vec<Stub>,
}

impl Flows {
    /// A job's record changes. If it leaves the queue, a child meets this `ending`.
    pub(super) fn shift(&mut self, id: u64, standings: [Option<Standing>; 2], ending: Fate) {
        let [before, after] = standings.map(Option::unwrap_or_default);
        let both = [&before, &after];
        shift_entry(&mut self.children, both.map(|it| Some((it.child?.0, id))), &());
        shift_entry(&mut self.timeouts, both.map(|it| Some((it.timeout?, id))), &());
        shift_entry(&mut self.handlers, both.map(|it| Some((it.handles?, !id))), &());
        self.frozen.shift_frozen(id, both.map(|it| it.frozen));
        for (kind, count) in Busy::ALL.map(Some).into_iter().zip(&mut self.busy) {
            *count = *count + u32::from(after.busy == kind) - u32::from(before.busy == kind);
        }
        if before.child != after.child
            && let Some((parent, _)) = before.child.or(after.child)
        {
            let [from, to] = both.map(|it| it.child.map(|(_, fate)| fate));
            let shift = Shift::of(1, from, to.unwrap_or(ending));
            match self.shifts.last_mut() {
                Some((last, sum)) if *last == parent => sum.add(shift),
                _ => self.shifts.push((parent, shift)),
            }
        }
        shift_entry(&mut self.saved, both.map(|it| it.has_saved.then_some(id)), &());
        shift_entry(&mut self.waiting, both.map(|it| it.waits.then_some(id)), &());
        shift_entry(&mut self.blocked, both.map(|it| it.is_blocked.then_some(id)), &());
        self.busy_handlers += u32::from(after.is_busy_handler);
        self.busy_handlers -= u32::from(before.is_busy_handler);
        self.freed.extend(before.checkpoint.filter(|stub| after.checkpoint != Some(*stub)));
        // An archive only grows, or goes as a whole.
        if before.archive.pieces().first() != after.archive.pieces().first() {
            self.freed.extend(before.archive.pieces());
        }
        if before.has_saved && !after.has_saved {
            self.results.abandon(id);
        }
    }

    /// How many children are of the kinds that `count`.
    pub(in crate::core::jobs::queue) fn busy(&self, count: impl Fn(Busy) -> bool) -> u64 {
        let kinds = Busy::ALL.into_iter().zip(self.busy);
        kinds.filter(|(kind, _)| count(*kind)).map(|(_, children)| u64::from(children)).sum()
    }

    /// Removes up to so many of a job's first results, and gives how many.
    pub(in crate::core::jobs::queue) fn drop_results(&mut self, id: u64, most: usize) -> usize {
        self.results.remove_first(id, most, &mut self.freed)
    }

    /// The same for the first job that has left and still has any.
    pub(in crate::core::jobs::queue) fn sweep(&mut self, most: usize) -> usize {
        self.results.first_abandoned().map_or(0, |id| self.drop_results(id, most))
    }

    /// What it counts for, besides the records.
    pub(super) fn size(&self) -> Size {
        Size::FLOWS + Size::of_parents(self.by_parent.len()) + self.results.size()
    }

    /// The invariants: `fresh` was told only of the records.
    pub(super) fn check_against(&self, mut fresh: Self) {
        assert!(self.shifts.is_empty() && self.freed.is_empty(), "each change was settled");
        for (parent, shift) in std::mem::take(&mut fresh.shifts) {
            fresh.count(parent, shift);
        }
        assert!(self.children == fresh.children, "each child is listed by its parent");
        assert!(self.by_parent == fresh.by_parent, "each child is counted for its parent");
        assert_eq!(self.busy, fresh.busy, "the busy children are counted");
        assert!(self.saved == fresh.saved, "each job that has saved is listed");
        assert!(self.waiting == fresh.waiting, "each waiting job is listed");
        assert!(self.blocked == fresh.blocked, "each blocked job is listed");
        assert_eq!(self.busy_handlers, fresh.busy_handlers, "the busy handlers are counted");
        assert!(self.handlers == fresh.handlers, "each handler is listed by its dead job");
        assert!(self.frozen == fresh.frozen, "the waits of release 0.6.0 are listed");
        assert!(self.timeouts == fresh.timeouts, "each wait for a signal is listed by its timeout");
    }

    /// Gives whether the queue had any of the parent's children before, and whether it has now.
    fn count(&mut self, parent: Link, Shift([live, _, dead, ..]): Shift) -> [bool; 2] {
        let before = self.by_parent.get(&parent).unwrap_or_default();
        let add = |count: u32, by| u32::try_from(i64::from(count) + by).expect("it counts records");
        let after = (add(before.0, live), add(before.1, dead));
        match after {
            (0, 0) => self.by_parent.remove(&parent),
            _ => self.by_parent.insert(&parent, &after),
        };
        [before, after].map(|counts| counts != (0, 0))
    }
}

impl StoredQueue {
    pub(in crate::core::jobs::queue) fn flows(&self) -> Option<&Flows> {
        self.work()?.flows.as_deref()
    }

    /// Ends a change of the queue. Frees the long checkpoints and results that are gone, and tells what parents must learn.
    #[inline]
    pub(in crate::core::jobs::queue) fn settle_flows(
        &mut self,
        bodies: &mut Bodies,
        tell: &mut dyn FnMut(Link, Shift, [bool; 2]),
    ) {
        let Some(work) = &mut self.work else { return };
        let Some(flows) = &mut work.flows else { return };
        std::mem::take(&mut flows.freed).into_iter().for_each(|stub| bodies.free(stub));
        for (parent, shift) in std::mem::take(&mut flows.shifts) {
            tell(parent, shift, flows.count(parent, shift));
        }
        let has_handlers = !flows.handlers.is_empty() || flows.frozen.behind_handlers > 0;
        if flows.children.is_empty()
            && flows.saved.is_empty()
            && flows.results.is_empty()
            && flows.blocked.is_empty()
            && !has_handlers
        {
            work.flows = None;
            self.tidy();
        }
    }

    /// Whether a job of this queue is a child of this parent.
    pub(in crate::core::jobs::queue) fn has_child_of(&self, parent: Link) -> bool {
        self.flows().is_some_and(|flows| flows.by_parent.get(&parent).is_some())
    }

    /// What it takes more for its first job in a flow.
    pub(in crate::core::jobs::queue) fn size_of_first_flow(&self) -> Size {
        if self.flows().is_some() { Size::default() } else { Size::FLOWS }
    }

    /// Reads a job's record if it has saved. No other row is unpacked for this.
    pub(in crate::core::jobs::queue) fn if_saved<T>(
        &self,
        id: u64,
        read: impl FnOnce(&ItemRecord) -> Option<T>,
    ) -> Option<T> {
        self.flows()?.saved.get(&id)?;
        read(&*self.record(id)?)
    }

    pub(in crate::core::jobs::queue) fn has_live_children(&self, id: u64) -> bool {
        self.if_saved(id, |record| Some(record.has_live_children())) == Some(true)
    }
}
