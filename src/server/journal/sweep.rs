//! Looks for a key, a group or a message in the events of all queues, newest first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use super::Journal;
use super::bloom::{Bloom, Term};
use super::segment::blocks;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{EventKind, JobEvent, Position, QueueTag};
use crate::net::proto::SearchHit;

/// How many queues are looked up at once.
const AT_ONCE: usize = 1_000;

/// A queue's name, and its time of creation as message ids have it.
type Known = (String, u64);
type IsMessage = dyn Fn(u64, &Known) -> bool + Send;
type LookUp = dyn Fn(Vec<QueueTag>) -> Vec<Option<Known>> + Send;

/// What a caller looks for.
pub(crate) struct Sought {
    pub text: String,
    /// Whether the text is the message id of an item. None if it does not have that form.
    pub is_message: Option<Box<IsMessage>>,
    /// Gives each queue, if it exists and the caller may read it. It can block.
    pub look_up: Box<LookUp>,
    /// All such queues, if they are so few that the index is worth asking.
    pub few: Option<Vec<QueueId>>,
    /// Only events before this position.
    pub before: Option<Position>,
    /// No further segment is begun after this, and the search ends at so many hits.
    pub until: Instant,
    pub most: usize,
}

/// What a sweep has found.
#[derive(Default)]
pub(crate) struct Swept {
    /// The last event of each queue and field.
    pub hits: BTreeMap<(QueueId, &'static str), SearchHit>,
    /// Where it has stopped, if that is before its end.
    pub stop: Option<Position>,
    /// Since when the journal has no gap, in milliseconds since 1970.
    pub whole_since: u64,
}

impl Journal {
    /// Blocks.
    pub(crate) fn sweep(&self, sought: &Sought, now: u64) -> Swept {
        let (segments, folder) = (self.flushed(now).catalog().segments, &self.0.folder);
        let mut runs =
            segments.chunk_by(|one, next| one.span.covered.end == next.span.covered.start);
        let whole_since = runs.next_back().map_or(0, |run| {
            let thinned = run.iter().rfind(|it| !it.holders.lost.is_empty());
            thinned.map_or(run[0].span.times[0], |it| it.span.times[1])
        });
        let mut swept = Swept { whole_since, ..Swept::default() };
        for segment in segments.iter().rev().filter(|it| sought.is_left(it.span.covered.start)) {
            if segment.read_bloom(folder).is_none_or(|bloom| sought.may_be_in(&bloom)) {
                sought.read(&segment.read_events(folder), &mut swept);
            }
            if swept.hits.len() >= sought.most || Instant::now() > sought.until {
                swept.stop = Some(segment.span.covered.start);
                break;
            }
        }
        swept
    }
}

impl Sought {
    fn is_left(&self, position: Position) -> bool {
        self.before.is_none_or(|before| position < before)
    }

    fn may_be_in(&self, bloom: &Bloom) -> bool {
        let terms = [Term::Key(self.text.as_bytes()), Term::Group(self.text.as_bytes())];
        let has = |queue: &QueueId| terms.iter().any(|term| bloom.may_have(*queue, *term));
        self.is_message.is_some() || self.few.as_ref().is_none_or(|few| few.iter().any(has))
    }

    /// Events name their queues by id. So a first pass finds the queues to look up.
    fn read(&self, file: &[u8], swept: &mut Swept) {
        let text = self.text.as_bytes();
        let may_match = |event: &JobEvent<'_>| {
            event.kind != EventKind::Skipped
                && (self.is_message.is_some() || event.key == text || event.group == text)
        };
        let events = || {
            let all = blocks(file).flat_map(|block| block.events());
            all.filter(|(_, subject, event)| self.is_left(subject.position) && may_match(event))
        };
        let (mut tags, mut queues, mut hits) = (BTreeSet::new(), BTreeMap::new(), BTreeMap::new());
        tags.extend(events().map(|(_, subject, _)| subject.queue));
        for some in Vec::from_iter(tags).chunks(AT_ONCE) {
            let known = some.iter().zip((self.look_up)(some.to_vec()));
            queues.extend(known.filter_map(|(tag, known)| Some((*tag, known?))));
        }
        if queues.is_empty() {
            return;
        }
        for (stamp, subject, event) in events() {
            let Some(queue) = queues.get(&subject.queue) else { continue };
            let is_message = self.is_message.as_ref().is_some_and(|is| is(event.id, queue));
            let fields = [
                ("key", event.key == text),
                ("group", event.group == text),
                ("message_id", is_message),
            ];
            for (field, _) in fields.into_iter().filter(|(_, matches)| *matches) {
                hits.insert(
                    (subject.queue.id, field),
                    (&queue.0, event.id, event.kind, stamp.time),
                );
            }
        }
        for (place @ (_, field), (queue, id, kind, time_ms)) in hits.into_iter().take(self.most) {
            let (queue, field, state) = (queue.clone(), field.to_owned(), kind.name().to_owned());
            swept.hits.entry(place).or_insert(SearchHit {
                queue,
                field,
                stored: 0,
                id,
                state,
                time_ms,
            });
        }
    }
}
