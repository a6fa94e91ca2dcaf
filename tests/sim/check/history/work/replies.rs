//! The calls as the state machine has them.

use ftqueue::testing::work::{
    self, Content, JobOp, JobReply, Released, SettingChanges, Settings, TextChanges, Which,
};
use ftqueue::testing::{Rejection, Reply};

use super::{Asked, Back, Body, Item, ListedQueue, Told};

const SECOND: u64 = 1_000_000_000;

fn nanoseconds(seconds: u32) -> u64 {
    u64::from(seconds) * SECOND
}

impl Asked {
    /// What an operation asks. `waits`: whether a receive may wait.
    pub(crate) fn of(work: &JobOp, waits: bool) -> Self {
        let other = |queues: Vec<&str>| Self::Other {
            queues: queues.into_iter().map(Into::into).collect(),
            acks: work.leases().to_vec(),
        };
        match work {
            JobOp::Commit { .. }
            | JobOp::Publish { .. }
            | JobOp::Finish { .. }
            | JobOp::Save(_) => other(work.batches().map(|(queue, _)| queue).collect()),
            JobOp::ListResults { .. } => Self::Other { queues: Vec::new(), acks: Vec::new() },
            JobOp::GetItem { .. }
            | JobOp::GetKey { .. }
            | JobOp::GetQueue { .. }
            | JobOp::ListSchedules { .. }
            | JobOp::ListSubscriptions { .. }
            | JobOp::AddTracebacks { .. }
            | JobOp::SetQuota { .. } => other(Vec::new()),
            JobOp::SetSchedule { queue, .. }
            | JobOp::DeleteSchedule { queue, .. }
            | JobOp::Subscribe { queue, .. }
            | JobOp::Unsubscribe { queue, .. }
            | JobOp::Change { queue, .. }
            | JobOp::Signal { queue, .. }
            | JobOp::FreeKey { queue, .. }
            | JobOp::FreeOldestKeys { queue }
            | JobOp::ById { queue, .. }
            | JobOp::Remove { queue, which: Which::Key(_) } => other(vec![queue]),
            JobOp::Move { queue, to, .. } => {
                other([&**queue].into_iter().chain(to.as_deref()).collect())
            }
            JobOp::Set { queue, texts: TextChanges { dead_queue: Some(to), .. }, .. }
                if !to.is_empty() =>
            {
                other(vec![queue, to])
            }
            JobOp::Push { queue, items } if !items.iter().all(Content::is_plain) => {
                other(vec![queue])
            }
            JobOp::Set { queue, changes, .. } if sets_limits(changes) => other(vec![queue]),
            JobOp::Push { queue, items } => Self::Push {
                queue: (&**queue).into(),
                items: items.iter().map(|item| Body::of(item.body())).collect(),
            },
            JobOp::Receive { queues, most, .. } => Self::Receive {
                queues: queues.iter().map(|queue| (&**queue).into()).collect(),
                most: *most as usize,
                waits,
                acks: work.leases().to_vec(),
            },
            JobOp::Ack { leases } => Self::Ack { leases: leases.clone() },
            JobOp::Renew { leases, lease } => {
                Self::Renew { leases: leases.clone(), lasts: lease.map(nanoseconds) }
            }
            JobOp::Release { leases, as_what, .. } => {
                let back = match as_what {
                    Released::Failed(delay) => Back::Failed(nanoseconds(delay.unwrap_or(0))),
                    Released::Untried(delay)
                    | Released::NotBegun(delay)
                    | Released::Snoozed(delay) => Back::Untried(nanoseconds(*delay)),
                    Released::Dead => Back::Dead,
                };
                Self::Release { leases: leases.clone(), back }
            }
            JobOp::Set { queue, changes, .. } => {
                Self::Set { queue: (&**queue).into(), pauses: changes.paused.is_some() }
            }
            JobOp::Delete { queue } => Self::Delete { queue: (&**queue).into() },
            JobOp::ListQueues { .. } => Self::ListQueues,
            JobOp::ListItems { queue, state, after, .. } => Self::ListItems {
                queue: (&**queue).into(),
                all: state.is_none(),
                first: *after == 0,
            },
            JobOp::Remove { queue, which } => {
                let ids = match which {
                    Which::Ids(ids) => ids.clone(),
                    Which::State(_) | Which::Key(_) => Vec::new(),
                };
                Self::Remove { queue: (&**queue).into(), ids }
            }
            JobOp::Retry { queue, ids } => {
                Self::Retry { queue: (&**queue).into(), ids: ids.clone() }
            }
        }
    }
}

impl Told {
    /// What an operation is answered.
    pub(crate) fn of(work: &JobOp, result: &Result<Reply, Rejection>) -> Self {
        let done = match result {
            Ok(Reply::Job(done)) => done,
            Err(Rejection::NameNotFound) => return Self::NoQueue,
            Ok(Reply::Integer(_) | Reply::Configured(_)) | Err(_) => return Self::Refused,
        };
        let lost = |bits: &u128| {
            let lost = work.leases().iter().enumerate().filter(|(index, _)| bits >> index & 1 == 1);
            lost.map(|(_, lease)| *lease).collect()
        };
        match (work, done) {
            _ if matches!(Asked::of(work, false), Asked::Other { .. }) => Self::Done,
            (JobOp::Push { items, .. }, JobReply::Pushed { first }) => {
                Self::Pushed((*first..).take(items.len()).collect())
            }
            (_, JobReply::Lost(bits)) => Self::Lost(lost(bits)),
            (_, JobReply::Received(items)) => Self::Handed(items.iter().map(item).collect()),
            (_, JobReply::Exchanged(bits, items)) => {
                Self::Exchanged(lost(bits), items.iter().map(item).collect())
            }
            (_, JobReply::Settings(of)) => Self::Queues(vec![queue(of)]),
            (_, JobReply::Deleted) => Self::Deleted,
            (_, JobReply::Queues(queues, _)) => Self::Queues(queues.iter().map(queue).collect()),
            (_, JobReply::Items(items, next)) => {
                Self::Page(items.iter().map(item).collect(), next.is_none())
            }
            (_, JobReply::Changed(count) | JobReply::ChangedExcept(count, _)) => {
                Self::Changed((*count).into())
            }
            (
                _,
                JobReply::Pushed { .. }
                | JobReply::Stored(_)
                | JobReply::Schedules(..)
                | JobReply::Subscriptions(..)
                | JobReply::Key(_)
                | JobReply::Saved(..)
                | JobReply::Signalled(..)
                | JobReply::Quota(_)
                | JobReply::Results(_),
            ) => Self::Refused,
        }
    }
}

fn item(item: &work::Item) -> Item {
    Item {
        queue: item.queue.clone(),
        id: item.id,
        lease: item.lease,
        attempts: item.attempts.into(),
        lasts: u64::try_from(item.time_left.as_nanos()).unwrap_or(u64::MAX),
        body: Body::of(item.content.body()),
        has_options: !item.content.is_plain()
            || item.flow.is_some()
            || item.past.as_ref().is_some_and(|it| it.source.is_some() || it.move_time > 0),
    }
}

fn queue(queue: &work::QueueSummary) -> ListedQueue {
    ListedQueue {
        name: queue.name.clone(),
        id: Some(queue.id),
        paused: queue.settings.paused,
        counts: queue.counts,
        has_limits: has_limits(&queue.settings)
            || queue.texts.as_ref().is_some_and(|it| it.dead_queue.is_some()),
    }
}

fn has_limits(settings: &Settings) -> bool {
    settings.max_leased > 0
        || settings.max_per_period > 0
        || settings.keep_dead > 0
        || settings.max_age > 0
        || settings.max_idle > 0
}

fn sets_limits(changes: &SettingChanges) -> bool {
    let SettingChanges { max_leased, max_per_period, keep_dead, max_age, max_idle, .. } = *changes;
    [max_leased, max_per_period, keep_dead, max_age, max_idle]
        .into_iter()
        .flatten()
        .any(|it| it > 0)
}
