//! Notes what happens to items, for the journal. No part of the state: it notes nothing until the runtime asks, and no answer
//! depends on it.

use std::ops::Range;
use std::sync::Arc;

use twox_hash::XxHash3_64;

use super::action::Action;
use super::change::Change;
use super::ledger::{Ledger, Left};
use super::tracebacks::{AddedTracebacks, WaitingTracebacks};
use crate::core::jobs::queue::bodies::Bodies;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::tasks::bounded;
use crate::core::jobs::queue::items::value::Value;
use crate::model::codec::Writer;
use crate::model::operation::work::job_event::{
    EventKind, JobEvent, Position, QueueTag, Subject, encode_sender,
};
use crate::model::operation::work::limits::MAX_HEADER_BYTES;
use crate::model::operation::work::{Content, Item, State, Traceback};
use crate::model::operation::{Name, QueueId, Sender};

/// How much of a body is noted, in bytes.
const BODY_START: usize = 200;

/// What is noted.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Recording {
    /// Whether a push has its headers and the beginning of its body.
    pub has_bodies: bool,
    /// If more bytes wait than this, they are dropped.
    pub most_bytes: usize,
}

#[derive(Debug, Default)]
pub(in crate::core::jobs::queue) struct Recorder {
    pub(in crate::core::jobs::queue) recording: Option<Recording>,
    /// All events from the position `from` on.
    bytes: Vec<u8>,
    from: Position,
    /// The queues of those events in their order, and the hashes of their prefixes. The journal's tables are divided by them.
    prefixes: Vec<(QueueId, u64)>,
    /// The position of the next event, while an entry is executed that is recorded from its beginning.
    next: Option<Position>,
    /// The sequence and the queue of the next event, and whether `bytes` has said so.
    subject: (u64, QueueId),
    is_subject_written: bool,
    /// The last task since the subject. A batch mostly has one, whose name would be half of its events' bytes.
    task: Vec<u8>,
    /// That of the call that is being executed.
    pub(in crate::core::jobs::queue) sender: Option<Sender>,
    /// Whether `bytes` gives it to the next event.
    is_sender_written: bool,
    /// What waits for the timeline.
    pub(in crate::core::jobs::queue) actions: Vec<Action>,
    pub(in crate::core::jobs::queue) tracebacks: WaitingTracebacks,
    /// What waits for the audit log, and whether the next calls are noted for it.
    pub(in crate::core::jobs::queue) changes: Vec<Change>,
    pub(in crate::core::jobs::queue) notes_changes: bool,
    /// The error of the items that leave now.
    pub(in crate::core::jobs::queue) cause: &'static str,
    /// Only in a test server.
    pub(in crate::core::jobs::queue) ledger: Option<Box<Ledger>>,
}

impl Recorder {
    /// The operations of this entry follow, in a view of this round.
    pub(in crate::core::jobs::queue) fn begin_entry(&mut self, round: u64, entry: u64) {
        self.next = self.recording.map(|_| Position { round, entry, index: 0 });
        self.is_subject_written = false;
    }

    pub(in crate::core::jobs::queue) fn end_entry(&mut self) {
        self.next = None;
    }

    /// Gives `take` the events since the last call. Between entries, they end before `next_entry`.
    pub(in crate::core::jobs::queue) fn drain(
        &mut self,
        recording: Recording,
        next_entry: Position,
        take: impl FnOnce(Range<Position>, &[u8], &[(QueueId, u64)]),
    ) {
        let until = self.next.unwrap_or(next_entry);
        if self.recording.replace(recording).is_some() && self.from < until {
            take(self.from..until, &self.bytes, &self.prefixes);
        }
        self.begin_at(until);
    }

    /// The next events are of this call and this queue.
    pub(in crate::core::jobs::queue) fn aim(&mut self, sequence: u64, queue: QueueId) {
        self.is_subject_written &= self.subject == (sequence, queue);
        self.subject = (sequence, queue);
    }

    /// An item with this task and these options is about to get this id and this state.
    pub(in crate::core::jobs::queue) fn pushed(
        &mut self,
        queue: &Name,
        (id, state): (u64, State),
        (pushed, task): (&Content, &[u8]),
        details: Option<&Details>,
    ) {
        if let Some(ledger) = &mut self.ledger {
            ledger.stored(Item::untried(queue.clone(), id, pushed.clone()));
        }
        let event = JobEvent::new(EventKind::Pushed, id, Some(state));
        self.write_push(queue, named(event, task, details), pushed);
    }

    /// A push was skipped because of its key.
    pub(in crate::core::jobs::queue) fn skipped(&mut self, queue: &StoredQueue, pushed: &Content) {
        let Some((details, _)) = self.next.and_then(|_| Details::of(pushed)) else { return };
        let holder = queue.holder_against(pushed);
        let event = JobEvent::new(EventKind::Skipped, holder.unwrap_or(0), None);
        self.write_push(&queue.name, named(event, pushed.task(), Some(&details)), pushed);
    }

    /// A lossy subscription has lost an item.
    pub(in crate::core::jobs::queue) fn dropped(&mut self, queue: &Name, published: &Content) {
        let Some((details, _)) = self.next.and_then(|_| Details::of(published)) else { return };
        let event = JobEvent::new(EventKind::Dropped, 0, None);
        self.write_push(queue, named(event, published.task(), Some(&details)), published);
    }

    /// An item was acked, and had this record.
    pub(in crate::core::jobs::queue) fn done(
        &mut self,
        queue: &StoredQueue,
        id: u64,
        record: &ItemRecord,
        bodies: &Bodies,
    ) {
        if let Some(ledger) = &mut self.ledger {
            ledger.leaves(record.item(queue.name.clone(), id, 0), Left::Done);
        }
        if self.next.is_some() {
            let keeps = queue.settings().keep_arguments && self.has_room_for_previews();
            let arguments = keeps.then(|| arguments(&record.value, bodies)).flatten();
            let preview = arguments.as_ref().map(Content::bytes).unwrap_or_default();
            let event = named_by(JobEvent::new(EventKind::Done, id, None), queue, record);
            let unread = unread_signals(record);
            let error = unread.as_bytes();
            self.write(&queue.name, &JobEvent { preview, error, ..with_attempt(event, record) });
        }
    }

    /// A worker has sent tracebacks for this queue, in the call with this round and this sequence.
    pub(in crate::core::jobs::queue) fn tracebacks(
        &mut self,
        order: (u64, u64),
        (id, name): (QueueId, &Name),
        tracebacks: &[Traceback],
    ) {
        if let Some(recording) = self.recording {
            let (queue, prefix) = (tag_of(id, name), prefix_hash(name));
            let call = AddedTracebacks { order, queue, prefix, tracebacks: tracebacks.to_vec() };
            self.tracebacks.add(call, recording.most_bytes / 2);
        }
    }

    /// An item is about to leave without an ack. Notes nothing if the queue does not have it.
    pub(in crate::core::jobs::queue) fn leaving(
        &mut self,
        kind: EventKind,
        queue: &StoredQueue,
        id: u64,
    ) {
        self.note_left(queue, id, if kind == EventKind::Done { Left::Done } else { Left::Removed });
        let error = self.cause.as_bytes();
        self.write_named(queue, JobEvent { error, ..JobEvent::new(kind, id, None) });
    }

    /// An item is about to get this id in the queue with this name.
    pub(in crate::core::jobs::queue) fn moving(
        &mut self,
        queue: &StoredQueue,
        id: u64,
        to: (u64, &str),
    ) {
        self.note_left(queue, id, Left::Moved);
        let target = (to.0, to.1.as_bytes());
        self.write_named(queue, JobEvent { target, ..JobEvent::new(EventKind::Moved, id, None) });
    }

    /// An item has just come from another queue.
    pub(in crate::core::jobs::queue) fn arrived(&mut self, queue: &StoredQueue, id: u64) {
        if let Some(ledger) = &mut self.ledger {
            queue.item(id, 0).into_iter().for_each(|item| ledger.stored(item));
        }
        let state = queue.state_of(id).map(|(state, _)| state);
        self.write_named(queue, JobEvent::new(EventKind::Pushed, id, state));
    }

    fn note_left(&mut self, queue: &StoredQueue, id: u64, left: Left) {
        if let Some(ledger) = &mut self.ledger {
            queue.item(id, 0).into_iter().for_each(|item| ledger.leaves(item, left));
        }
    }

    /// Notes an event with its item's task, group and key, if the queue has that item.
    fn write_named(&mut self, queue: &StoredQueue, event: JobEvent<'_>) {
        if self.next.is_none() {
            return;
        }
        if let Some(record) = queue.record(event.id) {
            self.write(&queue.name, &named_by(event, queue, &record));
        } else if let Some(value) = queue.ready().plain_runs().get(event.id) {
            let task = queue.ready().tasks.name_of(event.id, &value);
            self.write(&queue.name, &named(event, task, None));
        }
    }

    /// Something has just happened to an item that is still there.
    pub(in crate::core::jobs::queue) fn of_item(
        &mut self,
        kind: EventKind,
        queue: &StoredQueue,
        id: u64,
    ) {
        if let Some(record) = self.next.and_then(|_| queue.record(id)) {
            self.of_record(kind, queue, id, &record);
        }
    }

    /// The same for an attempt that ended without an ack. If its item died of that, this is a second event.
    pub(in crate::core::jobs::queue) fn end_of_attempt(
        &mut self,
        kind: EventKind,
        queue: &StoredQueue,
        id: u64,
    ) {
        let Some(record) = self.next.and_then(|_| queue.record(id)) else { return };
        self.of_record(kind, queue, id, &record);
        if record.state() == State::Dead {
            let kind = if record.has_expired() { EventKind::Expired } else { EventKind::Dead };
            self.of_record(kind, queue, id, &record);
        }
    }

    fn of_record(&mut self, kind: EventKind, queue: &StoredQueue, id: u64, record: &ItemRecord) {
        use EventKind::{Cancelled, Dead, Expired, Failed, HandedOut, Released, Saved};
        let mut event = named_by(JobEvent::new(kind, id, Some(record.state())), queue, record);
        if matches!(kind, HandedOut | Failed | Released | Saved | Dead | Cancelled) {
            event = with_attempt(event, record);
            // An attempt that is released as untried has already been taken from the count.
            event.attempt += u64::from(kind == Released);
        }
        if let (HandedOut, 1, Error::None, Value::Content(content)) =
            (kind, record.attempts, &record.error, &record.value)
            && record.saved().is_none()
            // A failure handler has the push time of the dead job.
            && record.failure().is_none()
        {
            event.waits_since =
                content.waits_since().max(record.past().map_or(0, |it| it.move_time));
        }
        let error =
            matches!(kind, Failed | Dead | Expired | Cancelled).then(|| record.error.text());
        let error = error.flatten();
        self.write(&queue.name, &JobEvent { error: bytes_of(error.as_ref()), ..event });
    }

    /// One turn can have thousands of items. Their previews must not push out other events.
    fn has_room_for_previews(&self) -> bool {
        self.recording.is_some_and(|it| self.bytes.len() <= it.most_bytes / 2)
    }

    fn write_push(&mut self, queue: &Name, event: JobEvent<'_>, pushed: &Content) {
        if !(self.recording.is_some_and(|it| it.has_bodies) && self.has_room_for_previews()) {
            return self.write_event(queue, &event, true);
        }
        let (body, mut headers, mut room) = (pushed.body(), pushed.headers(), MAX_HEADER_BYTES);
        // A header can be as long as a body.
        headers.retain(|(key, value)| {
            room.checked_sub(key.len() + value.len()).map(|left| room = left).is_some()
        });
        let preview = Content::new(0, headers, start_of(body));
        self.write_event(queue, &JobEvent { preview: preview.bytes(), ..event }, true);
    }

    fn write(&mut self, name: &Name, event: &JobEvent<'_>) {
        self.write_event(name, event, false);
    }

    /// Only an event of a job that the call itself has sent names the call's sender.
    fn write_event(&mut self, name: &Name, event: &JobEvent<'_>, is_sent: bool) {
        let (Some(position), Some(recording)) = (self.next, self.recording) else { return };
        if self.bytes.len() > recording.most_bytes {
            self.begin_at(position);
        }
        let mut writer = Writer::new(&mut self.bytes);
        if !std::mem::replace(&mut self.is_subject_written, true) {
            let (sequence, id) = self.subject;
            Subject { position, sequence, queue: tag_of(id, name) }.encode(&mut writer);
            self.task.clear();
            if self.prefixes.last().is_none_or(|(last, _)| *last != id) {
                self.prefixes.push((id, prefix_hash(name)));
            }
            self.is_sender_written = false;
        }
        let sender = self.sender.as_ref().filter(|_| is_sent);
        if self.is_sender_written != sender.is_some() {
            self.is_sender_written = sender.is_some();
            encode_sender(sender.map(Sender::name).unwrap_or_default(), &mut writer);
        }
        let is_new_task = !event.task.is_empty() && event.task != self.task;
        if is_new_task {
            event.task.clone_into(&mut self.task);
        }
        event.encode(&mut writer, !is_new_task);
        self.next = Some(position.next());
    }

    fn begin_at(&mut self, from: Position) {
        self.bytes.clear();
        self.prefixes.clear();
        (self.from, self.is_subject_written) = (from, false);
    }
}

/// What stands for the prefix of a queue in the journal.
pub(crate) fn prefix_hash(name: &Name) -> u64 {
    XxHash3_64::oneshot(name.prefix().as_bytes())
}

fn start_of(body: &[u8]) -> &[u8] {
    body.get(..BODY_START).unwrap_or(body)
}

/// A content with only the start of an item's body. None if that is long, and only a file has it.
fn arguments(value: &Value, bodies: &Bodies) -> Option<Content> {
    let content =
        value.stub().map_or_else(|| Some(value.content()), |it| bodies.loose(it).cloned())?;
    Some(Content::of_body(start_of(content.body())))
}

fn bytes_of(text: Option<&Arc<str>>) -> &[u8] {
    text.map_or(&[], |text| text.as_bytes())
}

fn named_by<'a>(
    event: JobEvent<'a>,
    queue: &'a StoredQueue,
    record: &'a ItemRecord,
) -> JobEvent<'a> {
    named(event, queue.ready().tasks.name_of(event.id, &record.value), record.details.as_deref())
}

fn named<'a>(event: JobEvent<'a>, task: &'a [u8], details: Option<&'a Details>) -> JobEvent<'a> {
    let event = JobEvent { task: bounded(task), ..event };
    let Some(Details { group, key, .. }) = details else { return event };
    JobEvent { group: bytes_of(group.as_ref()), key: bytes_of(key.as_ref()), ..event }
}

/// Their senders were told that the job keeps them, so they must not vanish without a trace. Empty if there are none.
fn unread_signals(record: &ItemRecord) -> String {
    let mailbox = record.saved().and_then(|saved| saved.mailbox.as_deref());
    match mailbox.map_or(&[][..], |it| &it.signals) {
        [] => String::new(),
        [only] => format!("it has not read the signal {}", only.name),
        [first, more @ ..] => {
            format!("it has not read the signal {}, and {} more", first.name, more.len())
        }
    }
}

fn with_attempt<'a>(event: JobEvent<'a>, record: &'a ItemRecord) -> JobEvent<'a> {
    let (lease, attempt, worker) =
        (record.lease, record.attempts.into(), bytes_of(record.worker()));
    JobEvent { lease, attempt, worker, ..event }
}

/// How events name a queue.
pub(in crate::core::jobs::queue) fn tag_of(id: QueueId, name: &Name) -> QueueTag {
    let mut digest = Digest::new();
    match name {
        Name::Label(label) => digest.add(label.cast_unsigned()),
        Name::Text(text) => digest.add_bytes(text.as_bytes()),
    }
    let [a, b, c, d, ..] = digest.finish().to_le_bytes();
    QueueTag { id, check: u32::from_le_bytes([a, b, c, d]) }
}
