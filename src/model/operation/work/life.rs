//! Where a job is in its life cycle, as far as its state does not tell (docs/internals/flows.md).
//!
//! ```text
//! life  marks | flags | handler, leaving and retry in one number | flaws | first id | ages from | gives up at | label | first push
//! ```
//!
//! The flags and that number say which of the others follow.

use super::encoding::{flags, write_flags};
use crate::model::codec::{Malformed, Reader, Writer};

/// Where a job is in its life cycle.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Life {
    /// Whether it has its key's turn. A live job that was delivered has it without this.
    pub has_turn: bool,
    /// Whether it waits for that turn.
    pub is_blocked: bool,
    /// Whether it is dead, but its worker, a child or its handler has not ended.
    pub is_unsettled: bool,
    /// Whether it is dead, and cancels its children.
    pub ends_children: bool,
    /// Whether its parent's end has cancelled it.
    pub ended_with_parent: bool,
    /// Whether a schedule has sent it with a key.
    pub is_firing: bool,
    /// Whether a later version was sent while it was at work.
    pub is_replaced: bool,
    /// Whether its parent counts it among its `flaws`.
    pub is_flawed: bool,
    /// Whether it has started children, and has not finished a step, joined or waited since.
    pub has_just_spawned: bool,
    /// How far its failure handler is.
    pub handler: Handled,
    /// Its task's `undoes` when that handler was stored. A later deploy can have another handler.
    pub undoes: Option<bool>,
    /// Why it is removed once it is settled.
    pub leaves: Option<Leaving>,
    /// How far its retry is.
    pub retry: Option<Retry>,
    /// How many of its dead children were not undone, or have descendants that were not.
    pub flaws: u64,
    /// The id that it had before it became a dead letter and returned; 0 if it never did.
    pub first_id: u64,
    /// For a failure handler: from when `max_age` counts, in milliseconds since 1970; 0 until the calendar has told that.
    pub ages_from: Option<u64>,
    /// The tick from which it stops waiting for other code; 0 for none.
    pub gives_up_at: u64,
    /// For a child that a retry can skip: the label of its result, if its headers are on disk.
    pub label: Option<u64>,
    /// For a version with `max_delay`: when the first one that it replaces was pushed, in milliseconds since 1970.
    pub first_push: Option<u64>,
}

/// The state of a dead job's failure handler.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Handled {
    /// The job lives, has no flow, or died under the rules of 0.6.0.
    Unknown,
    /// It gets none.
    Absent,
    /// The handler has not ended. It may not be stored yet.
    Pending,
    /// It was acked.
    Succeeded,
    /// It is dead, or was removed.
    Failed,
}

/// What removes a job.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Leaving {
    /// A caller.
    Purged,
    /// `keep_dead`.
    KeptLongEnough,
    /// `max_age`.
    Aged,
    /// A later version.
    Replaced,
}

/// How a retried job goes on if it has saved work.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub enum Way {
    /// It resumes, unless its handler has begun. Then its task's `undoes` decides.
    #[default]
    ByTask,
    /// After its saved steps.
    Resume,
    /// From the start.
    Restart,
}

/// The stage of a retry. Callers see its job as delayed.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Retry {
    /// The job waits until it is settled, has its key's turn, and its parent returns.
    Asked(Way),
    /// Its children return first, in this way.
    Resuming(Way),
    /// Its children and results are removed first.
    Restarting,
}

/// These lists give the numbers in snapshots.
const HANDLED: [Handled; 5] = {
    use Handled::{Absent, Failed, Pending, Succeeded, Unknown};
    [Unknown, Absent, Pending, Succeeded, Failed]
};
const LEAVING: [Option<Leaving>; 5] = {
    use Leaving::{Aged, KeptLongEnough, Purged, Replaced};
    [None, Some(Purged), Some(KeptLongEnough), Some(Aged), Some(Replaced)]
};
const UNDOES: [Option<bool>; 3] = [None, Some(false), Some(true)];
const RETRIES: [Option<Retry>; 7] = [
    None,
    Some(Retry::Asked(Way::ByTask)),
    Some(Retry::Asked(Way::Resume)),
    Some(Retry::Asked(Way::Restart)),
    Some(Retry::Resuming(Way::ByTask)),
    Some(Retry::Resuming(Way::Resume)),
    Some(Retry::Restarting),
];

fn number_in<T: PartialEq>(list: &[T], value: &T) -> usize {
    list.iter().take_while(|it| *it != value).count()
}

impl Life {
    /// That of a live job, or a settled one, that nothing special has happened to.
    pub const NONE: Self = Self {
        has_turn: false,
        is_blocked: false,
        is_unsettled: false,
        ends_children: false,
        ended_with_parent: false,
        is_firing: false,
        is_replaced: false,
        is_flawed: false,
        has_just_spawned: false,
        handler: Handled::Unknown,
        undoes: None,
        leaves: None,
        retry: None,
        flaws: 0,
        first_id: 0,
        ages_from: None,
        gives_up_at: 0,
        label: None,
        first_push: None,
    };

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        let marks = [
            self.has_turn,
            self.is_blocked,
            self.is_unsettled,
            self.ends_children,
            self.ended_with_parent,
            self.is_firing,
            self.is_replaced,
        ];
        write_flags(marks, writer);
        let given = |number: u64| (number > 0).then_some(number);
        let numbers = [
            given(self.flaws),
            given(self.first_id),
            self.ages_from,
            given(self.gives_up_at),
            self.label,
        ];
        let [a, b, c, d, e] = numbers.map(|it| it.is_some());
        write_flags([self.is_flawed, self.has_just_spawned, a, b, c, d, e], writer);
        let (handler, leaves) =
            (number_in(&HANDLED, &self.handler), number_in(&LEAVING, &self.leaves));
        let (retry, undoes) = (number_in(&RETRIES, &self.retry), number_in(&UNDOES, &self.undoes));
        let has_push = usize::from(self.first_push.is_some());
        writer.count(handler | leaves << 3 | retry << 6 | undoes << 9 | has_push << 11);
        numbers
            .into_iter()
            .chain([self.first_push])
            .flatten()
            .for_each(|number| writer.varint(number));
    }

    /// Reads what [`Self::encode`] wrote of a life that is not [`Self::NONE`].
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        const WRONG: Malformed = Malformed("a job's life cycle is impossible");
        let [has_turn, is_blocked, is_unsettled, ends_children, with_parent, is_firing, replaced] =
            flags(reader)?;
        let [is_flawed, has_just_spawned, has_flaws, has_first_id, has_age, gives_up, has_label] =
            flags(reader)?;
        let kinds =
            usize::try_from(reader.varint()?).ok().filter(|it| it >> 12 == 0).ok_or(WRONG)?;
        let mut number = |follows: bool| follows.then(|| reader.varint()).transpose();
        let life = Self {
            has_turn,
            is_blocked,
            is_unsettled,
            ends_children,
            ended_with_parent: with_parent,
            is_firing,
            is_replaced: replaced,
            is_flawed,
            has_just_spawned,
            handler: *HANDLED.get(kinds & 7).ok_or(WRONG)?,
            leaves: *LEAVING.get(kinds >> 3 & 7).ok_or(WRONG)?,
            retry: *RETRIES.get(kinds >> 6 & 7).ok_or(WRONG)?,
            undoes: *UNDOES.get(kinds >> 9 & 3).ok_or(WRONG)?,
            flaws: number(has_flaws)?.unwrap_or(0),
            first_id: number(has_first_id)?.unwrap_or(0),
            ages_from: number(has_age)?,
            gives_up_at: number(gives_up)?.unwrap_or(0),
            label: number(has_label)?,
            first_push: number(kinds >> 11 == 1)?,
        };
        if life == Self::NONE { Err(WRONG) } else { Ok(life) }
    }
}
