//! How a result is kept: as a delayed item in a queue of results. docs/reference/results.md has the format.
//!
//! It is stored with its job's ack. So a job that has left its queue has a result, or never gets one. A failure is not written:
//! the dead job is its record, even if no worker saw it die.

use std::collections::HashMap;
use std::time::Duration;

use super::scopes::shortened;
use super::times::duration;
use crate::model::operation::RESULTS;
use crate::model::operation::work::limits::MAX_AHEAD;
use crate::model::operation::work::{Content, Item};
use crate::net::proto::{JobResult, NewItem, NewResult, Progress};

const TASK: &str = "task";
const TYPED: &str = "ftqueue-typed";
const PROGRESS: &str = "ftqueue-progress";

/// The queue for the results of another.
pub(super) fn queue_of(queue: &str) -> String {
    shortened(&format!("{RESULTS}{queue}")).to_string()
}

/// The key of a job's result.
pub(super) fn key_of_result(id: u64) -> String {
    format!("id/{id}")
}

/// The key of the link from a job's key to its id.
pub(super) fn key_of_link(key: &str) -> String {
    shortened(&format!("key/{key}")).to_string()
}

/// The result of a job under the id that its sender knows, and the link if it has a key. If it has returned as a dead letter,
/// there is also a copy for its present id.
pub(super) fn items(job: &Item, result: &NewResult) -> (Vec<NewItem>, Option<NewItem>) {
    // Ready items would look like a backlog.
    let delay = Some(duration(Duration::from_millis(MAX_AHEAD)));
    let kept = NewItem { delay, max_age: result.keep, ..NewItem::default() };
    let task = task_of(job, result);
    let progress = result.progress.or_else(|| last_progress(job));
    let progress = progress.map(|it| format!("{}/{}", it.done, it.total)).unwrap_or_default();
    let headers = [(TASK, task), (TYPED, result.typed.clone()), (PROGRESS, progress)];
    let headers = headers.into_iter().filter(|(_, value)| !value.is_empty());
    let headers: HashMap<_, _> = headers.map(|(name, value)| (name.to_owned(), value)).collect();
    let options = job.content.options();
    let link = options.key.map(|key| NewItem {
        key: key_of_link(&key),
        key_scope: options.key_scope.as_deref().unwrap_or_default().to_owned(),
        text: job.first_id().to_string(),
        replace: true,
        ..kept.clone()
    });
    let key = key_of_result(job.first_id());
    let value = NewItem { key, text: result.json.clone(), headers, ..kept };
    let copy =
        (job.id != job.first_id()).then(|| NewItem { key: key_of_result(job.id), ..value.clone() });
    ([value].into_iter().chain(link).collect(), copy)
}

/// The task that has returned a result.
pub(super) fn task_of(job: &Item, result: &NewResult) -> String {
    match &*result.task {
        "" => String::from_utf8_lossy(job.shown_content().task()).into_owned(),
        task => task.to_owned(),
    }
}

/// All children of a job that has succeeded have passed.
fn last_progress(job: &Item) -> Option<Progress> {
    let saved = job.flow.as_ref()?.saved.as_ref()?;
    let all = saved.children.map(|it| it.numbers().iter().sum());
    let own = saved.progress.map(|it| Progress { done: it.done, total: it.total });
    own.or_else(|| all.map(|total| Progress { done: total, total }))
}

/// The id to which a link leads.
pub(super) fn linked_id(link: &Item) -> Option<u64> {
    link.content.integer()?.try_into().ok()
}

/// Whether a result's time has passed. The cluster can be late in removing it.
pub(super) fn is_over(result: &Item, now: u64) -> bool {
    result.content.options().removal(result.content.push_time()).is_some_and(|end| end <= now)
}

/// What [`items`] has stored. Anybody who may push to the queue of results can have written it.
pub(super) fn read(result: &Content) -> (JobResult, Option<Progress>) {
    let headers: HashMap<_, _> = result.headers().into_iter().collect();
    let header = |name| headers.get(name).copied().unwrap_or_default();
    let progress = header(PROGRESS).split_once('/').and_then(|(done, total)| {
        Some(Progress { done: done.parse().ok()?, total: total.parse().ok()? })
    });
    let result = JobResult {
        json: String::from_utf8_lossy(result.body()).into_owned(),
        task: header(TASK).to_owned(),
        typed: header(TYPED).to_owned(),
        lost: result.stub().is_some(),
    };
    (result, progress)
}
