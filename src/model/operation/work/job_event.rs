//! What happens to items, as the state machine notes it and the journal keeps it.
//!
//! ```text
//! time     255 | milliseconds since 1970 | is late                            holds for all that follows
//! subject  254 | position | sequence | queue's id | check of its name 4       likewise, but the position counts up
//! sender   253 | length | caller                                              holds until the next subject; empty for none
//! event    kind | state | id | lease | attempt | waits since | group | key | worker | error | preview
//! ```
//!
//! Numbers are varints. The last five fields each have a length, and then bytes. A move also has the item's new id, and the
//! name of its new queue in that form. The task comes last, also in that form, if the state has the bit 128. An empty one
//! repeats the last task since the subject.

use std::fmt;
use std::str::FromStr;

use super::state::State;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::QueueId;

const TIME: u8 = 255;
const SUBJECT: u8 = 254;
const SENDER: u8 = 253;
/// A bit beside the state.
const HAS_TASK: u8 = 128;

/// The error of a removal by that setting. A purge has none.
pub(crate) const KEEP_DEAD: &str = "keep_dead";
/// The error of a removal by `export --remove`.
pub(crate) const EXPORT: &str = "export";

/// An event's place among all events. It is the same at every replica.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub(crate) struct Position {
    /// The round of its entry's view. After an accepted loss, the numbers of entries come again, but rounds do not.
    pub round: u64,
    pub entry: u64,
    /// How many events of its entry came before it.
    pub index: u64,
}

impl Position {
    /// The lowest position above this one.
    pub(crate) fn next(self) -> Self {
        Self { index: self.index.saturating_add(1), ..self }
    }

    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        [self.round, self.entry, self.index].into_iter().for_each(|number| writer.varint(number));
    }

    pub(crate) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        Ok(Self { round: reader.varint()?, entry: reader.varint()?, index: reader.varint()? })
    }
}

/// With fixed widths, so that positions sort as text.
impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}-{:016x}-{:08x}", self.round, self.entry, self.index)
    }
}

impl FromStr for Position {
    type Err = Malformed;

    fn from_str(text: &str) -> Result<Self, Malformed> {
        let mut numbers = text.splitn(3, '-').map(|part| u64::from_str_radix(part, 16).ok());
        let mut next = || numbers.next().flatten().ok_or(Malformed("it is no position"));
        Ok(Self { round: next()?, entry: next()?, index: next()? })
    }
}

/// A queue, as events name it. After an accepted loss, another queue can get its id. The check of its name tells them apart.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub(crate) struct QueueTag {
    pub id: QueueId,
    pub check: u32,
}

/// What happened. The order is that of their bytes, so a new kind goes to the end.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum EventKind {
    Pushed,
    Skipped,
    HandedOut,
    Done,
    Failed,
    Released,
    Dead,
    Expired,
    Cancelled,
    Retried,
    Replaced,
    Removed,
    Dropped,
    Moved,
    Saved,
    Woken,
}

impl EventKind {
    /// All kinds in their order, with their words in the API.
    pub(crate) const NAMED: [(Self, &'static str); 16] = [
        (Self::Pushed, "pushed"),
        (Self::Skipped, "skipped"),
        (Self::HandedOut, "handed_out"),
        (Self::Done, "done"),
        (Self::Failed, "failed"),
        (Self::Released, "released"),
        (Self::Dead, "dead"),
        (Self::Expired, "expired"),
        (Self::Cancelled, "cancelled"),
        (Self::Retried, "retried"),
        (Self::Replaced, "replaced"),
        (Self::Removed, "removed"),
        (Self::Dropped, "dropped"),
        (Self::Moved, "moved"),
        (Self::Saved, "saved"),
        (Self::Woken, "woken"),
    ];

    pub(crate) fn name(self) -> &'static str {
        Self::NAMED.get(self as usize).map_or("", |(_, name)| name)
    }
}

/// One event. Its texts stay bytes, because most events are never shown.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct JobEvent<'a> {
    pub kind: EventKind,
    /// That of the item afterwards; none if it has left.
    pub state: Option<State>,
    pub id: u64,
    pub lease: u64,
    pub attempt: u64,
    /// For an item's first hand-out: since when it has waited, in milliseconds since 1970. Otherwise 0.
    pub waits_since: u64,
    /// Up to 100 bytes; empty if the job has none. `OTHER_TASKS` if the name is longer, or if only a file has it.
    pub task: &'a [u8],
    pub group: &'a [u8],
    pub key: &'a [u8],
    pub worker: &'a [u8],
    pub error: &'a [u8],
    /// For a push, if bodies are noted: the bytes of a content with its headers and the beginning of its body. With
    /// `keep_arguments`, `Done` has one without headers.
    pub preview: &'a [u8],
    /// For a move: the item's new id, and the name of its new queue.
    pub target: (u64, &'a [u8]),
    /// For a push: its caller, if it had one. [`encode_sender`] writes it, once for all events of a batch.
    pub sender: &'a [u8],
}

impl<'a> JobEvent<'a> {
    /// An event that says nothing else.
    pub(crate) fn new(kind: EventKind, id: u64, state: Option<State>) -> Self {
        let [group, key, worker, error, preview] = [&[][..]; 5];
        Self {
            kind,
            state,
            id,
            lease: 0,
            attempt: 0,
            waits_since: 0,
            task: &[],
            group,
            key,
            worker,
            error,
            preview,
            target: (0, &[]),
            sender: &[],
        }
    }

    /// With `repeats_task`, it must have the last task since the subject. The name is then left out.
    pub(crate) fn encode(&self, writer: &mut Writer<'_>, repeats_task: bool) {
        let has_task = if self.task.is_empty() { 0 } else { HAS_TASK };
        writer.bytes(&[self.kind as u8, self.state.map_or(0, State::tag) | has_task]);
        [self.id, self.lease, self.attempt, self.waits_since]
            .into_iter()
            .for_each(|number| writer.varint(number));
        for text in [self.group, self.key, self.worker, self.error, self.preview] {
            writer.count(text.len());
            if !text.is_empty() {
                writer.bytes(text);
            }
        }
        if let (EventKind::Moved, (id, queue)) = (self.kind, self.target) {
            writer.varint(id);
            writer.count(queue.len());
            writer.bytes(queue);
        }
        match self.task {
            [] => {}
            _ if repeats_task => writer.count(0),
            task => {
                writer.count(task.len());
                writer.bytes(task);
            }
        }
    }

    #[inline]
    fn decode(
        kind: u8,
        reader: &mut Reader<'a>,
        last_task: &mut &'a [u8],
        sender: &'a [u8],
    ) -> Result<Self, Malformed> {
        let kind = EventKind::NAMED.get(usize::from(kind)).ok_or(Malformed("no kind of event"))?.0;
        let (bits, id, lease) = (reader.u8()?, reader.varint()?, reader.varint()?);
        let (attempt, waits_since) = (reader.varint()?, reader.varint()?);
        let mut text = || reader.count(usize::MAX).and_then(|length| reader.take(length));
        let (group, key, worker, error, preview) = (text()?, text()?, text()?, text()?, text()?);
        let mut target = (0, &[][..]);
        if kind == EventKind::Moved {
            target = (reader.varint()?, reader.count(usize::MAX).and_then(|it| reader.take(it))?);
        }
        let has_task = bits & HAS_TASK != 0;
        if has_task && let length @ 1.. = reader.count(usize::MAX)? {
            *last_task = reader.take(length)?;
        }
        Ok(Self {
            kind,
            state: State::of_tag(bits & !HAS_TASK),
            task: if has_task { last_task } else { &[] },
            id,
            lease,
            attempt,
            waits_since,
            group,
            key,
            worker,
            error,
            preview,
            target,
            sender,
        })
    }
}

/// Which call and which queue an event belongs to.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Subject {
    pub position: Position,
    pub sequence: u64,
    pub queue: QueueTag,
}

impl Subject {
    pub(crate) fn encode(&self, writer: &mut Writer<'_>) {
        writer.u8(SUBJECT);
        self.position.encode(writer);
        writer.varint(self.sequence);
        writer.zigzag(self.queue.id);
        writer.u32(self.queue.check);
    }

    fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let (position, sequence) = (Position::decode(reader)?, reader.varint()?);
        Ok(Self {
            position,
            sequence,
            queue: QueueTag { id: reader.zigzag()?, check: reader.u32()? },
        })
    }
}

/// When a replica executed an event.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Stamp {
    /// In milliseconds since 1970.
    pub time: u64,
    /// Whether it was catching up, so that the event really happened earlier.
    pub is_late: bool,
}

impl Stamp {
    pub(crate) fn encode(self, writer: &mut Writer<'_>) {
        writer.u8(TIME);
        writer.varint(self.time);
        writer.bool(self.is_late);
    }
}

/// The next events of the subject have this sender.
pub(crate) fn encode_sender(name: &[u8], writer: &mut Writer<'_>) {
    writer.u8(SENDER);
    writer.count(name.len());
    writer.bytes(name);
}

/// What stands for the text of a traceback: the first 8 bytes of its SHA-256.
pub(crate) fn traceback_digest(text: &str) -> [u8; 8] {
    let hash = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    hash.as_ref().first_chunk().copied().unwrap_or_default()
}

/// The events in these bytes, up to the first that cannot be read.
pub(crate) fn events_in(bytes: &[u8]) -> impl Iterator<Item = (Stamp, Subject, JobEvent<'_>)> {
    let (mut reader, mut stamp, mut next) =
        (Reader::new(bytes), Stamp::default(), Subject::default());
    let (mut task, mut sender) = (&[][..], &[][..]);
    std::iter::from_fn(move || {
        loop {
            match reader.u8().ok()? {
                TIME => stamp = Stamp { time: reader.varint().ok()?, is_late: reader.bool().ok()? },
                SUBJECT => (next, task, sender) = (Subject::decode(&mut reader).ok()?, &[], &[]),
                SENDER => {
                    let length = reader.count(usize::MAX).ok()?;
                    sender = reader.take(length).ok()?;
                }
                kind => {
                    let subject = next;
                    next.position = next.position.next();
                    let event = JobEvent::decode(kind, &mut reader, &mut task, sender).ok()?;
                    return Some((stamp, subject, event));
                }
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::{Random, hex, unhex};

    /// These bytes are in journals on disks.
    #[test]
    fn events_have_these_bytes_and_junk_never_panics() {
        let stamp = Stamp { time: 300, is_late: true };
        let position = Position { round: 1, entry: 2, index: 3 };
        let subject = Subject { position, sequence: 4, queue: QueueTag { id: 5, check: 6 } };
        let failed = JobEvent::new(EventKind::Failed, 7, Some(State::Delayed));
        let failed = JobEvent { lease: 8, attempt: 9, key: b"k", error: b"no", ..failed };
        let done = JobEvent::new(EventKind::Done, 1, None);
        let mut bytes = Vec::new();
        let mut writer = Writer::new(&mut bytes);
        stamp.encode(&mut writer);
        subject.encode(&mut writer);
        [failed, done].iter().for_each(|event| event.encode(&mut writer, false));
        let expected = "ff ac02 01  fe 010203 04 0a 06000000  0403 07080900 00 016b 00 026e6f 00  0300 01000000 0000000000";
        assert_eq!(hex(&bytes), hex(&unhex(expected)));
        let second = Subject { position: position.next(), ..subject };
        assert!(events_in(&bytes).eq([(stamp, subject, failed), (stamp, second, done)]));
        let (named, start) = (JobEvent { task: b"t", ..done }, bytes.len());
        for (event, repeats) in [(named, false), (done, false), (named, true)] {
            event.encode(&mut Writer::new(&mut bytes), repeats);
        }
        let expected =
            "0380 01000000 0000000000 0174  0300 01000000 0000000000  0380 01000000 0000000000 00";
        assert_eq!(bytes[start..], unhex(expected));
        assert!(events_in(&bytes).skip(2).map(|it| it.2).eq([named, done, named]));

        let start = bytes.len();
        let mut writer = Writer::new(&mut bytes);
        encode_sender(b"al", &mut writer);
        [done, done].iter().for_each(|event| event.encode(&mut writer, false));
        subject.encode(&mut writer);
        done.encode(&mut writer, false);
        assert!(bytes[start..].starts_with(&unhex("fd 02616c  0300")));
        let sent = JobEvent { sender: b"al", ..done };
        assert!(events_in(&bytes).skip(5).map(|it| it.2).eq([sent, sent, done]));

        let mut random = Random::new(1);
        for _ in 0..20_000 {
            let junk = random.mutated(&bytes);
            assert!(events_in(&junk).count() <= junk.len() / 11);
        }
    }

    #[test]
    fn positions_sort_as_text_and_kinds_stand_in_their_order() {
        let mut random = Random::new(2);
        let mut any = || {
            let [round, entry] = [(); 2].map(|()| random.of_any_length(64));
            Position { round: round % 3, entry, index: random.of_any_length(32) }
        };
        for _ in 0..2_000 {
            let (one, other) = (any(), any());
            assert_eq!(one.to_string().parse(), Ok(one));
            assert_eq!(one.to_string().cmp(&other.to_string()), one.cmp(&other));
        }
        assert!(["", "1-2", "1-2-3-4", "x-1-1"].iter().all(|it| it.parse::<Position>().is_err()));
        assert!(EventKind::NAMED.iter().all(|(kind, name)| kind.name() == *name));
    }
}
