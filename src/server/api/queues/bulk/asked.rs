//! A checked request of `ChangeJobs`, and the places in which its jobs can be.

use std::collections::BTreeSet;
use std::sync::Arc;

use prost::Message as _;
use twox_hash::XxHash3_64;

use super::cursor::Cursor;
use crate::core::jobs::queue::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::{State, StateSet, Way};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::{ChangeJobsRequest, ItemFilter};
use crate::server::api::errors::Failure;
use crate::server::api::queues::Check;
use crate::server::callers::Right;
use crate::server::monitor::{LETTER_DEPTH, Viewer};

const MOST_IDS: usize = 10_000;

/// See [`ChangeJobsRequest`].
#[derive(Clone)]
pub(super) struct Asked {
    pub(super) queue: Name,
    pub(super) change: Change,
    /// With the states that the change takes.
    pub(super) filter: Arc<Filter>,
    /// They rise.
    pub(super) ids: Arc<[u64]>,
    pub(super) to: Option<Name>,
    pub(super) way: Way,
    pub(super) dry_run: bool,
    pub(super) limit: u64,
    /// Whether a retry leaves out cancelled and expired jobs; and whether it says so, because the caller has not asked for that.
    pub(super) failed_only: bool,
    pub(super) tells_of_causes: bool,
    pub(super) with_descendants: bool,
    with_letters: bool,
    /// Whether the filter has no state that the change applies to.
    is_for_none: bool,
    needs_read: bool,
    is_for_all: bool,
}

/// A queue in which a request's jobs can be.
#[derive(Clone)]
pub(super) struct Place {
    pub(super) queue: Name,
    pub(super) filter: Arc<Filter>,
    /// Whether they are dead letters there.
    pub(super) has_letters: bool,
    /// Whether it is missing, or the caller may not search it.
    pub(super) is_hidden: bool,
    /// Whether the caller may change them.
    pub(super) is_allowed: bool,
}

impl Asked {
    pub(super) fn of(request: ChangeJobsRequest) -> Result<(Self, Cursor), Failure> {
        let (change, mut check, request_hash) =
            (request.change(), Check::default(), hash_of(&request));
        let is_filter_empty = request.filter == Some(ItemFilter::default());
        let ChangeJobsRequest {
            queue,
            filter,
            ids,
            dry_run,
            page_token,
            to_queue,
            mode,
            limit,
            ..
        } = request;
        let ChangeJobsRequest { failed_only, with_descendants, without_letters, .. } = request;
        let (queue, to) = (check.name("queue", queue), check.optional_name("to_queue", to_queue));
        let (given, way) = (filter.unwrap_or_default(), check.way(mode));
        let (is_for_all, has_states) = (given == ItemFilter::default(), !given.states.is_empty());
        let has_only_states =
            given == ItemFilter { states: given.states.clone(), ..Default::default() };
        let rest = ItemFilter { states: Vec::new(), key: String::new(), cause: 0, ..given.clone() };
        let (mut filter, ids) = (check.filter(given), BTreeSet::from_iter(ids));
        let is_retry = matches!(change, Change::Retry | Change::RetryNow);
        let cursor = Cursor::of_token(&page_token)
            .filter(|it| page_token.is_empty() || it.request_hash == request_hash);

        let is_named = !ids.is_empty() || filter.key.is_some();
        let applies: &[State] = match change {
            Change::Retry
                if with_descendants && is_named && way != Way::Restart && !failed_only =>
            {
                &State::ALL
            }
            Change::Retry => &[State::Dead],
            Change::RetryNow => &[State::Dead, State::Delayed],
            Change::Cancel if !is_named && !has_states => {
                &[State::Ready, State::Leased, State::Delayed]
            }
            Change::Move => &[State::Ready, State::Delayed],
            _ => &State::ALL,
        };
        let states = Vec::from_iter(applies.iter().copied().filter(|it| filter.states.allows(*it)));
        for (field, is_wrong, why) in [
            ("change", change == Change::Unspecified, "must be a change, such as CHANGE_RETRY"),
            (
                "ids",
                !ids.is_empty() && !has_only_states,
                "is set, so the filter can have only states",
            ),
            ("ids", ids.len() > MOST_IDS, "may have up to 10000 numbers"),
            (
                "to_queue",
                to.is_some() && change != Change::Move,
                "is set, but the change is no move",
            ),
            (
                "to_queue",
                to.as_ref() == Some(&queue),
                "is the queue itself, but must be another one",
            ),
            (
                "mode",
                way != Way::ByTask && !is_retry && (change != Change::Move || to.is_some()),
                "is only for a retry, or a move back",
            ),
            ("failed_only", failed_only && !is_retry, "is set, but the change is no retry"),
            (
                "page_token",
                cursor.is_none(),
                "is not a token of a call before, with the same queue, change and jobs",
            ),
            // A variable that is not set must not come to mean all jobs.
            (
                "filter",
                is_filter_empty && matches!(change, Change::Cancel | Change::Remove),
                "is empty: leave it out to take all jobs",
            ),
        ] {
            if is_wrong {
                check.wrong(field, why);
            }
        }
        check.finish().map_err(Failure::Invalid)?;

        let tells_of_causes = is_retry && !failed_only && !is_named && filter.death.cause.is_none();
        // To remove a whole queue is no reason to touch another one.
        let (is_whole, is_for_none) = (is_for_all && ids.is_empty(), states.is_empty());
        let with_letters =
            !without_letters && states.contains(&State::Dead) && (is_retry || !is_whole);
        filter.states = if states.len() == State::ALL.len() {
            StateSet::default()
        } else {
            states.into_iter().collect()
        };
        let asked = Self {
            queue: Name::from(&*queue),
            change,
            filter: Arc::new(filter),
            ids: ids.into_iter().collect(),
            to: to.map(|it| Name::from(&*it)),
            way,
            dry_run,
            limit: if limit == 0 { u64::MAX } else { limit },
            failed_only: failed_only || tells_of_causes,
            tells_of_causes,
            with_descendants,
            with_letters,
            is_for_none,
            needs_read: rest != ItemFilter::default(),
            is_for_all: is_whole && limit == 0,
        };
        Ok((asked, Cursor { request_hash, ..cursor.unwrap_or_default() }))
    }

    pub(super) fn is_retry(&self) -> bool {
        matches!(self.change, Change::Retry | Change::RetryNow)
    }

    pub(super) fn empties_queue(&self) -> bool {
        self.change == Change::Remove && self.is_for_all && !self.dry_run
    }

    /// The queues on which the caller needs the permission `read`. A count would otherwise tell what their jobs hold.
    pub(super) fn reads(&self) -> impl Iterator<Item = Box<str>> {
        let own = self.needs_read.then(|| self.queue.to_string().into());
        own.into_iter().chain(self.filter.parent.clone().map(|(queue, _)| queue))
    }

    /// Its own jobs come first, then the dead letters that it has, and then those in each further dead-letter queue.
    pub(super) fn places(&self, queues: &Queues, viewer: &Viewer) -> Vec<Place> {
        if self.is_for_none {
            return Vec::new();
        }
        let (queue, filter) = (self.queue.clone(), Arc::clone(&self.filter));
        let mut places =
            vec![Place { queue, filter, has_letters: false, is_hidden: false, is_allowed: true }];
        // A search for dead jobs misses the letters in the queue itself, because those are ready. A retry sends them back.
        let has_own = self.is_retry() || !self.filter.states.allows(State::Ready);
        let (mut next, mut seen) = (self.with_letters.then(|| self.queue.clone()), Vec::new());
        while let Some(queue) =
            next.take().filter(|it| seen.len() <= LETTER_DEPTH && !seen.contains(it))
        {
            let is_own = queue == self.queue;
            let source: Box<str> = if is_own { "".into() } else { self.queue.to_string().into() };
            // A letter that was cancelled is dead in its dead-letter queue.
            let states: &[State] = match self.change {
                _ if is_own => &[State::Ready],
                Change::Remove => &[],
                _ => &[State::Ready, State::Dead],
            };
            let mut filter =
                Filter { states: states.iter().copied().collect(), ..Filter::clone(&self.filter) };
            let wanted = filter.death.queue.get_or_insert_with(|| source.clone());
            let can_match = if is_own { has_own } else { *wanted == source || wanted.is_empty() };
            if !is_own {
                *wanted = source;
            }
            let may_search = viewer.has(Right::Read, &queue)
                || !self.needs_read && viewer.has(Right::Manage, &queue);
            let is_hidden = !is_own && (queues.next_id_of(&queue) == 0 || !may_search);
            let may_return =
                viewer.has(Right::Work, &queue) && (is_own || viewer.has(Right::Push, &self.queue));
            let is_allowed = viewer.has(Right::Manage, &queue) && (may_return || !self.is_retry());
            next = queues.dead_queue_of(&queue).filter(|_| !is_hidden);
            seen.push(queue.clone());
            places.extend(can_match.then(|| Place {
                queue,
                filter: Arc::new(filter),
                has_letters: true,
                is_hidden,
                is_allowed,
            }));
        }
        places
    }
}

/// Of all that says which jobs a request means, and what becomes of them.
fn hash_of(
    ChangeJobsRequest { queue, change, filter, ids, to_queue, .. }: &ChangeJobsRequest,
) -> u64 {
    let (queue, to_queue, ids, mut filter) =
        (queue.clone(), to_queue.clone(), ids.clone(), filter.clone());
    // A map has no fixed order.
    let headers = BTreeSet::from_iter(filter.iter_mut().flat_map(|it| it.headers.drain()));
    let meant =
        ChangeJobsRequest { queue, change: *change, filter, ids, to_queue, ..Default::default() };
    XxHash3_64::oneshot(&[meant.encode_to_vec(), format!("{headers:?}").into_bytes()].concat())
}
