//! The next slice of a request's jobs, and which of them its change applies to.

use std::sync::Arc;

use super::Bulk;
use super::asked::{Asked, Place};
use super::cursor::Cursor;
use crate::core::jobs::queue::{NOT_KEPT, Queues};
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Cause, Item, Mailbox, Saved, State};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_out::Why;
use crate::server::api::errors::Failure;
use crate::server::api::queues::bodies;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;

/// How many owners of a key a response names.
const MOST_OWNERS: usize = 8;

/// A job that matches the filter, unless its error was not kept.
pub(super) struct Found {
    pub(super) item: Item,
    /// The id by which the search goes on. For a named dead letter, that is the one with which it died.
    pub(super) position: u64,
    cause: Option<Cause>,
}

impl Found {
    fn saved(&self) -> Option<&Saved> {
        self.item.flow.as_ref()?.saved.as_deref()
    }

    pub(super) fn is_parent(&self) -> bool {
        self.saved().is_some_and(|it| it.children.is_some())
    }

    fn sleeps(&self) -> bool {
        let wait = self.saved().and_then(|it| it.mailbox.as_deref()).and_then(Mailbox::open_wait);
        wait.is_some_and(|it| it.name.is_empty())
    }

    /// Whether no time ends its delay.
    fn is_held(&self) -> bool {
        let life = self.item.flow.as_ref().and_then(|it| it.life.as_deref());
        self.item.state == State::Delayed
            && (self.saved().is_some_and(Saved::must_wait) && !self.sleeps()
                || life.is_some_and(|it| it.is_blocked || it.retry.is_some()))
    }
}

impl Bulk<'_> {
    /// The jobs of the next slice, and the position after which the search goes on in this place.
    pub(super) async fn search(&self, place: &Place) -> Result<(Vec<Found>, Option<u64>), Failure> {
        let (asked, at, after, end) =
            (self.asked.clone(), place.clone(), self.cursor.after, self.cursor.end());
        let read = move |it: &Queues| {
            let (items, next) = slice(it, &asked, &at, after);
            let items = Vec::from_iter(items.into_iter().filter(|(_, item)| item.id < end));
            let bare = items.iter().filter(|_| at.filter.is_about_content());
            let bare = Vec::from_iter(bare.map(|(_, item)| item.clone()));
            let unsure = it.needs_contents(&at.queue, &at.filter, &bare).then_some(bare);
            let found = |(position, item): (u64, Item)| Found {
                cause: it.cause_of(&at.queue, item.id),
                item,
                position,
            };
            (
                Vec::from_iter(items.into_iter().map(found)),
                unsure,
                next.filter(|next| end > 0 && (*next < end - 1 || !asked.ids.is_empty())),
            )
        };
        let (mut found, unsure, next) = self.changes.read(read).await?;
        if let Some(mut whole) = unsure {
            let replica = self.changes.service.executor.replica();
            bodies::complete_page(replica, &mut whole, self.changes.time_left()).await?;
            whole.retain(|item| place.filter.allows_content(&item.shown_content()));
            found.retain(|it| whole.binary_search_by_key(&it.item.id, |item| item.id).is_ok());
        }
        Ok((found, next))
    }
}

fn slice(
    queues: &Queues,
    asked: &Asked,
    place: &Place,
    after: u64,
) -> (Vec<(u64, Item)>, Option<u64>) {
    let Place { queue, filter, .. } = place;
    if asked.ids.is_empty() {
        // A job whose error was dropped can have had the wanted one, so the caller hears of it.
        let wider = if filter.error.is_some() {
            &Arc::new(Filter { error: None, ..Filter::clone(filter) })
        } else {
            filter
        };
        let (mut items, next) =
            queues.find_items(queue, wider, after, filter.is_about_content()).unwrap_or_default();
        items.retain(|it| {
            it.last_error.as_deref().is_some_and(|it| it == NOT_KEPT)
                || filter.allows_error(error_of(it))
        });
        return (items.into_iter().map(|item| (item.id, item)).collect(), next);
    }
    let rest = &asked.ids[asked.ids.partition_point(|id| *id <= after)..];
    let named = rest.iter().take(MAX_TOUCHED).filter_map(|&id| {
        let item = match *queue == asked.queue {
            true => queues.job_by_id(queue, id),
            false => queues.letter(queue, &asked.queue, id),
        };
        let is_letter = |it: &Item| it.past.as_ref().is_some_and(|it| it.source.is_some());
        let item = item
            .filter(|it| filter.states.allows(it.state) && (is_letter(it) || !place.has_letters));
        Some((id, item?.without_checkpoint()))
    });
    (named.collect(), (rest.len() > MAX_TOUCHED).then(|| rest[MAX_TOUCHED - 1]))
}

fn error_of(item: &Item) -> &str {
    item.last_error.as_deref().unwrap_or_default()
}

impl Asked {
    /// The jobs that the change applies to. It notes the others. The limit can end the slice early.
    pub(super) fn sift(
        &self,
        found: Vec<Found>,
        place: &Place,
        cursor: &mut Cursor,
        next: &mut Option<u64>,
        viewer: &Viewer,
    ) -> Vec<Found> {
        let (mut jobs, room) = (Vec::<Found>::new(), self.limit.saturating_sub(cursor.taken()));
        // The retry of a key means its newest job. It is no news that this one has outdated the others.
        let has_newer = self.is_retry()
            && self.filter.key.is_some()
            && found.iter().any(|it| !it.item.is_outdated);
        for job in found {
            if jobs.len() as u64 == room {
                *next = jobs.last().map(|it| it.position);
                break;
            }
            let is_live = !place.has_letters && job.item.state != State::Dead;
            let is_for_nothing = self.change == Change::Retry && is_live && !job.is_parent()
                || has_newer && job.item.is_outdated;
            // These have come, or have stopped running, since the first call.
            let is_new = match job.item.past.as_ref().and_then(|it| it.source.as_ref()) {
                Some(source) if place.queue != self.queue => {
                    cursor.ends.first().is_none_or(|end| source.id >= *end)
                }
                _ => cursor.running.binary_search(&job.item.id).is_ok(),
            };
            if is_for_nothing
                || is_new
                || self.spares_later_runs()
                    && !(is_live && self.change == Change::Retry)
                    && job.item.lease >= cursor.before_lease
            {
                continue;
            }
            match self.obstacle(&job, place) {
                Some(Why::Cancelled | Why::Expired) if !self.tells_of_causes => continue,
                Some(why) => cursor.note(why, 1),
                None => {
                    self.note_owner(&job, cursor, viewer);
                    jobs.push(job);
                    continue;
                }
            }
            cursor.seen += 1;
        }
        jobs
    }

    /// Whether it leaves a job alone that was delivered since the first call. That one was not counted, or has died again.
    pub(super) fn spares_later_runs(&self) -> bool {
        let Filter { states, error, error_pattern, .. } = &*self.filter;
        let is_about_error = error.is_some() || error_pattern.is_some();
        self.is_retry() || is_about_error || !states.allows(State::Ready)
    }

    fn obstacle(&self, job: &Found, place: &Place) -> Option<Why> {
        let flow = job.item.flow.as_deref();
        let is_dead = place.has_letters || job.item.state == State::Dead;
        let is_letter = job.item.past.as_ref().is_some_and(|it| it.source.is_some());
        let is_unnamed_handler = flow.is_some_and(|it| it.failure.is_some())
            && self.ids.is_empty()
            && self.filter.task.is_none();
        Some(match (self.change, job.cause) {
            _ if !place.filter.allows_error(error_of(&job.item)) => Why::ErrorNotKept,
            (_, Some(Cause::Cancelled)) if self.failed_only && is_dead => Why::Cancelled,
            (_, Some(Cause::Expired)) if self.failed_only && is_dead => Why::Expired,
            // A handler has the body of its job, so the filter of an earlier cancel finds it too. Without it, nothing undoes that job.
            (Change::Cancel, _) if is_unnamed_handler => Why::Handler,
            (Change::Remove, _) if is_unnamed_handler && self.filter.is_about_content() => {
                Why::Handler
            }
            (Change::Move, _)
                if self.to.as_ref().is_some_and(|to| job.item.must_go_back_instead(to)) =>
            {
                Why::MustGoBack
            }
            (Change::RetryNow, _) if job.is_held() => Why::Waiting,
            (Change::Move, _) if job.is_parent() || flow.is_some_and(|it| it.parent.is_some()) => {
                Why::InFlow
            }
            (Change::Move, _) if job.saved().is_some_and(Saved::must_wait) => Why::Waiting,
            (Change::Move, _) if self.to.is_none() && !is_letter => Why::NoSource,
            _ if !place.is_allowed => Why::NotAllowed,
            _ => return None,
        })
    }

    fn note_owner(&self, job: &Found, cursor: &mut Cursor, viewer: &Viewer) {
        if self.filter.key.is_none() {
            return;
        }
        // A job can have been stored without a scope.
        let (options, owners) = (job.item.content.options(), &mut cursor.sums.key_owners);
        let task = || String::from_utf8_lossy(job.item.content.task()).into_owned();
        let owner = options.key_scope.or(options.topic).map_or_else(task, |it| it.to_string());
        let owner = if viewer.has(Right::Read, &self.queue) {
            owner
        } else {
            format!("hidden task {}", owners.len() + 1)
        };
        if owners.len() < MOST_OWNERS && !owners.contains(&owner) {
            owners.push(owner);
        }
    }
}

impl Cursor {
    pub(super) fn count(&mut self, job: &Found, change: Change) {
        self.seen += 1;
        self.sums.found += 1;
        self.sums.parents += u64::from(job.is_parent());
        self.sums.sleeping += u64::from(change == Change::RetryNow && job.sleeps());
    }
}
