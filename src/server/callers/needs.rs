//! Which right an operation needs, and on which queues or topics.

use std::slice;

use super::caller::Caller;
use super::rights::{Digits, Missing, Right, text_of};
use crate::model::operation::work::{
    Batch, JobOp, Publication, ReceiveExtras, Report, Save, TextChanges, TopicPattern, Whose,
};
use crate::model::operation::{Command, IntegerOp, Name, QueueId};

/// What an operation needs.
pub(crate) struct Needs<'a> {
    /// The gRPC method that asks for it.
    pub call: &'static str,
    pub right: Right,
    pub(super) on: Target<'a>,
    /// Further rights, on queues or topics that the operation names.
    also: [Option<(Right, Target<'a>)>; 3],
}

/// How an operation says which queues or topics it is about.
#[derive(Clone, Copy)]
pub(super) enum Target<'a> {
    Names(&'a [Box<str>]),
    Batches(&'a [Batch]),
    Topics(&'a [Publication]),
    /// The topics of those batches that put events into one queue. All items of a batch have the same.
    Events(&'a [Batch]),
    /// All topics that match.
    Pattern(&'a TopicPattern),
    /// All queues, or the cluster itself.
    Cluster,
    Label(i64),
    Id(QueueId),
    Leases(&'a [u64]),
    Page {
        prefix: &'a str,
        after: Option<&'a str>,
        most: u32,
    },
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
    use Right::{Any, Manage, Publish, Push, Read, Subscribe};
    use Target::{Batches, Events, Id, Label, Leases, Names, Page, Pattern, Topics};
    let name = |queue| Names(slice::from_ref(queue));
    let mut also = [None; 3];
    let (call, right, on) = match command {
        Command::Integer(action) => match *action {
            IntegerOp::Create { label } => ("QCreate", Push, Label(label)),
            IntegerOp::Destroy { queue } => ("QDestroy", Manage, Id(queue)),
            IntegerOp::Id { label } => ("QId", Any, Label(label)),
            IntegerOp::Push { queue, item: _ } => ("QPush", Push, Id(queue)),
            IntegerOp::Pop { queue } => ("QPop", Right::Work, Id(queue)),
            IntegerOp::Top { queue } => ("QTop", Read, Id(queue)),
            IntegerOp::Size { queue } => ("QSize", Read, Id(queue)),
        },
        Command::Job(work) => match &**work {
            JobOp::Push { queue, items: _ } => ("Push", Push, name(queue)),
            JobOp::Commit { acks, pushes } => {
                also = [Some((Push, Batches(pushes))), Some((Publish, Events(pushes))), None];
                match acks.is_empty() {
                    true => ("Commit", Push, Batches(pushes)),
                    false => ("Commit", Right::Work, Leases(acks)),
                }
            }
            // A child's worker needs no permission on the parent's queue. The parent has asked for the result.
            JobOp::Publish { acks, pushes, publications }
            | JobOp::Finish { acks, pushes, publications, for_parents: _ } => {
                also = [
                    Some((Push, Batches(pushes))),
                    Some((Publish, Topics(publications))),
                    Some((Publish, Events(pushes))),
                ];
                match acks.is_empty() {
                    true => ("Commit", Publish, Topics(publications)),
                    false => ("Commit", Right::Work, Leases(acks)),
                }
            }
            JobOp::Receive {
                queues,
                most: _,
                lease: _,
                extras: ReceiveExtras { acks, worker: _, runs: _, time: _ },
            } => {
                also[0] = (!acks.is_empty()).then_some((Right::Work, Names(queues)));
                ("Receive", Right::Work, if acks.is_empty() { Names(queues) } else { Leases(acks) })
            }
            JobOp::Save(Save {
                lease,
                children,
                version: _,
                checkpoint: _,
                progress: _,
                drop_results_through: _,
                wait: _,
                allow_siblings: _,
                finished_step: _,
                read_signal: _,
                wait_for: _,
                archive: _,
                is_detached: _,
                recovers: _,
            }) => {
                also[0] = Some((Push, Batches(children)));
                ("Save", Right::Work, Leases(slice::from_ref(lease)))
            }
            JobOp::ListResults { whose, after: _, most: _ } => match whose {
                Whose::Lease(lease) => ("ListResults", Right::Work, Leases(slice::from_ref(lease))),
                Whose::Job(queue, _) => ("ListResults", Read, name(queue)),
            },
            JobOp::Signal { queue, by: _, signal: _ } => ("SendSignal", Right::Signal, name(queue)),
            JobOp::Ack { leases } => ("Ack", Right::Work, Leases(leases)),
            JobOp::Renew { leases, lease: _ } => ("Renew", Right::Work, Leases(leases)),
            JobOp::Release { leases, as_what: _, error: _ } => {
                ("Release", Right::Work, Leases(leases))
            }
            JobOp::ById { queue, ids: _, report } => {
                let call = match report {
                    Report::Ack => "Ack",
                    Report::Renew(_) => "Renew",
                    Report::Release(..) => "Release",
                };
                (call, Right::Work, name(queue))
            }
            JobOp::AddTracebacks { queue, tracebacks: _ } => {
                ("AddTracebacks", Right::Work, name(queue))
            }
            // A move shows bodies to those who work on its target. So it needs what a receive and a push would need.
            JobOp::Set {
                queue,
                changes: _,
                texts:
                    TextChanges {
                        dead_queue,
                        annotations: _,
                        on_failure,
                        task_attempts: _,
                        undoes: _,
                        as_override: _,
                        clear: _,
                    },
            } => {
                // Like a schedule, a handler puts jobs into its queue.
                also[2] = on_failure.values().any(|is_on| *is_on).then(|| (Push, name(queue)));
                if let Some(target) = dead_queue.as_ref().filter(|it| !it.is_empty()) {
                    (also[0], also[1]) =
                        (Some((Right::Work, name(queue))), Some((Push, name(target))));
                }
                ("SetQueue", Manage, name(queue))
            }
            JobOp::Move { queue, to, ids: _, time: _, is_trusted: _, way: _ } => {
                also = [
                    Some((Right::Work, name(queue))),
                    to.as_ref().map(|to| (Push, name(to))),
                    None,
                ];
                ("MoveItems", Manage, name(queue))
            }
            JobOp::GetQueue { queue } => ("GetQueue", Any, name(queue)),
            JobOp::Delete { queue } => ("DeleteQueue", Manage, name(queue)),
            JobOp::ListQueues { prefix, after, most } => {
                ("ListQueues", Any, Page { prefix, after: after.as_deref(), most: *most })
            }
            JobOp::ListItems { queue, state: _, after: _, most: _ } => {
                ("ListItems", Read, name(queue))
            }
            JobOp::Remove { queue, which: _ } => ("RemoveItems", Manage, name(queue)),
            JobOp::Retry { queue, ids: _ } => ("RetryItems", Manage, name(queue)),
            JobOp::Change { queue, action: _, selection: _ } => {
                ("ChangeItems", Manage, name(queue))
            }
            // A caller whose push was skipped can ask why.
            JobOp::GetKey { queue, key: _, scope: _ } => ("GetKey", Right::OnJobs, name(queue)),
            JobOp::FreeKey { queue, key: _, scope: _ } | JobOp::FreeOldestKeys { queue } => {
                ("FreeKey", Manage, name(queue))
            }
            JobOp::GetItem { queue, by: _ } => ("GetItem", Read, name(queue)),
            JobOp::SetSchedule { queue, schedule: _ } => {
                also[0] = Some((Push, name(queue)));
                ("SetSchedule", Manage, name(queue))
            }
            JobOp::DeleteSchedule { queue, name: _ } => ("DeleteSchedule", Manage, name(queue)),
            JobOp::ListSchedules { queue, after: _, most: _ } => {
                ("ListSchedules", Read, name(queue))
            }
            // Like a schedule, it puts items into its queue. Unless it is lossy, it can also stop the publishers.
            JobOp::Subscribe { queue, pattern, lossy } => {
                let to_hold_up = (!lossy).then_some((Publish, Pattern(pattern)));
                also = [Some((Push, name(queue))), Some((Subscribe, Pattern(pattern))), to_hold_up];
                ("Subscribe", Manage, name(queue))
            }
            JobOp::Unsubscribe { queue, pattern: _ } => ("Unsubscribe", Manage, name(queue)),
            JobOp::ListSubscriptions { queue, topic: _, after: _, most: _ } => {
                ("ListSubscriptions", Read, queue.as_ref().map_or(Target::Cluster, name))
            }
            JobOp::SetQuota { holder: _, resource: _, limit: _ } => {
                ("SetQuota", Right::Admin, Target::Cluster)
            }
        },
        Command::Configure(_) => ("SetReplicas", Right::Admin, Target::Cluster),
        Command::Internal(_) | Command::InForce(_) => {
            unreachable!("no request becomes an internal operation")
        }
    };
    Needs { call, right, on, also }
}

impl Needs<'_> {
    /// Decides as far as that is possible without the state of the queues.
    pub(crate) fn decide(&self, caller: &Caller) -> Decision {
        let first = decide(caller, self.right, self.on);
        let mut others = self.also.iter().flatten().map(|(right, on)| decide(caller, *right, *on));
        match (first, others.find(|decision| matches!(decision, Decision::Denied(_)))) {
            (denied @ Decision::Denied(_), _) | (_, Some(denied @ Decision::Denied(_))) => denied,
            (first, _) => first,
        }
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

fn decide(caller: &Caller, right: Right, on: Target<'_>) -> Decision {
    if caller.has_on_all(right) {
        return Decision::Allowed;
    }
    let lacks = |queue: &str| (!caller.has(right, queue)).then(|| Missing::on(queue, right));
    let missing = match on {
        Target::Names(names) => names.iter().find_map(|name| lacks(name)),
        Target::Batches(batches) => batches.iter().find_map(|batch| lacks(&batch.queue)),
        Target::Topics(publications) => publications.iter().find_map(|it| lacks(&it.topic)),
        Target::Events(batches) => {
            batches.iter().find_map(|batch| lacks(&batch.items.first()?.options().topic?))
        }
        Target::Pattern(pattern) => {
            (!caller.has_on_whole(right, pattern)).then(|| Missing::on(pattern.as_str(), right))
        }
        Target::Cluster => Some(Missing::on("*", right)),
        Target::Label(label) => lacks(text_of(&Name::Label(label), &mut Digits::default())),
        Target::Id(_) | Target::Leases(_) | Target::Page { .. } => return Decision::LookUp,
    };
    missing.map_or(Decision::Allowed, Decision::Denied)
}
