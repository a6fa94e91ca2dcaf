//! Rights on queues that an operation does not name: it has an id or leases, or asks for a list.
//!
//! An id or a lease never changes its queue and is never used again. So the name that a replica finds before it orders an
//! operation still holds when the operation is executed. That takes no lock, and the log does not know about callers.

use std::sync::Arc;

use super::caller::Caller;
use super::needs::{Needs, Target, needs};
use super::rights::{Digits, Missing, Right, text_of};
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::work::{JobOp, JobReply, ReceiveExtras, Save, Whose};
use crate::model::operation::{Command, IntegerOp, QueueId};

/// An id that no queue has.
const NO_QUEUE: QueueId = QueueId::MAX;
/// A lease that no item has.
const NO_LEASE: u64 = 0;
/// A caller that cannot push to a parent's queue can add siblings until the parent has one child for so many bytes of a replica's memory.
const FOR_EACH_SIBLING: u64 = 16 << 10;

/// The check that an operation must pass at its replica before it is ordered.
#[derive(Clone)]
pub(crate) struct AccessCheck {
    pub caller: Arc<Caller>,
    /// Whether the replica has executed a read since the call came. Then it knows every id that the caller can know.
    pub caught_up: bool,
}

/// Why an operation is not ordered as it is.
#[derive(PartialEq, Eq, Debug)]
pub(crate) enum Blocked {
    /// The replica may lag: order a read, and ask again.
    Behind,
    /// The caller may know the queue, but lacks this right on it.
    Denied(Missing),
    /// Order this instead. It is answered as if the queues of other callers did not exist; the first of them is given for the log.
    Replaced(Command, Option<Missing>),
    /// The answer: a page of the queues that the caller may know.
    Listed(JobReply),
}

impl AccessCheck {
    /// Checks an operation against what the replica has executed.
    ///
    /// # Errors
    /// What to do instead of ordering it.
    pub(crate) fn check(&self, command: &Command, queues: &Queues) -> Result<(), Blocked> {
        let Needs { right, on, .. } = needs(command);
        let mut foreign = None;
        match on {
            Target::Id(id) => {
                if !self.passes(queues.look_up_id(id), right, &mut foreign)? {
                    return Err(Blocked::Replaced(without_queue(command), foreign));
                }
            }
            Target::Leases(leases) => {
                let mut hidden = Vec::new();
                for lease in leases {
                    if !self.passes(queues.look_up_lease(*lease), right, &mut foreign)? {
                        hidden.push(*lease);
                    }
                }
                if !hidden.is_empty() {
                    return Err(Blocked::Replaced(without_leases(command, &hidden), foreign));
                }
                self.check_children(command, queues).map_err(Blocked::Denied)?;
            }
            Target::Page { .. } if !self.caught_up => return Err(Blocked::Behind),
            Target::Page { prefix, after, most } => {
                let patterns = self.caller.patterns(right);
                return Err(Blocked::Listed(queues.list_among(patterns, prefix, after, most)));
            }
            Target::Names(_)
            | Target::Batches(_)
            | Target::Topics(_)
            | Target::Events(_)
            | Target::Pattern(_)
            | Target::Label(_)
            | Target::Cluster => {
                unreachable!("the name alone decides")
            }
        }
        Ok(())
    }

    /// A child links two queues, so both have a say in who starts it.
    fn check_children(&self, command: &Command, queues: &Queues) -> Result<(), Missing> {
        let Command::Job(work) = command else { return Ok(()) };
        let which = match &**work {
            JobOp::Save(_) => u8::MAX,
            JobOp::Finish { for_parents, .. } => for_parents.siblings,
            _ => 0,
        };
        let may_see = |queue: &str| {
            [Right::Read, Right::Work].into_iter().any(|it| self.caller.has(it, queue))
        };
        let children = work.batches().enumerate().filter(|(place, _)| which >> place & 1 == 1);
        let mut targets = children.map(|(_, (queue, _))| queue);
        if let Some(queue) = targets.find(|it| queues.has_private_results(it) && !may_see(it)) {
            return Err(Missing::on(queue, Right::Read));
        }
        if let JobOp::Finish { acks, .. } = &**work
            && let Some((queue, children)) =
                acks.first().filter(|_| which > 0).and_then(|it| queues.parent_of(*it))
            && children.numbers().iter().sum::<u64>()
                >= queues.memory_limit().unwrap_or(u64::MAX) / FOR_EACH_SIBLING
            && !self.caller.has(Right::Push, text_of(queue, &mut Digits::default()))
        {
            // The caller need not know that queue.
            return Err(Missing::on("(the parent's)", Right::Push));
        }
        Ok(())
    }

    /// Whether an id or a lease can be ordered as it is.
    fn passes(
        &self,
        found: Lookup<'_>,
        right: Right,
        foreign: &mut Option<Missing>,
    ) -> Result<bool, Blocked> {
        let mut digits = Digits::default();
        let queue = match found {
            Lookup::Queue(name) => text_of(name, &mut digits),
            // It touches nothing, and a retry must get its first answer.
            Lookup::Gone => return Ok(true),
            // It can become another caller's before the operation is executed.
            Lookup::NotYet if self.caught_up => return Ok(false),
            Lookup::NotYet => return Err(Blocked::Behind),
        };
        if self.caller.has(right, queue) {
            Ok(true)
        } else if self.caller.has(Right::Any, queue) {
            Err(Blocked::Denied(Missing::on(queue, right)))
        } else {
            foreign.get_or_insert_with(|| Missing::on(queue, right));
            Ok(false)
        }
    }
}

fn without_queue(command: &Command) -> Command {
    let mut command = command.clone();
    match &mut command {
        Command::Integer(
            IntegerOp::Destroy { queue }
            | IntegerOp::Push { queue, .. }
            | IntegerOp::Pop { queue }
            | IntegerOp::Top { queue }
            | IntegerOp::Size { queue },
        ) => *queue = NO_QUEUE,
        _ => unreachable!("it has an id"),
    }
    command
}

fn without_leases(command: &Command, hidden: &[u64]) -> Command {
    let Command::Job(work) = command else { unreachable!("it has leases") };
    let mut work = JobOp::clone(work);
    let leases = match &mut work {
        JobOp::Save(Save { lease, .. }) | JobOp::ListResults { whose: Whose::Lease(lease), .. } => {
            std::slice::from_mut(lease)
        }
        JobOp::Ack { leases }
        | JobOp::Renew { leases, .. }
        | JobOp::Release { leases, .. }
        | JobOp::Commit { acks: leases, .. }
        | JobOp::Publish { acks: leases, .. }
        | JobOp::Finish { acks: leases, .. }
        | JobOp::Receive { extras: ReceiveExtras { acks: leases, .. }, .. } => leases,
        _ => unreachable!("it has leases"),
    };
    leases.iter_mut().filter(|lease| hidden.contains(lease)).for_each(|lease| *lease = NO_LEASE);
    work.into()
}
