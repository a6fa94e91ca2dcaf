//! Finds a queue's dead jobs that are ready jobs: those in its dead-letter queue, and those that other queues have sent to it.

use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, tell};
use crate::client::{CallError, Filter, ItemState, QueueInfo};
use crate::net::proto::{DeadLetters, GetQueueReportRequest};

/// Where a queue's dead letters lie, as far as the caller may see them.
#[derive(Default)]
pub(crate) struct Places {
    pub(crate) all: Vec<DeadLetters>,
}

impl Places {
    /// It needs no particular right, so no refusal gets into the audit log.
    async fn of(caller: &Caller, queue: &str) -> Result<Self, CallError> {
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
        Ok(Self { all: report.dead_letters })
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
            // A letter that was cancelled is dead in its dead-letter queue.
            let filter =
                if place.source_queue.is_empty() { filter } else { filter.state(ItemState::Dead) };
            can_match.then(|| filter.state(ItemState::Ready))
        };
        self.all.iter().filter_map(|place| Some((place, search(place)?))).collect()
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
