//! `ChangeJobs`: the replica goes through the jobs of a filter in its own state, and orders their change slice by slice.
//!
//! ```text
//! asked   the request, checked, and the places in which its jobs can be
//! cursor  the page token: how far the calls have come, and their counts
//! search  the next slice of jobs, and which of them the change applies to
//! change  what is ordered for those
//! words   why others are left out
//! ```

mod asked;
mod change;
mod cursor;
mod search;
mod words;

use std::time::Duration;

use tokio::time::Instant;
use tonic::{Request, Status};

use self::asked::{Asked, Place};
use self::cursor::Cursor;
use super::QueuesService;
use super::memory::Reservation;
use super::retries::Changes;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{JobOp, State, Way};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_out::Why;
use crate::net::proto::{ChangeJobsRequest, ChangeJobsResponse, FreeKeyRequest};
use crate::server::api::executor::Call;
use crate::server::api::queues::Check;

/// A call begins no further slice after this time.
const LONGEST: Duration = Duration::from_millis(500);

/// One call's work.
struct Bulk<'a> {
    changes: Changes<'a>,
    asked: Asked,
    cursor: Cursor,
}

impl QueuesService {
    pub(super) async fn change_in_bulk(
        &self,
        request: Request<ChangeJobsRequest>,
    ) -> Result<ChangeJobsResponse, Status> {
        let (mut call, begun) = (Call::of(&request), Instant::now());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let (asked, cursor) = Asked::of(request.into_inner())?;
        if asked.filter.is_about_content() {
            call.timeout = reservation.for_items(MAX_TOUCHED as u32).await?;
        }
        call.method = Some("ChangeJobs");
        let longest = LONGEST.min(call.timeout / 4);
        let mut bulk = Bulk { changes: Changes::new(self, call), asked, cursor };
        let places = bulk.begin().await?;
        let (changed_before, mut is_done) = (bulk.cursor.sums.changed, false);
        while !is_done {
            let step = match places.get(bulk.cursor.place as usize) {
                _ if bulk.cursor.flow > 0 && !bulk.asked.dry_run => {
                    bulk.change_flow().await.map(|()| false)
                }
                Some(place) => bulk.take_slice(place).await.map(|()| false),
                None => bulk.free_keys().await,
            };
            match step {
                Ok(has_ended) => is_done = has_ended,
                // The next call meets this error again. Meanwhile the caller learns what has changed.
                Err(_) if bulk.cursor.sums.changed > changed_before => break,
                Err(status) => return Err(status),
            }
            if begun.elapsed() > longest {
                break;
            }
        }
        Ok(bulk.response(&places, is_done))
    }
}

impl Bulk<'_> {
    /// Checks the permissions, and brings the replica up to date. The first call notes which jobs exist.
    async fn begin(&mut self) -> Result<Vec<Place>, Status> {
        let Self { changes, asked, .. } = self;
        let (executor, text) =
            (&changes.service.executor, |name: &Name| Box::from(name.to_string()));
        if asked.change == Change::Move {
            let (queue, to, ids) = (text(&asked.queue), asked.to.as_ref().map(text), Vec::new());
            let nothing =
                JobOp::Move { queue, to, ids, time: 0, is_trusted: true, way: Way::ByTask };
            executor.require(&changes.call, nothing.into())?;
        }
        for queue in asked.reads() {
            let nothing = JobOp::ListItems { queue, state: None, after: 0, most: 1 };
            executor.require(&changes.call, nothing.into())?;
        }
        changes.look_at(&asked.queue).await?;
        if let Some(to) = &asked.to {
            changes.catch_up(text(to)).await?;
        }

        let (asked, viewer) = (self.asked.clone(), self.changes.call.viewer());
        let read = move |it: &Queues| {
            let (places, takes_running) =
                (asked.places(it, &viewer), asked.filter.states.allows(State::Leased));
            let end = |place: &Place| match place.queue != asked.queue {
                _ if place.is_hidden => 0,
                // A job that it has counted can become a dead letter meanwhile.
                true if takes_running && !asked.is_retry() => u64::MAX,
                _ => it.next_id_of(&place.queue),
            };
            let mut running = if takes_running || !asked.ids.is_empty() {
                Vec::new()
            } else {
                it.running(&asked.queue)
            };
            running.sort_unstable();
            (Vec::from_iter(places.iter().map(end)), it.next_lease(), running, places)
        };
        let (ends, before_lease, running, places) = self.changes.read(read).await?;
        if self.cursor.before_lease == 0 {
            (self.cursor.ends, self.cursor.before_lease, self.cursor.running) =
                (ends, before_lease, running);
        }
        Ok(places)
    }

    async fn take_slice(&mut self, place: &Place) -> Result<(), Status> {
        if place.is_hidden {
            self.cursor.note(Why::LettersHidden, 0);
            self.cursor.go_on(None);
            return Ok(());
        }
        let (mut found, mut next) = self.search(place).await?;
        // A flow takes calls of its own, so it ends the slice.
        if let Some(at) = found.iter().position(|job| self.takes_flow_of(place, job)) {
            next = Some(found[at].position);
            found.truncate(at + 1);
        }
        let (mut cursor, viewer) = (self.cursor.clone(), self.changes.call.viewer());
        let mut jobs = self.asked.sift(found, place, &mut cursor, &mut next, &viewer);
        jobs.iter().for_each(|job| cursor.count(job, self.asked.change));
        cursor.sums.letters += if place.has_letters { jobs.len() as u64 } else { 0 };
        let last = jobs.iter().map(|job| job.item.id).max();
        cursor.flow =
            jobs.pop_if(|job| self.takes_flow_of(place, job)).map_or(0, |job| job.item.id);
        if let Err(status) = self.change(place, &jobs, &mut cursor).await {
            // The slice comes again without the jobs that have changed. So only those count now.
            let changed = cursor.sums.changed - self.cursor.sums.changed;
            let Cursor { sums, seen, .. } = &mut self.cursor;
            (sums.found, sums.changed, *seen) =
                (sums.found + changed, sums.changed + changed, *seen + changed);
            return Err(status);
        }
        if cursor.taken() >= self.asked.limit {
            cursor.end_with(last.unwrap_or(cursor.after));
            next = None;
        }
        cursor.go_on(next);
        self.cursor = cursor;
        if self.cursor.flow > 0 { self.change_flow().await } else { Ok(()) }
    }

    /// The keys come last. Otherwise a job that is sent meanwhile could be removed, and its key stay taken. Gives whether all is done.
    async fn free_keys(&mut self) -> Result<bool, Status> {
        let queue = self.asked.queue.to_string();
        let name = queue.clone();
        let has_window =
            move |it: &Queues| it.summary(&name).is_some_and(|it| it.settings.key_window > 0);
        if !self.asked.empties_queue() || !self.changes.read(has_window).await? {
            return Ok(true);
        }
        let work =
            Check::default().free_key(FreeKeyRequest { queue, oldest: true, ..Default::default() });
        let freed = self.changes.order(work).await?;
        *self.cursor.sums.freed_keys.get_or_insert(0) += u64::from(freed);
        Ok((freed as usize) < MAX_TOUCHED)
    }

    fn response(self, places: &[Place], is_done: bool) -> ChangeJobsResponse {
        let Self { changes, asked, mut cursor } = self;
        let next_page_token = if is_done { String::new() } else { cursor.token() };
        let start_token = if asked.dry_run { cursor.start().token() } else { String::new() };
        if is_done && cursor.taken() < asked.limit && !places.iter().any(|it| it.is_hidden) {
            let named = (asked.ids.len() as u64).saturating_sub(cursor.seen);
            cursor.note(Why::NoSuchJob, named);
        }
        for left in &mut cursor.sums.left_out {
            left.message = words::explained(left, &asked, places);
        }
        ChangeJobsResponse {
            next_page_token,
            start_token,
            sequence: changes.sequence,
            ..cursor.sums
        }
    }
}
