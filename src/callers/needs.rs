//! Which right an operation needs, and on which queues.

use std::slice;

use super::caller::Caller;
use super::rights::{Digits, Missing, Right, text_of};
use crate::operation::work::Work;
use crate::operation::{Action, Command, Name, QueueId};

/// What an operation needs.
pub(crate) struct Needs<'a> {
    /// The gRPC method that asks for it.
    pub call: &'static str,
    pub right: Right,
    pub(super) on: Target<'a>,
}

/// How an operation says which queues it is about.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Names(&'a [Box<str>]),
    Label(i64),
    Id(QueueId),
    Leases(&'a [u64]),
    Page { prefix: &'a str, after: Option<&'a str>, most: u32 },
}

/// What follows from a caller's rights alone.
pub(crate) enum Decision {
    Allowed,
    /// The name alone decided, so this does not tell whether the queue exists.
    Denied(Missing),
    /// Only the replica knows which queues the operation is about.
    LookUp,
}

/// The table of rights. It has no wildcard, and names every field: a new operation or field does not compile until somebody has
/// decided what it needs.
pub(crate) fn needs(command: &Command) -> Needs<'_> {
    use Right::{Any, Manage, Push, Read};
    use Target::{Id, Label, Leases, Names, Page};
    let name = |queue| Names(slice::from_ref(queue));
    let (call, right, on) = match command {
        Command::Action(action) => match *action {
            Action::Create { label } => ("QCreate", Push, Label(label)),
            Action::Destroy { queue } => ("QDestroy", Manage, Id(queue)),
            Action::Id { label } => ("QId", Any, Label(label)),
            Action::Push { queue, item: _ } => ("QPush", Push, Id(queue)),
            Action::Pop { queue } => ("QPop", Right::Work, Id(queue)),
            Action::Top { queue } => ("QTop", Read, Id(queue)),
            Action::Size { queue } => ("QSize", Read, Id(queue)),
        },
        Command::Work(work) => match &**work {
            Work::Push { queue, items: _ } => ("Push", Push, name(queue)),
            Work::Receive { queues, most: _, lease: _ } => ("Receive", Right::Work, Names(queues)),
            Work::Ack { leases } => ("Ack", Right::Work, Leases(leases)),
            Work::Renew { leases, lease: _ } => ("Renew", Right::Work, Leases(leases)),
            Work::Release { leases, as_what: _, error: _ } => {
                ("Release", Right::Work, Leases(leases))
            }
            Work::Set { queue, changes: _ } => ("SetQueue", Manage, name(queue)),
            Work::Delete { queue } => ("DeleteQueue", Manage, name(queue)),
            Work::ListQueues { prefix, after, most } => {
                ("ListQueues", Any, Page { prefix, after: after.as_deref(), most: *most })
            }
            Work::ListItems { queue, state: _, after: _, most: _ } => {
                ("ListItems", Read, name(queue))
            }
            Work::Remove { queue, which: _ } => ("RemoveItems", Manage, name(queue)),
            Work::Retry { queue, ids: _ } => ("RetryItems", Manage, name(queue)),
        },
        Command::Upkeep(_) => unreachable!("no request becomes upkeep"),
    };
    Needs { call, right, on }
}

impl Needs<'_> {
    /// Decides as far as that is possible without the state of the queues.
    pub(crate) fn decide(&self, caller: &Caller) -> Decision {
        if caller.has_on_all(self.right) {
            return Decision::Allowed;
        }
        let lacks =
            |queue: &str| (!caller.has(self.right, queue)).then(|| Missing::on(queue, self.right));
        let missing = match self.on {
            Target::Names(names) => names.iter().find_map(|name| lacks(name)),
            Target::Label(label) => lacks(text_of(&Name::Label(label), &mut Digits::default())),
            Target::Id(_) | Target::Leases(_) | Target::Page { .. } => return Decision::LookUp,
        };
        missing.map_or(Decision::Allowed, Decision::Denied)
    }

    /// The queue's name, if the operation gives exactly one.
    pub(crate) fn queue(&self) -> Option<&str> {
        if let Target::Names([name]) = self.on { Some(name) } else { None }
    }

    /// The queue's id, if the operation gives it.
    pub(crate) fn queue_id(&self) -> Option<QueueId> {
        if let Target::Id(id) = self.on { Some(id) } else { None }
    }
}
