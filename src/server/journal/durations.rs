//! Finds the hand-outs of the attempts that end on a page of events. A filter or the page's edge can have left them out.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use super::bloom::Term;
use super::hand_outs::waited;
use super::segment::{Segment, blocks};
use crate::model::operation::QueueId;
use crate::model::operation::work::State;
use crate::model::operation::work::job_event::{EventKind, JobEvent, Position, Stamp, Subject};
use crate::net::proto;

/// Once two segments are read, no further one is begun after this time.
const LONGEST: Duration = Duration::from_millis(250);

struct Attempt {
    queue: QueueId,
    id: u64,
    end: Position,
    /// Where its events are on the page.
    places: Vec<usize>,
}

/// The attempts whose hand-outs are still to find, by their leases.
#[derive(Default)]
pub(super) struct Durations(BTreeMap<u64, Attempt>);

impl Durations {
    /// An event gets this place on the page.
    pub(super) fn note(&mut self, place: usize, found: &(Stamp, Subject, JobEvent<'_>)) {
        use EventKind::{Dead, Done, Failed, Released, Saved};
        let (stamp, Subject { queue, position, .. }, event) = found;
        if matches!(event.kind, Done | Failed | Released | Saved | Dead)
            && event.state != Some(State::Leased)
            && event.lease > 0
            && !stamp.is_late
        {
            let new = Attempt { queue: queue.id, id: event.id, end: *position, places: Vec::new() };
            self.0.entry(event.lease).or_insert(new).places.push(place);
        }
    }

    /// Sets `waited_ms` and `ran_ms`, as far as the segments have the hand-outs.
    pub(super) fn fill(
        mut self,
        folder: &Path,
        segments: &[Segment],
        page: &mut [proto::JobEvent],
    ) {
        let (begun, mut read) = (Instant::now(), 0);
        for segment in segments.iter().rev() {
            if self.0.is_empty() || read >= 2 && begun.elapsed() > LONGEST {
                return;
            }
            if self.may_be_in(folder, segment) {
                self.read(&segment.read_events(folder), page);
                read += 1;
            }
        }
    }

    fn ending_after(&self, start: Position) -> impl Iterator<Item = &Attempt> {
        self.0.values().rev().filter(move |attempt| attempt.end > start)
    }

    fn may_be_in(&self, folder: &Path, segment: &Segment) -> bool {
        let mut later = self.ending_after(segment.span.covered.start).peekable();
        later.peek().is_some()
            && segment
                .read_bloom(folder)
                .is_none_or(|bloom| later.any(|it| bloom.may_have(it.queue, Term::Id(it.id))))
    }

    fn read(&mut self, file: &[u8], page: &mut [proto::JobEvent]) {
        for block in Vec::from_iter(blocks(file)).iter().rev() {
            if self.0.is_empty() {
                return;
            }
            for (stamp, subject, event) in block.events() {
                if event.kind == EventKind::HandedOut
                    && self.0.get(&event.lease).is_some_and(|it| it.end > subject.position)
                    && let Some(attempt) = self.0.remove(&event.lease)
                    && !stamp.is_late
                {
                    for place in attempt.places {
                        page[place].waited_ms = waited(stamp, &event);
                        page[place].ran_ms = Some(page[place].time_ms.saturating_sub(stamp.time));
                    }
                }
            }
        }
    }
}
