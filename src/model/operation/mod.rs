//! The operations of the state machine and their bytes.
//!
//! An operation is a tag byte and its fields. If the tag has the bit [`NAMED`], the request's name follows: the number as a
//! varint, the client's length in one byte, the client, and as a varint the sequence at which the client was unknown.
//! An actor or a sender, and [`Terms`], can come before the tag. A replica that does not know a tag reports that instead of guessing.
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod actor;
mod compare;
mod configure;
mod internal;
mod name;
pub(crate) mod options;
mod sender;
mod share;
mod terms;
pub mod work;

use bytes::Bytes;

use std::sync::Arc;
use std::time::Duration;

pub(crate) use self::actor::Actor;
pub use self::compare::{Ballot, Compare, CompareStep, Scope};
pub use self::configure::{Configure, Objection};
pub use self::internal::{InternalOp, RatedGroup, SlotBatch};
pub use self::name::{Name, QueueId};
pub(crate) use self::name::{integer, is_internal};
pub(crate) use self::sender::Sender;
pub(crate) use self::share::{RELEASES, RESULTS, is_prefix, most_for_all, with_reserve};
pub use self::share::{Resource, prefix_of};
pub use self::terms::{Condition, Terms, Timing};
use self::work::{JobOp, JobReply};
use crate::model::codec::{Malformed, Reader, Writer, varint_len, zigzag_len};
use crate::model::types::Level;

/// A caller's name for a request, so that a retry can be told from a new request and is executed only once. The rules for
/// callers are in `queue/requests`.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct RequestName {
    /// The caller: 1 to [`Self::MAX_CLIENT_BYTES`] bytes.
    pub client: Box<str>,
    /// The caller's request number, from 1.
    pub number: u64,
}

impl RequestName {
    /// The longest client name, in bytes.
    pub const MAX_CLIENT_BYTES: usize = 64;

    /// Whether client and number are in their ranges.
    pub fn is_valid(&self) -> bool {
        (1..=Self::MAX_CLIENT_BYTES).contains(&self.client.len()) && self.number >= 1
    }
}

/// One of the seven calls of `FTQueue`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum IntegerOp {
    /// The label's queue, made if there is none.
    Create {
        /// The label: any integer.
        label: i64,
    },
    /// Destroy a queue and what is in it.
    Destroy {
        /// The queue.
        queue: QueueId,
    },
    /// The label's queue, if any.
    Id {
        /// The label: any integer.
        label: i64,
    },
    /// Append an item at the tail.
    Push {
        /// The queue.
        queue: QueueId,
        /// The item: any integer.
        item: i64,
    },
    /// Remove the item at the head.
    Pop {
        /// The queue.
        queue: QueueId,
    },
    /// Read the item at the head.
    Top {
        /// The queue.
        queue: QueueId,
    },
    /// Count the items.
    Size {
        /// The queue.
        queue: QueueId,
    },
}

/// What an operation asks for. Cheap to clone.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub enum Command {
    /// A call of `FTQueue`.
    Integer(IntegerOp),
    /// A call of `Queues`.
    Job(Arc<JobOp>),
    /// An operation that replicas submit themselves. It takes no sequence and gets no answer.
    Internal(Arc<InternalOp>),
    /// Changes the list of replicas. The queues know nothing of it.
    Configure(Arc<Configure>),
    /// The configuration with this number is in force. Replicas send it by themselves.
    InForce(u64),
}

impl From<Configure> for Command {
    fn from(configure: Configure) -> Self {
        Self::Configure(Arc::new(configure))
    }
}

impl From<IntegerOp> for Command {
    fn from(action: IntegerOp) -> Self {
        Self::Integer(action)
    }
}

impl From<JobOp> for Command {
    fn from(work: JobOp) -> Self {
        Self::Job(Arc::new(work))
    }
}

impl From<InternalOp> for Command {
    fn from(internal: InternalOp) -> Self {
        Self::Internal(Arc::new(internal))
    }
}

/// A command and, where the caller gave one, its request name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Operation {
    /// What to do.
    pub command: Command,
    /// The request's name.
    pub request: Option<RequestName>,
    /// None if it would be the default. It is boxed, because a message can hold thousands of operations.
    rare: Option<Box<Rare>>,
}

/// What only some operations have.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
struct Rare {
    actor: Option<Box<Actor>>,
    sender: Option<Sender>,
    unknown_at: u64,
    terms: Terms,
}

impl Rare {
    fn boxed(self) -> Option<Box<Self>> {
        (self != Self::default()).then(|| Box::new(self))
    }
}

/// The reply to a call that succeeded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Reply {
    /// A call of `FTQueue`.
    Integer(Answer),
    /// A call of `Queues`.
    Job(JobReply),
    /// [`Configure`]: the number of the configuration that has its list, or why there is none.
    Configured(Result<u64, Objection>),
}

/// The reply to a call of `FTQueue` that succeeded.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Answer {
    /// Create: the label's queue.
    Queue(QueueId),
    /// Destroy.
    Destroyed,
    /// Id: the label's queue, if any.
    Label(Option<QueueId>),
    /// Push.
    Pushed,
    /// Pop and top: the item, none if the queue was empty.
    Item(Option<i64>),
    /// Size.
    Size(u64),
}

/// Why the state machine rejected an operation. The operation still has its position in the order, but changed nothing.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rejection {
    /// No queue has this id.
    QueueNotFound {
        /// The id.
        queue: QueueId,
    },
    /// The limit of queues is reached.
    QueuesFull {
        /// The limit.
        limit: u64,
    },
    /// The limit of items, in all queues together, is reached.
    ItemsFull {
        /// The limit.
        limit: u64,
    },
    /// No queue has the name.
    NameNotFound,
    /// A queue has the name, but the call requires a new one.
    NameTaken,
    /// A queue's annotations, failure handlers or max attempts of tasks would exceed their limits.
    AnnotationsFull,
    /// The queues would exceed their memory limit.
    BytesFull {
        /// The limit, in bytes.
        limit: u64,
    },
    /// The queue's first item is not an integer, so the seven calls cannot return it.
    NotInteger {
        /// The queue.
        queue: QueueId,
    },
    /// A queue would have more than its settings allow.
    QueueAtLimit {
        /// The first batch for that queue, from 0. Publications count after the batches.
        batch: u8,
        /// Whether that is `max_bytes` and not `max_items`.
        of_bytes: bool,
        /// The setting's value.
        limit: u64,
    },
    /// A prefix would hold more than its quota.
    OverQuota {
        /// The first batch for that prefix, as in [`Self::QueueAtLimit`]. 0 if the call has none.
        batch: u8,
        /// Of what.
        resource: Resource,
        /// The quota.
        limit: u64,
    },
    /// The limit of prefixes and callers with quotas is reached.
    QuotasFull,
    /// A lease of a commit no longer counts.
    LeaseLost {
        /// The index of the first such lease in the commit, from 0.
        place: u8,
    },
    /// A job cannot be acked, because one of its children is live.
    ChildrenLive {
        /// The index of its lease in the commit, from 0. For a pop it is 0.
        place: u8,
    },
    /// A commit has siblings, but its job is no child, or the parent does not allow them.
    SiblingsNotAllowed,
    /// Flows hold too much of the memory, and it is not this parent's turn to start children.
    FlowsFull {
        /// The first batch that must wait, from 0.
        batch: u8,
    },
    /// Several jobs that are not dead have the key of a signal.
    KeyAmbiguous,
    /// The job for a signal is dead.
    JobDead,
    /// A job has as many unread signals as it can keep.
    SignalsFull,
    /// A job's archive would exceed its limits.
    ArchiveFull,
    /// The version of a save is not the next one.
    WrongVersion {
        /// That of the job; 0 if it has never saved.
        saved: u64,
    },
    /// The queue has no such item.
    ItemNotFound,
    /// The limit of schedules is reached.
    SchedulesFull,
    /// The limit of subscriptions is reached.
    SubscriptionsFull,
    /// The queues that can hold up a publisher would get more than [`work::limits::MAX_COPIES`] items.
    TooManyCopies,
    /// The request name was already used for another action.
    RequestReused,
    /// It is no longer known whether a request with this name was executed. It is not executed now.
    RequestForgotten {
        /// The client's numbers up to this one are forgotten. None if the client is unknown: it never began, or was
        /// forgotten as a whole.
        through: Option<u64>,
    },
}

/// The result of a call that was executed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Executed {
    /// Its position in the order of all operations, from 1. For a duplicate, that of the first execution.
    pub sequence: u64,
    /// Whether the answer is that of an earlier execution under the same request name: nothing was executed now.
    pub duplicate: bool,
    /// The reply, or why it was rejected.
    pub result: Result<Reply, Rejection>,
}

impl Executed {
    /// The answer to [`Configure`], which takes no sequence of its own.
    pub(crate) fn configured(sequence: u64, outcome: Result<u64, Objection>) -> Self {
        Self { sequence, duplicate: false, result: Ok(Reply::Configured(outcome)) }
    }

    /// Whether it reports the time left on leases or delays.
    pub(crate) fn tells_times(&self) -> bool {
        matches!(&self.result, Ok(Reply::Job(JobReply::Received(items) | JobReply::Exchanged(_, items) | JobReply::Items(items, _))) if !items.is_empty())
    }

    /// The items that it hands out or lists.
    pub fn items_mut(&mut self) -> &mut [work::Item] {
        match &mut self.result {
            Ok(Reply::Job(
                JobReply::Received(items)
                | JobReply::Exchanged(_, items)
                | JobReply::Items(items, _),
            )) => items,
            _ => &mut [],
        }
    }

    /// All its contents that can be stubs: those of items with their checkpoints, or results.
    pub fn contents_mut(&mut self) -> impl Iterator<Item = &mut work::Content> {
        let (items, results): (&mut [work::Item], &mut [_]) = match self {
            Self { result: Ok(Reply::Job(JobReply::Results(page))), .. } => {
                (&mut [], &mut page.results)
            }
            other => (other.items_mut(), &mut []),
        };
        let results = results.iter_mut().map(|(_, result)| result);
        items.iter_mut().flat_map(work::Item::contents_mut).chain(results)
    }

    /// Shortens the reported leases and delays by the time since the operation was sent: at most that much of them has
    /// passed.
    pub(crate) fn shorten_times(&mut self, by: Duration) {
        for item in self.items_mut() {
            item.time_left = item.time_left.saturating_sub(by);
        }
    }

    /// The leases of the items that it hands out.
    pub(crate) fn leases(&self) -> Vec<u64> {
        match &self.result {
            Ok(Reply::Job(done)) => done.handed_out().iter().map(|item| item.lease).collect(),
            _ => Vec::new(),
        }
    }
}

const CREATE: u8 = 1;
const DESTROY: u8 = 2;
const ID: u8 = 3;
const PUSH: u8 = 4;
const POP: u8 = 5;
const TOP: u8 = 6;
const SIZE: u8 = 7;
const IN_FORCE: u8 = 49;
/// The bit of a tag that says that a request name follows.
const NAMED: u8 = 0x80;

impl Operation {
    /// An operation as a caller asks for it.
    pub fn new(command: impl Into<Command>, request: Option<RequestName>) -> Self {
        Self { command: command.into(), request, rare: None }
    }

    /// What it requires besides its own work.
    pub fn terms(&self) -> Terms {
        self.rare.as_ref().map(|it| it.terms).unwrap_or_default()
    }

    /// The same with these terms.
    #[must_use]
    pub fn with_terms(mut self, terms: Terms) -> Self {
        self.change_rare(|rare| rare.terms = terms);
        self
    }

    /// A timing must suit the command.
    pub(crate) fn set_timing(&mut self, timing: Option<Timing>) {
        self.change_rare(|rare| rare.terms.timing = timing);
    }

    /// Who asked for it.
    pub(crate) fn actor(&self) -> Option<&Actor> {
        self.rare.as_ref()?.actor.as_deref()
    }

    /// An actor must [suit](Actor::suits) the command.
    pub(crate) fn set_actor(&mut self, actor: Option<Actor>) {
        self.change_rare(|rare| rare.actor = actor.map(Box::new));
    }

    /// Who sent its jobs.
    pub(crate) fn sender(&self) -> Option<&Sender> {
        self.rare.as_ref()?.sender.as_ref()
    }

    /// A sender must [suit](Sender::suits) the command.
    pub(crate) fn set_sender(&mut self, sender: Option<Sender>) {
        self.change_rare(|rare| rare.sender = sender);
    }

    /// Whether it names its caller in a way that release 0.5.0 cannot read.
    pub(crate) fn has_caller_of_0_6(&self) -> bool {
        self.sender().is_some() || self.actor().is_some() && Actor::is_of_0_6(&self.command)
    }

    /// It keeps the box: a push with a sender passes here several times.
    fn change_rare(&mut self, change: impl FnOnce(&mut Rare)) {
        if let Some(rare) = self.rare.as_deref_mut() {
            change(rare);
            self.rare.take_if(|rare| **rare == Rare::default());
        } else {
            let mut rare = Rare::default();
            change(&mut rare);
            self.rare = rare.boxed();
        }
    }

    /// For a client's first request: the sequence through which the called replica had executed when it found the client
    /// unknown. 0 if it knew the client, and for all other requests. The replica sets it.
    pub fn unknown_at(&self) -> u64 {
        self.rare.as_ref().map_or(0, |it| it.unknown_at)
    }

    /// The same with this [`Self::unknown_at`].
    #[must_use]
    pub fn with_unknown_at(mut self, sequence: u64) -> Self {
        self.set_unknown_at(sequence);
        self
    }

    pub(crate) fn set_unknown_at(&mut self, sequence: u64) {
        self.change_rare(|rare| rare.unknown_at = sequence);
    }

    /// The level that a replica must know to execute it.
    pub fn level(&self) -> Level {
        let level = match &self.command {
            Command::Integer(_) => Level::V0_1,
            Command::Job(work) if !self.terms().is_empty() => work.level().max(Level::V0_4),
            Command::Job(work) => work.level(),
            Command::Internal(internal) => internal.level(),
            Command::Configure(_) | Command::InForce(_) => Level::V0_3,
        };
        if self.has_caller_of_0_6() || self.terms().has_those_of_0_6() {
            return level.max(Level::V0_6);
        }
        if self.actor().is_some() { level.max(Level::V0_5) } else { level }
    }

    /// Appends its bytes.
    ///
    /// # Panics
    /// When the request name is not valid: no replica could read it back.
    pub fn encode(&self, out: &mut Vec<u8>) {
        let mut writer = Writer::new(out);
        let tag = match &self.command {
            Command::Integer(action) => action.parts().0,
            Command::Job(work) => work.tag(),
            Command::Internal(internal) => internal.tag(),
            Command::Configure(_) => Configure::TAG,
            Command::InForce(_) => IN_FORCE,
        };
        if let Some(actor) = self.actor() {
            actor.encode(&mut writer);
        }
        if let Some(sender) = self.sender() {
            sender.encode(&mut writer);
        }
        self.terms().encode(&mut writer);
        writer.u8(if self.request.is_some() { tag | NAMED } else { tag });
        match &self.command {
            Command::Integer(action) => action.encode_integers(&mut writer),
            Command::Job(work) => work.encode(&mut writer),
            Command::Internal(internal) => internal.encode(&mut writer),
            Command::Configure(configure) => configure.encode(&mut writer),
            Command::InForce(number) => writer.varint(*number),
        }
        if let Some(request) = &self.request {
            assert!(request.is_valid(), "the request name is out of its range: {request:?}");
            writer.varint(request.number);
            writer.count(request.client.len());
            writer.bytes(request.client.as_bytes());
            writer.varint(self.unknown_at());
        }
    }

    /// Its encoded length, if that is known without encoding it: for the seven calls, and for a push or a commit within its
    /// limits.
    pub fn known_len(&self) -> Option<usize> {
        let fields = match &self.command {
            _ if self.actor().is_some() => return None,
            Command::Integer(action) => {
                let (_, first, second) = action.parts();
                zigzag_len(first) + second.map_or(0, zigzag_len)
            }
            Command::Job(work) => work.known_len()?,
            Command::Internal(_) | Command::Configure(_) | Command::InForce(_) => return None,
        };
        let name = self.request.as_ref().map_or(0, |request| {
            varint_len(request.number) + 1 + request.client.len() + varint_len(self.unknown_at())
        });
        let sender = self.sender().map_or(0, Sender::encoded_len);
        Some(sender + self.terms().encoded_len() + 1 + fields + name)
    }

    fn decode(reader: &mut Reader<'_>, message: Option<&Bytes>) -> Result<Self, Malformed> {
        let (actor, sender, tag) = match reader.u8()? {
            actor::TAG => (Some(Box::new(Actor::decode(reader)?)), None, reader.u8()?),
            sender::TAG => (None, Some(Sender::decode(reader)?), reader.u8()?),
            tag => (None, None, tag),
        };
        let (terms, tag) = Terms::decode(tag, reader)?;
        let command = match tag & !NAMED {
            Configure::TAG => Configure::decode(reader)?.into(),
            IN_FORCE => Command::InForce(reader.varint()?),
            work if work::is_work(work) => JobOp::decode(work, reader, message)?.into(),
            internal if InternalOp::has_tag(internal) => {
                InternalOp::decode(internal, reader, message)?.into()
            }
            action => IntegerOp::decode(action, reader)?.into(),
        };
        let is_named = tag & NAMED != 0;
        if !terms.is_empty() && !matches!(&command, Command::Job(it) if terms.suit(it, is_named)) {
            return Err(Malformed("an operation has terms that do not suit it"));
        }
        if actor.is_some() && !Actor::suits(&command) {
            return Err(Malformed("an operation has an actor, but manages no queue"));
        }
        if sender.is_some() && !Sender::suits(&command) {
            return Err(Malformed("an operation has a sender, but no job"));
        }
        let (request, unknown_at) = match is_named {
            true => (Some(RequestName::decode(reader)?), reader.varint()?),
            false => (None, 0),
        };
        Ok(Self { command, request, rare: Rare { actor, sender, unknown_at, terms }.boxed() })
    }
}

/// The operations of a message's payload: one or more, back to back, and nothing else.
///
/// The result takes a bounded number of bytes for each byte of `payload`: an operation has two at least.
pub fn decode_operations(payload: &[u8]) -> Result<Vec<Operation>, Malformed> {
    decode_with(payload, None)
}

/// As [`decode_operations`], but pieces and long contents share the payload's memory.
pub(crate) fn decode_message(payload: &Bytes) -> Result<Vec<Operation>, Malformed> {
    decode_with(payload, Some(payload))
}

fn decode_with(payload: &[u8], message: Option<&Bytes>) -> Result<Vec<Operation>, Malformed> {
    let mut reader = Reader::new(payload);
    let mut operations = Vec::new();
    while operations.is_empty() || !reader.is_empty() {
        operations.push(Operation::decode(&mut reader, message)?);
    }
    Ok(operations)
}

impl IntegerOp {
    /// Its tag and its one or two integers.
    fn parts(self) -> (u8, i64, Option<i64>) {
        match self {
            Self::Create { label } => (CREATE, label, None),
            Self::Destroy { queue } => (DESTROY, queue, None),
            Self::Id { label } => (ID, label, None),
            Self::Push { queue, item } => (PUSH, queue, Some(item)),
            Self::Pop { queue } => (POP, queue, None),
            Self::Top { queue } => (TOP, queue, None),
            Self::Size { queue } => (SIZE, queue, None),
        }
    }

    /// Appends its bytes.
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        writer.u8(self.parts().0);
        self.encode_integers(writer);
    }

    fn encode_integers(self, writer: &mut Writer<'_>) {
        let (_, first, second) = self.parts();
        writer.zigzag(first);
        if let Some(second) = second {
            writer.zigzag(second);
        }
    }

    /// Reads what follows this tag.
    pub(crate) fn decode(tag: u8, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(match tag {
            CREATE => Self::Create { label: reader.zigzag()? },
            DESTROY => Self::Destroy { queue: reader.zigzag()? },
            ID => Self::Id { label: reader.zigzag()? },
            PUSH => Self::Push { queue: reader.zigzag()?, item: reader.zigzag()? },
            POP => Self::Pop { queue: reader.zigzag()? },
            TOP => Self::Top { queue: reader.zigzag()? },
            SIZE => Self::Size { queue: reader.zigzag()? },
            _ => return Err(Malformed("an operation's tag is unknown")),
        })
    }
}

impl RequestName {
    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let number = reader.varint()?;
        let length = reader.count(Self::MAX_CLIENT_BYTES)?;
        let client = std::str::from_utf8(reader.take(length)?)
            .map_err(|_| Malformed("a client's name is not UTF-8"))?;
        let name = Self { client: client.into(), number };
        if name.is_valid() {
            Ok(name)
        } else {
            Err(Malformed("a request name is out of its range"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::{Random, hex, unhex};

    fn named(client: &str, number: u64) -> Option<RequestName> {
        Some(RequestName { client: client.into(), number })
    }

    fn encoded(operation: &Operation) -> Vec<u8> {
        let mut bytes = Vec::new();
        operation.encode(&mut bytes);
        bytes
    }

    fn random_operation(random: &mut Random) -> Operation {
        let integer = |random: &mut Random| {
            let value = random.of_any_length(64).cast_signed();
            if random.below(2) == 0 { value } else { !value }
        };
        let (queue, label, item) = (integer(random), integer(random), integer(random));
        let action = match random.below(7) {
            0 => IntegerOp::Create { label },
            1 => IntegerOp::Destroy { queue },
            2 => IntegerOp::Id { label },
            3 => IntegerOp::Push { queue, item },
            4 => IntegerOp::Pop { queue },
            5 => IntegerOp::Top { queue },
            _ => IntegerOp::Size { queue },
        };
        let letters = 1 + random.index(RequestName::MAX_CLIENT_BYTES);
        let request = match random.below(2) {
            0 => None,
            _ => named(&"c".repeat(letters), random.of_any_length(64).max(1)),
        };
        let unknown_at = request.as_ref().map_or(0, |_| random.of_any_length(64));
        Operation::new(action, request).with_unknown_at(unknown_at)
    }

    /// These bytes are in logs on disks and in messages between replicas of two versions.
    #[test]
    fn operations_have_these_bytes() {
        let plain = |action| Operation::new(action, None);
        let pop = IntegerOp::Pop { queue: 2 };
        let push = IntegerOp::Push { queue: 3, item: i64::MIN };
        for (operation, bytes) in [
            (plain(IntegerOp::Create { label: -7 }), "01 0d"),
            (plain(IntegerOp::Destroy { queue: 1 }), "02 02"),
            (plain(IntegerOp::Id { label: 1_000 }), "03 d00f"),
            (plain(push), "04 06 ffffffffffffffffff01"),
            (plain(IntegerOp::Pop { queue: 64 }), "05 8001"),
            (plain(IntegerOp::Top { queue: 0 }), "06 00"),
            (plain(IntegerOp::Size { queue: i64::MAX }), "07 feffffffffffffffff01"),
            (
                Operation::new(pop, named("bob", 300)).with_unknown_at(299),
                "85 04 ac02 03 626f62 ab02",
            ),
        ] {
            assert_eq!(hex(&encoded(&operation)), hex(&unhex(bytes)), "{operation:?}");
            assert_eq!(decode_operations(&unhex(bytes)), Ok(vec![operation]));
        }
    }

    #[test]
    fn payloads_give_back_their_operations() {
        let mut random = Random::new(1);
        for _ in 0..2_000 {
            let operations: Vec<_> =
                (0..=random.below(8)).map(|_| random_operation(&mut random)).collect();
            let mut payload = Vec::new();
            for operation in &operations {
                let before = payload.len();
                operation.encode(&mut payload);
                assert_eq!(payload.len() - before, operation.known_len().unwrap());
            }
            assert_eq!(decode_operations(&payload), Ok(operations));
        }
    }

    #[test]
    fn part_of_an_operation_is_malformed() {
        let mut random = Random::new(2);
        for _ in 0..500 {
            let payload = encoded(&random_operation(&mut random));
            for shorter in 0..payload.len() {
                assert!(decode_operations(&payload[..shorter]).is_err(), "{}", hex(&payload));
            }
        }
    }

    #[test]
    fn what_no_replica_writes_is_malformed() {
        let long = format!("85 04 01 41 {} 00", "63".repeat(RequestName::MAX_CLIENT_BYTES + 1));
        for payload in [
            "",
            "00 02",
            "08 02",
            "7f 02",
            "80 02 01 01 63 00",
            // Overlong: queue, number, length, unknown at.
            "05 8200",
            "85 04 8100 01 63 00",
            "85 04 01 8100 63 00",
            "85 04 01 01 63 8000",
            // Number 0, no client, client too long, client not UTF-8.
            "85 04 00 01 63 00",
            "85 04 01 00 00",
            &long,
            "85 04 01 01 ff 00",
            // A good operation and a bad one.
            "05 02 00",
        ] {
            assert!(decode_operations(&unhex(payload)).is_err(), "{payload}");
        }
    }

    #[test]
    fn junk_never_panics_and_has_one_meaning() {
        let mut random = Random::new(3);
        let mut accepted = 0;
        for _ in 0..50_000 {
            let payload = encoded(&random_operation(&mut random));
            let payload = random.mutated(&payload);
            if let Ok(operations) = decode_operations(&payload) {
                accepted += 1;
                let mut again = Vec::new();
                operations.iter().for_each(|operation| operation.encode(&mut again));
                assert_eq!(again, payload);
            }
        }
        assert!(accepted > 1_000, "the mutations are too wild to test anything: {accepted}");
    }

    #[test]
    #[should_panic(expected = "out of its range")]
    fn a_name_that_no_replica_can_read_is_not_written() {
        encoded(&Operation::new(IntegerOp::Pop { queue: 1 }, named("", 1)));
    }
}
