//! One answer that is kept for its request's name, in 40 bytes.

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::limits::Limits;
use crate::model::operation::work::{Content, JobOp, JobReply, NewIds, Report};
use crate::model::operation::{Answer, Command, IntegerOp, Rejection, Reply, Resource};
use crate::model::types::Level;

/// What a named request asked for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Asked {
    /// A call of `FTQueue`.
    Integer(IntegerOp),
    /// A push to a queue by name, or a commit: a hash of all but the time.
    Push(u64),
    /// An ack: a hash of the leases.
    Ack(u64),
}

/// A scope and a `max_age` do not count: an upgrade of the cluster or of the sender can come between two tries.
fn add_item(digest: &mut Digest, item: &Content, level: Level) {
    let without = item.without_scope_and_age();
    digest.add_long(without.as_ref().unwrap_or(item).without_time(), level);
}

impl Asked {
    /// What a command asks for; none for those that have no names.
    pub(in crate::core::jobs::queue) fn of(command: &Command, level: Level) -> Option<Self> {
        let mut digest = Digest::new();
        match command {
            Command::Integer(action) => return Some(Self::Integer(*action)),
            Command::Internal(_) | Command::Configure(_) | Command::InForce(_) => return None,
            Command::Job(work) => match &**work {
                JobOp::Push { queue, items } => {
                    digest.add_bytes(queue.as_bytes());
                    items.iter().for_each(|item| add_item(&mut digest, item, level));
                    return Some(Self::Push(digest.finish()));
                }
                JobOp::Commit { acks, pushes }
                | JobOp::Publish { acks, pushes, .. }
                | JobOp::Finish { acks, pushes, .. } => {
                    // No push begins with this: it would be the length of its queue's name.
                    digest.add(!(acks.len() as u64));
                    acks.iter().for_each(|lease| digest.add(*lease));
                    // A publication cannot pass for a plain push: its items have the topic as an option.
                    let published = work.publications().iter().map(|it| (&it.topic, &it.items));
                    for (name, items) in
                        pushes.iter().map(|it| (&it.queue, &it.items)).chain(published)
                    {
                        digest.add_bytes(name.as_bytes());
                        digest.add(items.len() as u64);
                        items.iter().for_each(|it| add_item(&mut digest, it, Level::V0_3));
                    }
                    if let JobOp::Finish { for_parents, .. } = &**work {
                        digest.add(!u64::from(for_parents.siblings));
                        for (place, result) in &for_parents.results {
                            digest.add((*place).into());
                            digest.add_long(result.bytes(), Level::V0_3);
                        }
                    }
                    return Some(Self::Push(digest.finish()));
                }
                JobOp::Ack { leases } => leases.iter().for_each(|lease| digest.add(*lease)),
                JobOp::ById { queue, ids, report: Report::Ack } => {
                    digest.add_bytes(queue.as_bytes());
                    ids.iter().for_each(|id| digest.add(!id));
                }
                _ => return None,
            },
        }
        Some(Self::Ack(digest.finish()))
    }
}

/// What a named request was answered.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum CachedReply {
    /// A call of `FTQueue`.
    Answer(Answer),
    /// A push: the first item's id.
    Pushed(u64),
    /// A push with skipped items, or a commit of several batches.
    Stored(NewIds),
    /// An ack: which leases were lost, by bit.
    Lost(u128),
}

impl CachedReply {
    /// What is kept of a reply.
    ///
    /// # Panics
    /// When it answers a call that has no name.
    pub(in crate::core::jobs::queue) fn of(reply: &Reply) -> Self {
        match reply {
            Reply::Integer(answer) => Self::Answer(*answer),
            Reply::Configured(_) => unreachable!("the queues never answer that"),
            Reply::Job(JobReply::Pushed { first }) => Self::Pushed(*first),
            Reply::Job(JobReply::Stored(ids)) => Self::Stored(**ids),
            Reply::Job(JobReply::Lost(lost)) => Self::Lost(*lost),
            Reply::Job(other) => panic!("no named call is answered {other:?}"),
        }
    }

    /// The reply, again.
    pub(in crate::core::jobs::queue) fn into_reply(self) -> Reply {
        match self {
            Self::Answer(answer) => Reply::Integer(answer),
            Self::Pushed(first) => Reply::Job(JobReply::Pushed { first }),
            Self::Stored(ids) => Reply::Job(JobReply::Stored(Box::new(ids))),
            Self::Lost(lost) => Reply::Job(JobReply::Lost(lost)),
        }
    }
}

/// A named request that was executed, and what it was answered.
///
/// An action has two integers at most, and where it has two its answer has none: so two hold both.
#[derive(Clone, Copy, Debug)]
pub(super) struct Kept {
    /// The request's number.
    pub(super) number: u64,
    /// Its place in the order of all operations.
    pub(super) sequence: u64,
    /// The label, queue or hash that was asked for.
    first: i64,
    /// The item that was pushed, or what the answer holds: of lost leases the first 64 bits.
    second: i64,
    /// The other bits of lost leases, or the limit that a queue was at.
    more: [u8; 6],
    kind: Kind,
    outcome: Outcome,
}

/// Which call it was.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Kind {
    Create,
    Destroy,
    Id,
    Push,
    Pop,
    Top,
    Size,
    PushItems,
    Ack,
}

/// Which answer or rejection it came to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Outcome {
    Queue,
    Destroyed,
    Label,
    NoLabel,
    Pushed,
    Item,
    Empty,
    Size,
    QueueNotFound,
    QueuesFull,
    ItemsFull,
    NotInteger,
    PushedFrom,
    Lost,
    BytesFull,
    /// The ids do not fit: the table keeps them, and `second` has their hash.
    Stored,
    AtMaxItems,
    AtMaxBytes,
    LeaseLost,
    TooManyCopies,
    NameNotFound,
    ChildrenLive,
    SiblingsNotAllowed,
    OverMemory,
    OverDisk,
    OverQueues,
}

impl Kept {
    /// An answer to keep; none where it is not one that the call can have.
    pub(super) fn new(
        number: u64,
        sequence: u64,
        asked: Asked,
        result: Result<CachedReply, Rejection>,
    ) -> Option<Self> {
        let (kind, first, item) = parts(asked);
        let mut more = [0; 6];
        let (outcome, value) = match (kind, result) {
            (Kind::PushItems, Ok(CachedReply::Pushed(id))) => {
                (Outcome::PushedFrom, id.cast_signed())
            }
            (Kind::Ack, Ok(CachedReply::Lost(lost))) => {
                let [low @ .., a, b, c, d, e, f, 0, 0] = lost.to_le_bytes() else {
                    return None;
                };
                more = [a, b, c, d, e, f];
                (Outcome::Lost, i64::from_le_bytes(low))
            }
            (Kind::PushItems, Ok(CachedReply::Stored(ids))) => (Outcome::Stored, hash_of(&ids)),
            (Kind::PushItems, Err(Rejection::LeaseLost { place })) => {
                (Outcome::LeaseLost, place.into())
            }
            (
                Kind::PushItems | Kind::Push,
                Err(Rejection::QueueAtLimit { batch, of_bytes, limit }),
            ) => {
                let [low @ .., 0, 0] = limit.to_le_bytes() else { return None };
                more = low;
                (if of_bytes { Outcome::AtMaxBytes } else { Outcome::AtMaxItems }, batch.into())
            }
            (
                Kind::PushItems | Kind::Push | Kind::Create,
                Err(Rejection::OverQuota { batch, resource, limit }),
            ) => {
                let [low @ .., 0, 0] = limit.to_le_bytes() else { return None };
                more = low;
                let outcome = match resource {
                    Resource::Memory => Outcome::OverMemory,
                    Resource::Disk => Outcome::OverDisk,
                    Resource::Queues => Outcome::OverQueues,
                    _ => return None,
                };
                (outcome, batch.into())
            }
            (Kind::PushItems, Err(Rejection::QueuesFull { .. })) => (Outcome::QueuesFull, 0),
            (Kind::PushItems, Err(Rejection::ItemsFull { .. })) => (Outcome::ItemsFull, 0),
            (Kind::PushItems, Err(Rejection::BytesFull { .. })) => (Outcome::BytesFull, 0),
            (Kind::PushItems, Err(Rejection::TooManyCopies)) => (Outcome::TooManyCopies, 0),
            (Kind::PushItems, Err(Rejection::ChildrenLive { place }))
            | (Kind::Pop, Err(Rejection::ChildrenLive { place: place @ 0 })) => {
                (Outcome::ChildrenLive, place.into())
            }
            (Kind::PushItems, Err(Rejection::SiblingsNotAllowed)) => {
                (Outcome::SiblingsNotAllowed, 0)
            }
            (Kind::PushItems | Kind::Ack, Err(Rejection::NameNotFound)) => {
                (Outcome::NameNotFound, 0)
            }
            (_, Ok(CachedReply::Answer(answer))) => answered(kind, answer)?,
            (_, Err(rejection)) => (rejected(kind, first, rejection)?, 0),
            _ => return None,
        };
        let second = item.unwrap_or(value);
        Some(Self { number, sequence, first, second, more, kind, outcome })
    }

    /// What was asked.
    pub(super) fn asked(&self) -> Asked {
        let first = self.first;
        Asked::Integer(match self.kind {
            Kind::Create => IntegerOp::Create { label: first },
            Kind::Destroy => IntegerOp::Destroy { queue: first },
            Kind::Id => IntegerOp::Id { label: first },
            Kind::Push => IntegerOp::Push { queue: first, item: self.second },
            Kind::Pop => IntegerOp::Pop { queue: first },
            Kind::Top => IntegerOp::Top { queue: first },
            Kind::Size => IntegerOp::Size { queue: first },
            Kind::PushItems => return Asked::Push(first.cast_unsigned()),
            Kind::Ack => return Asked::Ack(first.cast_unsigned()),
        })
    }

    /// What it was answered. The limits are the state machine's, so they are those of then. `ids` are those that the table
    /// keeps beside it.
    pub(super) fn result(
        &self,
        limits: Limits,
        ids: Option<&NewIds>,
    ) -> Result<CachedReply, Rejection> {
        let (value, [a, b, c, d, e, f]) = (self.second, self.more);
        let more = u64::from_le_bytes([a, b, c, d, e, f, 0, 0]);
        let place = u8::try_from(value).ok().filter(|_| self.kind == Kind::PushItems).unwrap_or(0);
        let over = |resource| Err(Rejection::OverQuota { batch: place, resource, limit: more });
        Ok(CachedReply::Answer(match self.outcome {
            Outcome::OverMemory => return over(Resource::Memory),
            Outcome::OverDisk => return over(Resource::Disk),
            Outcome::OverQueues => return over(Resource::Queues),
            Outcome::Queue => Answer::Queue(value),
            Outcome::Destroyed => Answer::Destroyed,
            Outcome::Label => Answer::Label(Some(value)),
            Outcome::NoLabel => Answer::Label(None),
            Outcome::Pushed => Answer::Pushed,
            Outcome::Item => Answer::Item(Some(value)),
            Outcome::Empty => Answer::Item(None),
            Outcome::Size => Answer::Size(value.cast_unsigned()),
            Outcome::QueueNotFound => {
                return Err(Rejection::QueueNotFound { queue: self.first });
            }
            Outcome::NotInteger => return Err(Rejection::NotInteger { queue: self.first }),
            Outcome::QueuesFull => return Err(Rejection::QueuesFull { limit: limits.queues }),
            Outcome::ItemsFull => return Err(Rejection::ItemsFull { limit: limits.items }),
            Outcome::BytesFull => return Err(Rejection::BytesFull { limit: limits.bytes }),
            Outcome::PushedFrom => return Ok(CachedReply::Pushed(value.cast_unsigned())),
            Outcome::Lost => {
                return Ok(CachedReply::Lost(
                    u128::from(more) << 64 | u128::from(value.cast_unsigned()),
                ));
            }
            Outcome::Stored => return Ok(CachedReply::Stored(ids.copied().unwrap_or_default())),
            Outcome::LeaseLost => return Err(Rejection::LeaseLost { place }),
            Outcome::ChildrenLive => return Err(Rejection::ChildrenLive { place }),
            Outcome::SiblingsNotAllowed => return Err(Rejection::SiblingsNotAllowed),
            Outcome::TooManyCopies => return Err(Rejection::TooManyCopies),
            Outcome::NameNotFound => return Err(Rejection::NameNotFound),
            Outcome::AtMaxItems | Outcome::AtMaxBytes => {
                let of_bytes = self.outcome == Outcome::AtMaxBytes;
                return Err(Rejection::QueueAtLimit { batch: place, of_bytes, limit: more });
            }
        }))
    }

    /// Adds all of it.
    pub(super) fn add_to(&self, digest: &mut Digest) {
        digest.add(self.number);
        digest.add(self.sequence);
        digest.add(self.first.cast_unsigned());
        digest.add(self.second.cast_unsigned());
        digest.add((self.kind as u64) << 8 | self.outcome as u64);
        if self.more != [0; 6] {
            digest.add_bytes(&self.more);
        }
    }
}

fn hash_of(ids: &NewIds) -> i64 {
    let mut digest = Digest::new();
    ids.firsts.into_iter().for_each(|first| digest.add(first));
    digest.add_bytes(&ids.skipped.to_le_bytes());
    digest.finish().cast_signed()
}

/// What an answer to one of the seven calls comes to; none where it is another call's.
fn answered(kind: Kind, answer: Answer) -> Option<(Outcome, i64)> {
    Some(match (kind, answer) {
        (Kind::Create, Answer::Queue(queue)) => (Outcome::Queue, queue),
        (Kind::Destroy, Answer::Destroyed) => (Outcome::Destroyed, 0),
        (Kind::Id, Answer::Label(Some(queue))) => (Outcome::Label, queue),
        (Kind::Id, Answer::Label(None)) => (Outcome::NoLabel, 0),
        (Kind::Push, Answer::Pushed) => (Outcome::Pushed, 0),
        (Kind::Pop | Kind::Top, Answer::Item(Some(item))) => (Outcome::Item, item),
        (Kind::Pop | Kind::Top, Answer::Item(None)) => (Outcome::Empty, 0),
        (Kind::Size, Answer::Size(size)) => (Outcome::Size, size.cast_signed()),
        _ => return None,
    })
}

/// The same of a rejection.
fn rejected(kind: Kind, first: i64, rejection: Rejection) -> Option<Outcome> {
    match (kind, rejection) {
        (Kind::Create, Rejection::QueuesFull { .. }) => Some(Outcome::QueuesFull),
        (Kind::Push, Rejection::ItemsFull { .. }) => Some(Outcome::ItemsFull),
        (Kind::Push, Rejection::BytesFull { .. }) => Some(Outcome::BytesFull),
        (Kind::Pop | Kind::Top, Rejection::NotInteger { queue }) if queue == first => {
            Some(Outcome::NotInteger)
        }
        (
            Kind::Destroy | Kind::Push | Kind::Pop | Kind::Top | Kind::Size,
            Rejection::QueueNotFound { queue },
        ) if queue == first => Some(Outcome::QueueNotFound),
        _ => None,
    }
}

/// A call's kind and its one or two integers.
fn parts(asked: Asked) -> (Kind, i64, Option<i64>) {
    match asked {
        Asked::Integer(IntegerOp::Create { label }) => (Kind::Create, label, None),
        Asked::Integer(IntegerOp::Destroy { queue }) => (Kind::Destroy, queue, None),
        Asked::Integer(IntegerOp::Id { label }) => (Kind::Id, label, None),
        Asked::Integer(IntegerOp::Push { queue, item }) => (Kind::Push, queue, Some(item)),
        Asked::Integer(IntegerOp::Pop { queue }) => (Kind::Pop, queue, None),
        Asked::Integer(IntegerOp::Top { queue }) => (Kind::Top, queue, None),
        Asked::Integer(IntegerOp::Size { queue }) => (Kind::Size, queue, None),
        Asked::Push(hash) => (Kind::PushItems, hash.cast_signed(), None),
        Asked::Ack(hash) => (Kind::Ack, hash.cast_signed(), None),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_is_given_back_as_it_was() {
        let limits = Limits { queues: 3, items: 5, bytes: 9, ..Limits::DEFAULT };
        let (queue, label, item) = (7, -8, i64::MIN);
        let not_found = Err(Rejection::QueueNotFound { queue });
        let asked = [
            Asked::Integer(IntegerOp::Create { label }),
            Asked::Integer(IntegerOp::Destroy { queue }),
            Asked::Integer(IntegerOp::Id { label }),
            Asked::Integer(IntegerOp::Push { queue, item }),
            Asked::Integer(IntegerOp::Pop { queue }),
            Asked::Integer(IntegerOp::Top { queue }),
            Asked::Integer(IntegerOp::Size { queue }),
            Asked::Push(u64::MAX),
            Asked::Ack(7),
        ];
        let results = [
            Ok(CachedReply::Answer(Answer::Queue(i64::MAX))),
            Ok(CachedReply::Answer(Answer::Destroyed)),
            Ok(CachedReply::Answer(Answer::Label(Some(7)))),
            Ok(CachedReply::Answer(Answer::Label(None))),
            Ok(CachedReply::Answer(Answer::Pushed)),
            Ok(CachedReply::Answer(Answer::Item(Some(-1)))),
            Ok(CachedReply::Answer(Answer::Item(None))),
            Ok(CachedReply::Answer(Answer::Size(u64::MAX))),
            Ok(CachedReply::Pushed(1 << 50)),
            Ok(CachedReply::Lost((1 << 100) - 2)),
            not_found,
            Err(Rejection::QueueAtLimit { batch: 0, of_bytes: true, limit: (1 << 48) - 1 }),
            Err(Rejection::OverQuota { batch: 0, resource: Resource::Disk, limit: 1 << 47 }),
            Err(Rejection::LeaseLost { place: 99 }),
            Err(Rejection::ChildrenLive { place: 0 }),
            Err(Rejection::ChildrenLive { place: 99 }),
            Err(Rejection::SiblingsNotAllowed),
            Err(Rejection::TooManyCopies),
            Err(Rejection::NameNotFound),
            Err(Rejection::NotInteger { queue }),
            Err(Rejection::QueuesFull { limit: 3 }),
            Err(Rejection::ItemsFull { limit: 5 }),
            Err(Rejection::BytesFull { limit: 9 }),
            Err(Rejection::RequestReused),
            Err(Rejection::RequestForgotten { through: None }),
        ];
        let mut fitting = 0;
        for this in asked {
            for result in results {
                let Some(kept) = Kept::new(2, 9, this, result) else {
                    continue;
                };
                fitting += 1;
                assert_eq!((kept.number, kept.sequence), (2, 9));
                assert_eq!((kept.asked(), kept.result(limits, None)), (this, result));
            }
        }
        // Each call's answers: 1 + 1 + 2 + 1 + 2 + 2 + 1 + 1 + 1; its rejections: 2 + 1 + 0 + 5 + 3 + 2 + 1 + 11 + 1.
        assert_eq!(fitting, 12 + 26);
        let other = Err(Rejection::QueueNotFound { queue: 8 });
        assert!(Kept::new(1, 1, Asked::Integer(IntegerOp::Pop { queue }), other).is_none());
    }

    #[test]
    fn an_answer_takes_no_more_than_it_is_said_to() {
        assert_eq!(size_of::<Kept>(), 40);
    }
}
