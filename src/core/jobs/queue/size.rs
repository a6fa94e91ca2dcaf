//! What each thing counts for towards the limits. These numbers decide what is executed, so a change after a release needs a
//! new level. The logs of earlier releases still need their own numbers, so a [`Size`] has those too.

use std::iter::Sum;
use std::ops::{Add, AddAssign, Sub, SubAssign};
use std::sync::Arc;

use crate::core::jobs::packed::memory_for;
use crate::model::codec::{varint_len, zigzag_len};
use crate::model::operation::Name;
use crate::model::operation::work::{
    Content, Failure, Flow, Link, Past, Saved, Schedule, Texts, TopicPattern,
};
use crate::model::types::Stub;

/// An item without its content: its row after any failure, its place in one list, and its last lease.
const ITEM: u64 = 58;
/// An integer that was never handed out, with the slack of its block.
const INTEGER: u64 = 16;
/// What an index has of an item besides a key's text; an expiry; a group's number in its line. All in packed bytes.
const KEY: usize = 9;
const EXPIRY: usize = 13;
const IN_GROUP: usize = 3;
/// The hash of a scope. Likewise.
const SCOPE: usize = 9;
/// A group besides its name; a kept key besides twice its text; the notes of an item besides their texts. Likewise.
const GROUP: usize = 46;
const KEPT_KEY: usize = 22;
const NOTES: usize = 15;
/// A group that has only its slots, besides twice its name. Likewise.
const SLOTS: usize = 56;
/// The id beside a key that a window keeps; a move, without its source's name; a first time. Likewise.
const KEPT_ID: usize = 5;
const MOVE: usize = 18;
const FIRST_TIME: usize = 9;
/// A link besides its two ids; a result besides its content; the entries that count one parent's children or results. Likewise.
const LINK: usize = 3;
const RESULT: usize = 16;
const PARENT: usize = 40;
/// What a job has saved besides its checkpoint, with the longest numbers. So counting and waking need no memory. Likewise.
const SAVED: usize = 120;
/// What saved state pays at least from level 5 on, and a child before it has any. That covers the longest checkpoint without a stub, a wait
/// with an ordinary name, and any result. So a job that has begun needs no memory to finish. Likewise.
const PREPAID: usize = SAVED + 256 + 64;
/// A home and a wait besides its name; a signal and a failure besides their texts. A failure also pays for its entries in the indexes, and
/// for the wait of a retry. Likewise.
const HOME: usize = 36;
const SIGNAL: usize = 24;
const FAILURE: usize = 88;
/// A piece of an archive.
const PIECE: usize = size_of::<Stub>();
/// What a wait takes for each name after its first, besides that text.
const OTHER_NAME: usize = size_of::<Box<str>>();
/// What a flow takes more in a leased record than in a row, and what its saved state adds to that.
const LEASED_FLOW: u64 = 48;
const LEASED_SAVED: u64 = 96;
/// The same for each further part of a flow: a home, a mailbox, a signal, a failure.
const LEASED_PART: u64 = 176;
/// The tables of a queue whose jobs are in flows, with their first pages.
const FLOWS: u64 = 1_400;
/// What a leased record takes more than a row, without its texts.
const LEASE: u64 = 380;
/// The first leased record of a queue begins two trees.
const FIRST_LEASE: u64 = 1_300;
/// A queue without its name.
const QUEUE: u64 = 560;
/// What a queue takes more with settings, and with the first pages that its items need when they fail.
const IN_USE: u64 = 1_240;
/// The indexes of a queue whose items have options, with their first pages.
const INDEXES: u64 = 1_500;
/// The index of the groups that hold slots, with its first page.
const GROUP_RATE: u64 = 400;
/// The slots of a queue's burst, or the first node of the tree for those of its groups.
const BURST: u64 = 800;
/// A group in that tree with the longest name, and each batch of its slots.
const GROUP_BURST: u64 = 250;
const BATCH: u64 = 24;
/// A further run of items in a line.
const RUN: u64 = 300;
/// The name of a task in one queue, with its counts and the slack of their list.
const TASK: u64 = 432;
/// A schedule, without its texts and its item.
const SCHEDULE: u64 = 600;
/// A subscription, without the two texts of its pattern.
const SUBSCRIPTION: u64 = 320;
/// A queue's texts with the first node of their tree, and each annotation besides its key and value.
const TEXTS: u64 = 480;
const ANNOTATION: u64 = 80;
/// The first node of the tree of the tasks' attempts; the values beneath overrides.
const ATTEMPTS: u64 = 300;
const OVERRIDES: u64 = 300;

/// What releases 0.2.0 and 0.3.0 counted, for a state that took more memory than today's.
mod released {
    /// What an item prepays besides what it holds. An integer pays it only while it has a record.
    pub(super) const PREPAID: u64 = 350;
    pub(super) const RECORD: u64 = 340;
    pub(super) const QUEUE: u64 = 400;
    pub(super) const FIRST_RECORD: u64 = 2_400;
    pub(super) const FIRST_INDEX: u64 = 3_600;
    pub(super) const DETAILS: u64 = 96;
    pub(super) const GROUP: u64 = 270;
    pub(super) const KEY: u64 = 64;
    pub(super) const EXPIRY: u64 = 34;
    pub(super) const KEPT_KEY: u64 = 100;
    pub(super) const PLACE: u64 = 16;
    pub(super) const CATALOG: u64 = 32;
}

/// What something counts for, in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(super) struct Size {
    /// What releases 0.2.0 and 0.3.0 counted. Only `admission/frozen` decides by these two.
    pub(super) prepaid: u64,
    pub(super) memory: u64,
    /// What it takes in any state but leased, without notes.
    pub(super) lean: u64,
    /// The part of that for the rows of integers, which no push has paid for.
    pub(super) integers: u64,
    /// The part of that for links, saved state and results.
    pub(super) flows: u64,
    /// What it takes besides while it is leased.
    pub(super) leases: u64,
    /// What the texts of errors and the names of workers take besides, at other times.
    pub(super) notes: u64,
    /// Towards its queue's `max_bytes`.
    pub(super) payload: u64,
}

impl Size {
    const ZERO: Self = Self {
        prepaid: 0,
        memory: 0,
        lean: 0,
        integers: 0,
        flows: 0,
        leases: 0,
        notes: 0,
        payload: 0,
    };
    pub(super) const INTEGER: Self =
        Self { memory: released::PLACE, lean: INTEGER, payload: 8, ..Self::ZERO };
    pub(super) const INDEXES: Self =
        Self { memory: released::FIRST_INDEX, lean: INDEXES, ..Self::ZERO };
    /// A queue pays this for its first job or its settings.
    pub(super) const IN_USE: Self = Self { lean: IN_USE, ..Self::ZERO };
    /// A queue pays this for `rate_per_group`, besides [`Self::of_slots`].
    pub(super) const GROUP_RATE: Self = Self { lean: GROUP_RATE, ..Self::ZERO };
    /// A queue pays this for the burst of each of its two rates.
    pub(super) const BURST: Self = Self { lean: BURST, ..Self::ZERO };
    /// What a removal from the middle of a run adds.
    pub(super) const CUT: Self = Self { lean: RUN, ..Self::ZERO };
    /// A queue before its name is known.
    pub(super) const QUEUE: Self = Self { memory: released::QUEUE, lean: QUEUE, ..Self::ZERO };

    /// A queue pays this for its first job in a flow.
    pub(super) const FLOWS: Self = Self::same(FLOWS);

    /// More than any queue holds.
    pub(super) const ENDLESS: Self = Self { lean: 1 << 60, payload: 1 << 60, ..Self::ZERO };

    /// A child pays this for what it can save or return.
    pub(super) const PREPAID: Self = Self::same(memory_for(PREPAID));

    /// So many bytes of a flow, in each measure.
    const fn same(bytes: u64) -> Self {
        Self { prepaid: bytes, memory: bytes, lean: bytes, flows: bytes, ..Self::ZERO }
    }

    /// What a job takes more as a child.
    pub(super) fn of_link(parent: Link) -> Self {
        Self::same(memory_for(LINK + zigzag_len(parent.queue) + varint_len(parent.id)))
    }

    /// What a queue takes to count the children, or the results, of so many parents.
    pub(super) fn of_parents(count: u64) -> Self {
        Self::same(count * memory_for(PARENT))
    }

    pub(super) fn of_saved(saved: &Saved) -> Self {
        let (length, payload) =
            saved.checkpoint.as_ref().map_or((0, 0), |it| (it.len(), it.payload_len() as u64));
        if saved.home.is_none() {
            return Self { payload, ..Self::same(memory_for(SAVED + length)) };
        }
        let mailbox = saved.mailbox.as_deref();
        let names = mailbox.and_then(|it| it.wait.as_ref()).map_or(0, |wait| {
            wait.names().map(str::len).sum::<usize>() + OTHER_NAME * wait.other_names.len()
        });
        let signals = mailbox.map_or(0, |it| it.bytes() + SIGNAL * it.signals.len());
        let packed = (SAVED + HOME + length + names).max(PREPAID) + signals;
        let packed = packed + PIECE * saved.archive.pieces().len();
        Self { payload: payload + saved.archive.bytes(), ..Self::same(memory_for(packed)) }
    }

    /// What a job takes more as a failure handler.
    pub(super) fn of_failure(failure: &Failure) -> Self {
        Self::same(memory_for(FAILURE + failure.bytes()))
    }

    /// Of a result that holds this, or a stub for it.
    pub(super) fn of_result(result: &Content) -> Self {
        Self {
            payload: result.payload_len() as u64,
            ..Self::same(memory_for(RESULT + result.len()))
        }
    }

    pub(super) fn of_leased_flow(flow: &Flow) -> Self {
        let of_saved = flow.saved.as_ref().map_or(0, |saved| {
            let of_mailbox = saved.mailbox.as_ref().map_or(0, |it| 1 + it.signals.len() as u64);
            LEASED_SAVED + LEASED_PART * (u64::from(saved.home.is_some()) + of_mailbox)
        });
        let of_failure = u64::from(flow.failure.is_some()) * LEASED_PART;
        Self { leases: LEASED_FLOW + of_saved + of_failure, ..Self::ZERO }
    }

    /// Of a queue with so many further runs, without its items.
    pub(super) fn of_queue(name: &Name, runs: u64) -> Self {
        let name = if let Name::Text(text) = name { allocated(text.len()) } else { 0 };
        Self::QUEUE + Self { memory: RUN * runs, lean: RUN * runs + name, ..Self::ZERO }
    }

    /// [`Self::IN_USE`], if a queue with these items in runs and these records pays it. No push of an integer has.
    pub(super) fn of_use(in_runs: Self, records: Option<Self>) -> Self {
        match records {
            None if in_runs.prepaid == 0 => Self::ZERO,
            Some(records) if records.integers > 0 => Self { integers: IN_USE, ..Self::IN_USE },
            _ => Self::IN_USE,
        }
    }

    /// What a queue's stores add while it has any records, and any leased ones.
    pub(super) fn of_stores(has_records: bool, has_leases: bool) -> Self {
        let (memory, leases) = (u64::from(has_records), u64::from(has_leases));
        Self { memory: memory * released::FIRST_RECORD, leases: leases * FIRST_LEASE, ..Self::ZERO }
    }

    /// Of an item that holds this, or a stub for it.
    pub(super) fn of(content: &Content) -> Self {
        let (stub, payload) = content.lengths();
        let (length, catalog) =
            stub.map_or((content.len() as u64, 0), |it| (it.length.into(), released::CATALOG));
        Self {
            prepaid: released::PREPAID + length,
            memory: released::PLACE + allocated(content.len()) + catalog,
            lean: ITEM + memory_for(content.len()),
            payload: payload as u64,
            ..Self::ZERO
        }
    }

    /// What a record adds to an item without options.
    pub(super) fn of_record(is_integer: bool) -> Self {
        let size = Self { memory: released::RECORD, ..Self::ZERO };
        if is_integer {
            Self { prepaid: released::PREPAID, lean: ITEM, integers: ITEM, ..size }
        } else {
            size
        }
    }

    /// The [`Self::memory`] of so many such records in one queue.
    pub(super) fn of_handed_out(records: u64) -> u64 {
        if records == 0 { 0 } else { released::FIRST_RECORD + records * released::RECORD }
    }

    /// What options add to an item.
    pub(super) fn of_options(group: Option<&str>, key: Option<&str>, has_ttl: bool) -> Self {
        let memory = released::RECORD
            + released::DETAILS
            + released::EXPIRY
            + group.map_or(0, |name| released::GROUP + 2 * allocated(name.len()))
            + key.map_or(0, |key| released::KEY + allocated(key.len()));
        let packed = group.map_or(0, |_| IN_GROUP)
            + key.map_or(0, |key| KEY + key.len())
            + usize::from(has_ttl) * EXPIRY;
        Self { memory, lean: memory_for(packed), ..Self::ZERO }
    }

    /// What a scope adds to an item with this key: a second entry in the index.
    pub(super) fn of_scope(key: &str) -> Self {
        Self { lean: memory_for(KEY + key.len() + 2 * SCOPE), ..Self::ZERO }
    }

    /// Of a group's burst that holds so many batches of slots.
    pub(super) fn of_group_burst(batches: usize) -> Self {
        Self {
            lean: if batches > 0 { GROUP_BURST + BATCH * batches as u64 } else { 0 },
            ..Self::ZERO
        }
    }

    /// Of so many names of tasks.
    pub(super) fn of_tasks(count: usize) -> Self {
        Self { lean: TASK * count as u64, ..Self::ZERO }
    }

    /// Of a group, once for all its items.
    pub(super) fn of_group(name: &str) -> Self {
        Self { lean: memory_for(GROUP + name.len()), ..Self::ZERO }
    }

    /// What `rate_per_group` adds to a group, whether it holds slots or not.
    pub(super) fn of_slots(name: &str) -> Self {
        Self { lean: memory_for(SLOTS + 2 * name.len()), ..Self::ZERO }
    }

    /// Of the text of an error and the name of a worker, in a row.
    pub(super) fn of_notes(error: Option<&str>, worker: Option<&str>) -> Self {
        let prepaid = error.map_or(0, |text| text.len() as u64);
        let memory = prepaid + worker.map_or(0, |name| released::DETAILS + allocated(name.len()));
        let texts = error.into_iter().chain(worker).map(str::len).reduce(usize::add);
        Self {
            prepaid,
            memory,
            notes: texts.map_or(0, |texts| memory_for(NOTES + texts)),
            ..Self::ZERO
        }
    }

    /// The same with the time of the first hand-out.
    pub(super) fn of_notes_with_time(error: Option<&str>, worker: Option<&str>) -> Self {
        let texts: usize = error.into_iter().chain(worker).map(str::len).sum();
        Self { notes: memory_for(NOTES + FIRST_TIME + texts), ..Self::of_notes(error, worker) }
    }

    /// [`Self::of_notes`] in a leased record, with all else that it takes more than a row. `names` are its group and its key.
    pub(super) fn of_lease(
        error: Option<&str>,
        worker: Option<&str>,
        names: [Option<&Arc<str>>; 2],
    ) -> Self {
        let texts = names.into_iter().flatten().map(|name| &**name).chain(error).chain(worker);
        let leases = LEASE + texts.map(|text| allocated(text.len())).sum::<u64>();
        Self { leases, notes: 0, ..Self::of_notes(error, worker) }
    }

    /// What an item with this past takes more because it was moved, if it was.
    pub(super) fn of_move(past: &Past) -> Self {
        let source = past.source.as_ref().map(|source| source.queue.len());
        let was_moved = source.is_some() || past.move_time > 0;
        let lean = if was_moved { memory_for(MOVE + source.unwrap_or(0)) } else { 0 };
        Self { lean, ..Self::ZERO }
    }

    /// What a past takes more in a leased record than in a row.
    pub(super) fn of_leased_past(past: &Past) -> Self {
        let source = past.source.as_ref().map_or(0, |source| allocated(source.queue.len()));
        Self { leases: allocated(size_of::<Past>()) + source, ..Self::ZERO }
    }

    /// A window keeps the id of the key's item too.
    pub(super) fn of_kept_key(key: &str, has_scope: bool, has_id: bool) -> Self {
        let length = key.len() + usize::from(has_scope) * SCOPE;
        let packed = KEPT_KEY + 2 * length + usize::from(has_id) * KEPT_ID;
        Self {
            memory: released::KEPT_KEY + allocated(key.len()),
            lean: memory_for(packed),
            ..Self::ZERO
        }
    }

    pub(super) fn of_texts(texts: &Texts) -> Self {
        let each = texts.annotations.iter().map(|(key, value)| allocated(key.len() + value.len()));
        let tasks =
            texts.on_failure.iter().chain(texts.task_attempts.keys()).chain(texts.undoes.keys());
        let each = each.chain(tasks.map(|task| allocated(task.len())));
        let name = |name: Option<&str>| name.map(|name| allocated(name.len()));
        let others = [
            name(texts.dead_queue.as_deref()),
            (!texts.task_attempts.is_empty()).then_some(ATTEMPTS),
            (!texts.undoes.is_empty()).then_some(ATTEMPTS),
            texts
                .overrides
                .as_ref()
                .map(|it| OVERRIDES + name(it.dead_queue.as_deref()).unwrap_or(0)),
        ];
        let all = each
            .map(|bytes| ANNOTATION + bytes)
            .chain(others.into_iter().flatten())
            .reduce(u64::add);
        let memory = all.map_or(0, |all| TEXTS + all);
        Self { prepaid: memory, memory, lean: memory, ..Self::ZERO }
    }

    pub(super) fn of_schedule(schedule: &Schedule) -> Self {
        let Schedule { name, cron, zone, item, .. } = schedule;
        let memory = SCHEDULE + (name.len() + cron.len() + zone.len() + item.len()) as u64;
        Self { memory, lean: memory, ..Self::ZERO }
    }

    pub(super) fn of_subscription(pattern: &TopicPattern) -> Self {
        let memory = SUBSCRIPTION + 2 * allocated(pattern.as_str().len());
        Self { memory, lean: memory, ..Self::ZERO }
    }

    /// The same without its payload, unless that is in a long body. A short one stays in the memory, and was paid ahead there.
    pub(super) fn with_payload_if(self, is_long: bool) -> Self {
        Self { payload: if is_long { self.payload } else { 0 }, ..self }
    }

    /// What it takes now, without notes.
    pub(super) fn with_leases(self) -> u64 {
        self.lean + self.leases
    }

    /// By how much it is greater than another one, in each measure.
    pub(super) fn beyond(self, other: Self) -> Self {
        self.combine(other, u64::saturating_sub)
    }

    // As a call, it takes a seventh of the time to read a log.
    #[inline(always)]
    fn combine(self, other: Self, each: impl Fn(u64, u64) -> u64) -> Self {
        Self {
            prepaid: each(self.prepaid, other.prepaid),
            memory: each(self.memory, other.memory),
            lean: each(self.lean, other.lean),
            integers: each(self.integers, other.integers),
            flows: each(self.flows, other.flows),
            leases: each(self.leases, other.leases),
            notes: each(self.notes, other.notes),
            payload: each(self.payload, other.payload),
        }
    }
}

/// What an allocator takes for so many bytes behind two reference counts.
fn allocated(bytes: usize) -> u64 {
    (bytes as u64 + 24).next_multiple_of(16)
}

impl Add for Size {
    type Output = Self;

    #[inline]
    fn add(self, other: Self) -> Self {
        self.combine(other, u64::add)
    }
}

impl Sub for Size {
    type Output = Self;

    #[inline]
    fn sub(self, other: Self) -> Self {
        self.combine(other, u64::sub)
    }
}

impl AddAssign for Size {
    #[inline]
    fn add_assign(&mut self, other: Self) {
        *self = *self + other;
    }
}

impl SubAssign for Size {
    #[inline]
    fn sub_assign(&mut self, other: Self) {
        *self = *self - other;
    }
}

impl Sum for Size {
    fn sum<I: Iterator<Item = Self>>(sizes: I) -> Self {
        sizes.fold(Self::default(), Add::add)
    }
}
