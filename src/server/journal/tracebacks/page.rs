//! Adds tracebacks to a page of events.

use std::collections::{BTreeMap, HashSet};
use std::time::{Duration, Instant};

use prost::Message as _;

use super::shelf::Shelf;
use crate::model::operation::work::job_event::{EventKind, Position};
use crate::model::operation::work::limits::MAX_ANSWER;
use crate::net::proto::{JobEvent, ListEventsResponse};

/// Once so many files are read, the page ends after this time.
const LONGEST: (usize, Duration) = (16, Duration::from_millis(250));

/// The page ends earlier if its tracebacks make it too long, or take too long to find. Its first event stays in any case,
/// so that a search goes on.
pub(super) fn fill(page: &mut ListEventsResponse, shelf: &Shelf, oldest_first: bool) {
    let attempts = page.events.iter().filter_map(failed_attempt);
    let mut digests: BTreeMap<_, Option<u64>> = attempts.map(|it| (it, None)).collect();
    let (begun, mut read, mut bytes) = (Instant::now(), HashSet::new(), 0);
    let end = page.events.iter_mut().enumerate().position(|(place, event)| {
        let mut is_late = false;
        if let Some(attempt) = failed_attempt(event) {
            for file in shelf.files_for(attempt.0) {
                if digests[&attempt].is_some() {
                    break;
                }
                // A caller can give each file so wide a range of leases that one event would read them all.
                is_late = read.len() >= LONGEST.0 && begun.elapsed() > LONGEST.1;
                if is_late {
                    break;
                }
                if read.insert(file) {
                    // After an accepted loss, leases come again. A traceback is never of a later round's attempt.
                    shelf.read_leases(file, |lease, round, digest| {
                        for (_, found) in digests.range_mut((lease, 0)..=(lease, round)) {
                            found.get_or_insert(digest);
                        }
                    });
                }
            }
            let text = digests[&attempt].and_then(|it| shelf.text(it)).unwrap_or_default();
            event.traceback = String::from_utf8_lossy(&text).into_owned();
        }
        bytes += event.encoded_len();
        is_late && place > 0 || bytes > MAX_ANSWER
    });
    let first_left = end.and_then(|end| page.events.drain(end..).next());
    if let Some(position) = first_left.and_then(|it| it.position.parse::<Position>().ok()) {
        page.next_page_token = if oldest_first { position } else { position.next() }.to_string();
    }
}

/// Its lease and its round.
fn failed_attempt(event: &JobEvent) -> Option<(u64, u64)> {
    let failed = Some(event).filter(|it| it.kind == EventKind::Failed.name())?;
    Some((failed.lease, failed.position.parse::<Position>().ok()?.round))
}
