//! A page of events: those of one queue that match a filter, from some position on.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use prost::Message as _;

use super::bloom::{Bloom, Term};
use super::durations::Durations;
use super::hand_outs::waited;
use super::segment::{Block, FIRST, Segment, Span, blocks};
use super::store::Catalog;
use crate::core::jobs::queue::prefix_hash;
use crate::model::operation::Name;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::job_event::{
    EventKind, JobEvent, Position, QueueTag, Stamp, Subject,
};
use crate::model::operation::work::limits::MAX_ANSWER;
use crate::model::operation::work::task::NO_TASK;
use crate::model::operation::work::{Content, State, StateSet};
use crate::net::proto::{self, JournalGap, ListEventsResponse};

/// A search begins no further segment after this time.
const LONGEST: Duration = Duration::from_millis(500);
/// How many gaps an answer has. The oldest ones become one.
const GAPS: usize = 100;

type Found<'a> = (Stamp, Subject, JobEvent<'a>);

/// What a caller looks for.
pub(crate) struct Search {
    pub queue: QueueTag,
    /// The queue's name.
    pub name: String,
    pub id: Option<u64>,
    pub kind: Option<EventKind>,
    /// Its times are those of the events.
    pub filter: Filter,
    pub oldest_first: bool,
    pub with_tracebacks: bool,
    /// Where the page before stopped. Events at this position belong to the side of the newer ones.
    pub token: Option<Position>,
    /// The most events, from 1.
    pub most: usize,
}

/// A page while it is filled.
#[derive(Default)]
struct Page {
    events: Vec<proto::JobEvent>,
    bytes: usize,
    durations: Durations,
    /// Where the search has stopped, if that is before its end.
    stop: Option<Position>,
}

impl Search {
    pub(super) fn run(&self, folder: &Path, mut catalog: Catalog, now: u64) -> ListEventsResponse {
        let prefix = prefix_hash(&Name::from(&*self.name));
        catalog.segments.retain(|segment| !segment.holders.lost.contains(&prefix));
        let (mut page, begun, count) = (Page::default(), Instant::now(), catalog.segments.len());
        for step in 0..count {
            let segment =
                &mut catalog.segments[if self.oldest_first { step } else { count - 1 - step }];
            if !self.overlaps(&segment.span) {
                continue;
            }
            let Range { start, end } = segment.span.covered;
            if segment.read_bloom(folder).is_none_or(|bloom| self.may_be_in(&bloom)) {
                self.read(folder, segment, &mut page);
            }
            let edge = if self.oldest_first { end } else { start };
            page.stop = page.stop.or_else(|| (begun.elapsed() > LONGEST).then_some(edge));
            if page.stop.is_some() {
                break;
            }
        }
        page.durations.fill(folder, &catalog.segments, &mut page.events);
        catalog.segments.retain(|segment| !segment.span.covered.is_empty());
        ListEventsResponse {
            events: page.events,
            next_page_token: page.stop.map(|stop| stop.to_string()).unwrap_or_default(),
            end_position: catalog.end.to_string(),
            start_time_ms: catalog.segments.first().map_or(0, |first| first.span.times[0]),
            gaps: gaps(&catalog, now),
            ..ListEventsResponse::default()
        }
    }

    /// Whether a span has positions and times that are still to search.
    fn overlaps(&self, Span { covered, times: [first, last] }: &Span) -> bool {
        let is_left =
            |token| if self.oldest_first { covered.end > token } else { covered.start < token };
        self.token.is_none_or(is_left)
            && self.filter.since.is_none_or(|since| *last >= since)
            && self.filter.before.is_none_or(|before| *first < before)
    }

    fn may_be_in(&self, bloom: &Bloom) -> bool {
        use EventKind::{Cancelled, Dead, Expired, Failed, Removed};
        let has = |term| bloom.may_have(self.queue.id, term);
        let fits = |kind: &EventKind| {
            let can_have_error = matches!(kind, Failed | Dead | Expired | Cancelled | Removed);
            match self.kind {
                Some(wanted) => wanted == *kind,
                None => self.filter.error.is_none() || can_have_error,
            }
        };
        EventKind::NAMED.into_iter().map(|(kind, _)| kind).filter(fits).map(Term::Kind).any(has)
            && self.id.map(Term::Id).is_none_or(has)
            && self.filter.group.as_ref().is_none_or(|group| has(Term::Group(group.as_bytes())))
            && self.filter.key.as_ref().is_none_or(|key| has(Term::Key(key.as_bytes())))
    }

    /// Adds a segment's events to the page. Its span is cut to what is whole, so that damage shows as a gap.
    fn read(&self, folder: &Path, segment: &mut Segment, page: &mut Page) {
        let file = segment.read_events(folder);
        let mut blocks: Vec<_> = blocks(&file).collect();
        let Span { covered, times } = &mut segment.span;
        let whole = blocks.last().map(|last| (last.span.covered.end, last.span.times[1]));
        (covered.end, times[1]) = whole.unwrap_or((covered.start, times[0]));
        if !self.oldest_first {
            blocks.reverse();
        }
        for block in blocks.iter().filter(|block| self.overlaps(&block.span)) {
            for found @ (_, Subject { position, .. }, _) in self.matches_in(block) {
                let event = self.message(found);
                page.bytes += event.encoded_len();
                if page.events.len() == self.most || page.bytes > MAX_ANSWER {
                    page.stop = Some(if self.oldest_first { position } else { position.next() });
                    return;
                }
                page.durations.note(page.events.len(), &found);
                page.events.push(event);
            }
        }
    }

    /// The first matches of a block in the order of the search: one more than a page has.
    fn matches_in<'a>(&self, block: &Block<'a>) -> Vec<Found<'a>> {
        let matches = block.events().filter(|found| self.matches(found));
        if self.oldest_first {
            return matches.take(self.most + 1).collect();
        }
        let mut last = VecDeque::new();
        for found in matches {
            last.truncate(self.most);
            last.push_front(found);
        }
        last.into()
    }

    fn matches(&self, (stamp, subject, event): &Found<'_>) -> bool {
        let filter = &self.filter;
        let name = if event.task.is_empty() { NO_TASK.as_bytes() } else { event.task };
        subject.queue == self.queue
            && self.id.is_none_or(|id| id == event.id)
            && self.kind.is_none_or(|kind| kind == event.kind)
            && self.token.is_none_or(|token| (subject.position >= token) == self.oldest_first)
            && filter.allows_names(event.group, event.key)
            && filter.task.as_ref().is_none_or(|task| task.as_bytes() == name)
            && filter.allows_time(stamp.time)
            && event
                .state
                .map_or_else(|| filter.states == StateSet::default(), |it| filter.states.allows(it))
            && (filter.error.is_none() || filter.allows_error(&text(event.error)))
            && (filter.headers.is_empty()
                || preview(event).is_some_and(|it| filter.allows_headers(&it)))
    }

    fn message(&self, (stamp, subject, event): Found<'_>) -> proto::JobEvent {
        let preview = preview(&event);
        let headers = preview.iter().flat_map(Content::headers);
        proto::JobEvent {
            position: subject.position.to_string(),
            sequence: subject.sequence,
            time_ms: stamp.time,
            late: stamp.is_late,
            kind: event.kind.name().to_owned(),
            queue: self.name.clone(),
            id: event.id,
            state: event.state.map(State::name).unwrap_or_default().to_owned(),
            task: text(event.task),
            group: text(event.group),
            key: text(event.key),
            attempt: u32::try_from(event.attempt).unwrap_or(u32::MAX),
            lease: event.lease,
            waited_ms: waited(stamp, &event),
            ran_ms: None,
            worker: text(event.worker),
            error: text(event.error),
            headers: headers.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
            body_start: preview.as_ref().map(|content| text(content.body())),
            to_queue: text(event.target.1),
            to_id: event.target.0,
            sender: text(event.sender),
            traceback: String::new(),
        }
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

fn preview(event: &JobEvent<'_>) -> Option<Content> {
    Content::read(event.preview).ok()
}

/// What lies before, between and after the segments.
fn gaps(Catalog { segments, end }: &Catalog, now: u64) -> Vec<JournalGap> {
    let ends = segments.iter().map(|it| (it.span.covered.end, it.span.times[1]));
    let starts = segments.iter().map(|it| (it.span.covered.start, it.span.times[0]));
    let between = [(FIRST, 0)].into_iter().chain(ends).zip(starts.chain([(*end, now)]));
    let mut gaps: Vec<_> = between.filter(|((from, _), (to, _))| from < to).collect();
    if let Some(surplus @ 1..) = gaps.len().checked_sub(GAPS) {
        gaps.drain(..surplus);
        gaps[0].0 = (FIRST, 0);
    }
    let gap = |((from, start_time_ms), (to, end_time_ms)): ((Position, u64), (Position, u64))| {
        JournalGap {
            start_position: from.to_string(),
            end_position: to.to_string(),
            start_time_ms,
            end_time_ms,
        }
    };
    gaps.into_iter().map(gap).collect()
}
