//! Finds jobs by a filter, and retries, cancels or removes them.

use std::time::SystemTime;

use super::{ItemState, Job, Page, RetryMode, number, page};
use crate::client::{Answered, CallError, Client};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::net::proto::change_items_request::Action;
use crate::net::proto::{
    self, ChangeItemsRequest, FindItemsRequest, ItemFilter, JobId, item_filter,
};

/// Which jobs are meant. A job must match all that is given, so the default matches all jobs.
#[derive(Clone, PartialEq, Default, Debug)]
pub struct Filter(pub(crate) ItemFilter);

impl Filter {
    /// It is in this state, or in another one that is given in this way.
    #[must_use]
    pub fn state(mut self, state: ItemState) -> Self {
        self.0.states.push(number(Some(state)));
        self
    }

    /// It has this [task](Job::task): up to 1,000 bytes; empty for any.
    #[must_use]
    pub fn task(mut self, task: impl Into<String>) -> Self {
        self.0.task = task.into();
        self
    }

    /// Its body contains this text, in the same case: up to 1,000 bytes.
    #[must_use]
    pub fn body(mut self, part: impl Into<String>) -> Self {
        self.0.body = part.into();
        self
    }

    /// It has this group: up to 100 bytes; empty for any.
    #[must_use]
    pub fn group(mut self, group: impl Into<String>) -> Self {
        self.0.group = group.into();
        self
    }

    /// It has this key: up to 100 bytes; empty for any.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> Self {
        self.0.key = key.into();
        self
    }

    /// Its last error contains this text, in the same case.
    #[must_use]
    pub fn error(mut self, part: impl Into<String>) -> Self {
        self.0.error = part.into();
        self
    }

    /// It has this header. A filter can have up to 16.
    #[must_use]
    pub fn header(mut self, key: impl Into<String>, value: impl Into<String>) -> Self {
        self.0.headers.insert(key.into(), value.into());
        self
    }

    /// It was sent at this time or later.
    #[must_use]
    pub fn since(mut self, time: SystemTime) -> Self {
        self.0.since_time = Some(time.into());
        self
    }

    /// It was sent before this time.
    #[must_use]
    pub fn before(mut self, time: SystemTime) -> Self {
        self.0.before_time = Some(time.into());
        self
    }

    /// It died of this: it is dead, or a dead letter.
    #[must_use]
    pub fn cause(mut self, cause: Cause) -> Self {
        self.0.set_cause(match cause {
            Cause::Failed => item_filter::Cause::Failed,
            Cause::Expired => item_filter::Cause::Expired,
            Cause::Cancelled => item_filter::Cause::Cancelled,
        });
        self
    }

    /// It is a child of this job. This needs the permission `read` on the parent's queue too.
    #[must_use]
    pub fn parent(mut self, queue: impl Into<String>, id: u64) -> Self {
        self.0.parent = Some(JobId { queue: queue.into(), id });
        self
    }

    /// It has started children.
    #[must_use]
    pub fn has_children(mut self) -> Self {
        self.0.has_children = true;
        self
    }

    /// It is a dead letter with this [source](Job::source); empty for any.
    #[must_use]
    pub fn source(mut self, queue: impl Into<String>) -> Self {
        self.0.source_queue = Some(queue.into());
        self
    }
}

/// Why a job died.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Cause {
    /// Its last attempt failed, or its worker gave it up.
    Failed,
    /// Its time to live ended.
    Expired,
    /// It was cancelled.
    Cancelled,
}

/// Jobs of one queue, for [`Client::change_jobs`]. [`Client::select_jobs`] gives one, and ids can be collected into one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Selection {
    ids: Vec<u64>,
    /// Those of the filter, which are checked again.
    states: Vec<i32>,
    /// The first lease after the search began; 0 without a search.
    next_lease: u64,
    /// Whether a retry leaves out cancelled and expired jobs.
    failed_only: bool,
    pub(super) mode: proto::RetryMode,
}

impl Selection {
    /// How those with saved work go on after a retry, or after a move back to their source.
    #[must_use]
    pub fn retry_mode(self, mode: RetryMode) -> Self {
        Self { mode: mode.into(), ..self }
    }

    /// The jobs' ids, rising.
    pub fn ids(&self) -> &[u64] {
        &self.ids
    }
}

impl FromIterator<u64> for Selection {
    fn from_iter<I: IntoIterator<Item = u64>>(ids: I) -> Self {
        let mut ids = Vec::from_iter(ids);
        ids.sort_unstable();
        ids.dedup();
        Self {
            ids,
            states: Vec::new(),
            next_lease: 0,
            failed_only: false,
            mode: proto::RetryMode::Unspecified,
        }
    }
}

/// What [`Client::change_jobs`] does.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Change {
    /// Dead jobs return, each with its whole flow. Their attempts count from 0. A cancelled or expired job returns only if its
    /// id, its [key](Filter::key) or its [cause](Filter::cause) was given. [`Client::left_dead`] says why others stay dead.
    Retry,
    /// The same, and delayed jobs become ready at once.
    RetryNow,
    /// Jobs and their descendants become dead, with the error `cancelled`. A [`Worker`](crate::Worker) stops such a job within about 2 s.
    Cancel,
    /// Jobs are removed with their descendants. One that others wait for is cancelled, and leaves once it is settled.
    Remove,
}

/// Filters.
///
/// ```no_run
/// # async fn run(client: ftqueue::Client) -> Result<(), ftqueue::CallError> {
/// use ftqueue::{Change, Filter, ItemState};
///
/// let outage = Filter::default().state(ItemState::Dead).error("HTTP 503");
/// let selected = client.select_jobs("hooks", &outage).await?;
/// println!("retrying {} jobs", selected.ids().len());
/// client.change_jobs("hooks", Change::Retry, &selected, |_| {}).await?;
///
/// client.change_jobs("hooks", Change::Cancel, &[17].into_iter().collect(), |_| {}).await?;
/// # Ok(())
/// # }
/// ```
impl Client {
    /// A page of the jobs that match a filter, by id: up to `size`, which is 1,000 at most, beginning where the page before
    /// ended (its `next`). A page can be short or empty though more follow. Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue.
    pub async fn find_jobs(
        &self,
        queue: &str,
        filter: &Filter,
        size: u32,
        after: Option<&str>,
    ) -> Result<Answered<Page<Job>>, CallError> {
        let (page_size, page_token) = page(size, after);
        let request = FindItemsRequest { page_size, page_token, ..request(queue, filter) };
        self.call(request)
            .await
            .typed(|answer| Some(Page::new(answer.items, answer.next_page_token)))
    }

    /// All jobs that match a filter. They take 8 bytes of memory each. Changes nothing.
    ///
    /// # Errors
    /// As [`Self::find_jobs`].
    pub async fn select_jobs(&self, queue: &str, filter: &Filter) -> Result<Selection, CallError> {
        let mut request = FindItemsRequest { ids_only: true, ..request(queue, filter) };
        let (mut ids, mut next_lease) = (Vec::new(), u64::MAX);
        loop {
            let page = self.call(request.clone()).await.typed(Some)?.answer;
            ids.extend(page.ids);
            (request.page_token, next_lease) =
                (page.next_page_token, page.next_lease.min(next_lease));
            if request.page_token.is_empty() {
                let ItemFilter { states, key, cause, .. } = &filter.0;
                let (failed_only, mode) =
                    (key.is_empty() && *cause == 0, proto::RetryMode::Unspecified);
                return Ok(Selection {
                    ids,
                    states: states.clone(),
                    next_lease,
                    failed_only,
                    mode,
                });
            }
        }
    }

    /// Changes the selected jobs, 1,000 at a time, and gives how many it changed. After each step, `progress` gets how many
    /// it has gone through, and how many of those it changed.
    ///
    /// A job is left alone if it has left the states of its filter. So is a job for a retry that has run since it was
    /// selected. So each job is changed once, also if an answer is lost. The count then lacks the jobs of that step.
    ///
    /// # Errors
    /// A [`CallError`]; its reason is `QUEUE_NOT_FOUND` if there is no such queue. What earlier steps did stays.
    pub async fn change_jobs(
        &self,
        queue: &str,
        change: Change,
        selected: &Selection,
        mut progress: impl FnMut((u64, u64)),
    ) -> Result<u64, CallError> {
        let mut request = ChangeItemsRequest {
            queue: queue.to_owned(),
            states: selected.states.clone(),
            ..Default::default()
        };
        request.set_action(match change {
            Change::Retry => Action::Retry,
            Change::RetryNow => Action::RetryNow,
            Change::Cancel => Action::Cancel,
            Change::Remove => Action::Remove,
        });
        if matches!(change, Change::Retry | Change::RetryNow) {
            (request.before_lease, request.failed_only) =
                (selected.next_lease, selected.failed_only);
            request.set_mode(selected.mode);
        }
        let (mut seen, mut changed) = (0, 0);
        for ids in selected.ids.chunks(MAX_TOUCHED) {
            let request = ChangeItemsRequest { ids: ids.to_vec(), ..request.clone() };
            let answer = self.call(request).await.typed(Some)?.answer;
            self.note_skipped(answer.skipped, answer.left_dead);
            changed += u64::from(answer.changed);
            seen += ids.len() as u64;
            progress((seen, changed));
        }
        Ok(changed)
    }
}

fn request(queue: &str, filter: &Filter) -> FindItemsRequest {
    FindItemsRequest {
        queue: queue.to_owned(),
        filter: Some(filter.0.clone()),
        ..Default::default()
    }
}
