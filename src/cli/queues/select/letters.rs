//! Finds a queue's dead jobs that are ready jobs: those in its dead-letter queue, and those that other queues have sent to it.

use std::collections::BTreeSet;

use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, tell};
use crate::client::{CallError, Change, Filter, ItemState, QueueInfo, RetryMode, Selection};
use crate::model::operation::work::limits::{HANDLER, MAX_TOUCHED};
use crate::net::proto::{DeadLetters, GetQueueReportRequest, ListTasksRequest};

/// Dead letters, with the names of the queues that have them.
pub(crate) type Letters = Vec<(String, Selection)>;

/// Where a queue's dead letters lie, as far as the caller may see them.
#[derive(Default)]
pub(crate) struct Places {
    pub(crate) all: Vec<DeadLetters>,
    /// How many letters `select` has left out, because the caller may not retry them.
    pub(crate) barred: u64,
}

impl Places {
    /// It needs no particular right, so no refusal gets into the audit log.
    pub(crate) async fn of(caller: &Caller, queue: &str) -> Result<Self, CallError> {
        // This also brings the replica up to date for the report.
        let Some(found) = caller.client.describe_queue(queue).await? else {
            return Ok(Self::default());
        };
        let report = caller.client.read(GetQueueReportRequest { name: queue.to_owned() }).await?;
        let is_hidden =
            |name: &&str| *name != queue && report.dead_letters.iter().all(|it| it.queue != *name);
        if let Some(name) = found.dead_queue().filter(is_hidden).map(named) {
            caller.hint(&format!("the dead-letter queue {name} is left out: it is missing, or you lack the permission `read`"));
        }
        Ok(Self { all: report.dead_letters, barred: 0 })
    }

    /// Where a filter finds more than it does in the queue itself. Unless it `has_state`, it finds the letters in that queue anyway.
    pub(crate) async fn beyond(
        caller: &Caller,
        queue: &str,
        has_state: bool,
    ) -> Result<Self, CallError> {
        // The report can take long, and most queues have no dead-letter queue.
        let has_none = |it: QueueInfo| it.dead_queue().is_none();
        if !has_state && caller.client.describe_queue(queue).await?.is_none_or(has_none) {
            return Ok(Self::default());
        }
        let mut places = Self::of(caller, queue).await?;
        places.all.retain(|it| it.queue != queue || has_state);
        Ok(places)
    }

    /// Each place, with the filter that finds there what this one would find among dead jobs.
    pub(crate) fn searches(&self, filter: &Filter) -> Vec<(&DeadLetters, Filter)> {
        let search = |place: &DeadLetters| {
            let mut filter = filter.clone();
            filter.0.states.clear();
            let source = filter.0.source_queue.get_or_insert_with(|| place.source_queue.clone());
            let can_match = place.source_queue.is_empty() || *source == place.source_queue;
            can_match.then(|| filter.state(ItemState::Ready))
        };
        self.all.iter().filter_map(|place| Some((place, search(place)?))).collect()
    }

    /// The letters that match, and that the caller may retry. If there are `ids`, they have or had one of those in the queue.
    pub(crate) async fn select(
        &mut self,
        caller: &Caller,
        filter: &Filter,
        ids: &[u64],
    ) -> Result<Letters, CallError> {
        let (mut letters, mut barred) = (Vec::new(), 0);
        for (place, mut filter) in self.searches(filter) {
            let mut found = Vec::new();
            if ids.is_empty() || place.source_queue.is_empty() {
                found.extend_from_slice(
                    caller.client.select_jobs(&place.queue, &filter).await?.ids(),
                );
                found.retain(|id| ids.is_empty() || ids.binary_search(id).is_ok());
            } else {
                for ids in ids.chunks(MAX_TOUCHED) {
                    filter.0.source_ids = ids.to_vec();
                    found.extend_from_slice(
                        caller.client.select_jobs(&place.queue, &filter).await?.ids(),
                    );
                }
            }
            if place.may_retry {
                letters.push((place.queue.clone(), Selection::from_iter(found)));
            } else if !found.is_empty() {
                barred += found.len() as u64;
                caller.hint(&format!(
                    "{}: a retry needs `manage` and `work` there, and `push` on the source",
                    left_in(place, found.len() as u64)
                ));
            }
        }
        self.barred = barred;
        Ok(letters)
    }
}

/// The letters that a queue has in its dead-letter queue. None if the caller cannot learn that.
pub(crate) async fn elsewhere(caller: &Caller, queue: &str) -> Vec<DeadLetters> {
    // This also brings the replica up to date for the report.
    let found = caller.client.describe_queue(queue).await.ok().flatten();
    if found.is_none_or(|it| it.dead_queue().is_none()) {
        return Vec::new();
    }
    let report = caller.client.read(GetQueueReportRequest { name: queue.to_owned() }).await;
    let all = report.into_iter().flat_map(|it| it.dead_letters);
    all.filter(|it| it.queue != queue && it.count > 0).collect()
}

/// Commands look for a queue's letters only in its present dead-letter queue.
pub(crate) fn warn_if_left(queue: &QueueInfo, before: &[DeadLetters]) {
    for place in before.iter().filter(|it| queue.dead_queue() != Some(&it.queue)) {
        let [place_name, source] = [&place.queue, &queue.name].map(|it| quoted_visibly(it));
        tell(&format!(
            "warning: {}, where `retry {source}` and `status` no longer look: to retry, run `ftqueue move {place_name} --back --source {source}`",
            left_in(place, place.count)
        ));
    }
}

/// Such as `2 dead letters stay in failed`.
fn left_in(place: &DeadLetters, count: u64) -> String {
    let stay = if count == 1 { "letter stays" } else { "letters stay" };
    format!("{count} dead {stay} in {}", named(&place.queue))
}

pub(crate) fn count(letters: &Letters) -> u64 {
    letters.iter().map(|(_, selected)| selected.ids().len() as u64).sum()
}

/// Moves letters back to their sources, as many as fit. `progress` gets how many more have moved.
pub(crate) async fn retry(
    caller: &Caller,
    letters: &Letters,
    mode: Option<RetryMode>,
    mut progress: impl FnMut(u64),
) -> Result<(), CallError> {
    for (queue, selected) in letters {
        let (mut rest, mut most) = (selected.ids(), MAX_TOUCHED);
        while !rest.is_empty() {
            let (ids, later) = rest.split_at(most.min(rest.len()));
            let step = mode.into_iter().fold(ids.iter().copied().collect(), Selection::retry_mode);
            match caller.client.move_selected(queue, None, &step, |it| progress(it.moved)).await {
                Ok(_) => (rest, most) = (later, MAX_TOUCHED.min(2 * most)),
                // A step moves whole or not at all, so a small queue would never get its letters back.
                Err(error) if is_at_limit(&error) && ids.len() > 1 => most = ids.len() / 2,
                Err(error) => return Err(error),
            }
        }
    }
    Ok(())
}

/// The letters that a queue has in its dead-letter queue, and that match a filter of dead jobs. They had one of the `ids`, if any.
/// As in the queue itself, a filter finds failure handlers only by their task.
pub(crate) async fn of_queue(
    caller: &Caller,
    queue: &str,
    (filter, ids): (&Filter, &[u64]),
) -> Result<Letters, CallError> {
    let (client, mut letters) = (&caller.client, Letters::new());
    for (place, mut filter) in Places::beyond(caller, queue, false).await?.searches(filter) {
        for some in ids.chunks(MAX_TOUCHED) {
            filter.0.source_ids = some.to_vec();
            letters.push((place.queue.clone(), client.select_jobs(&place.queue, &filter).await?));
        }
        if ids.is_empty() {
            let mut found = client.select_jobs(&place.queue, &filter).await?;
            leave_out_handlers(caller, (queue, &place.queue), &filter, &mut found).await?;
            letters.push((place.queue.clone(), found));
        }
    }
    Ok(letters)
}

/// Leaves out the failure handlers of `queue` that a filter has found in `place`, unless it names a task. A handler has the body
/// of its job, so the filter of an earlier cancel finds it too. Without it, nothing undoes that job.
pub(crate) async fn leave_out_handlers(
    Caller { client, .. }: &Caller,
    (queue, place): (&str, &str),
    filter: &Filter,
    found: &mut Selection,
) -> Result<(), CallError> {
    if found.ids().is_empty() || !filter.0.task.is_empty() {
        return Ok(());
    }
    let settings = client.get_queue(queue).await?.answer;
    let mut tasks =
        BTreeSet::from_iter(settings.on_failure().iter().map(|task| format!("{task}{HANDLER}")));
    // A job can get a handler before its queue knows of that.
    let list =
        client.read(ListTasksRequest { queue: queue.to_owned(), ..Default::default() }).await?;
    tasks.extend(list.tasks.into_iter().map(|it| it.task).filter(|it| it.ends_with(HANDLER)));
    for task in tasks {
        found.leave_out(&client.select_jobs(place, &filter.clone().task(task)).await?);
    }
    Ok(())
}

pub(crate) fn is_at_limit(error: &CallError) -> bool {
    error.reason() == "QUEUE_AT_LIMIT"
}

/// As [`retry`], to cancel or remove them.
pub(crate) async fn change(
    caller: &Caller,
    change: Change,
    letters: &Letters,
    mut progress: impl FnMut(u64),
) -> Result<(), CallError> {
    for (queue, selected) in letters {
        let mut before = 0;
        let note =
            |(_, changed): (u64, u64)| progress(changed - std::mem::replace(&mut before, changed));
        caller.client.change_jobs(queue, change, selected, note).await?;
    }
    Ok(())
}
