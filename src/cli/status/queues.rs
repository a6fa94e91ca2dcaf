//! The queues that need an operator. The replicas' own statuses say nothing of single queues.

use serde_json::{Value, json};

use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::lookup::motion::keeps_failing;
use crate::client::Client;
use crate::model::text::shown_apart;
use crate::net::proto::{ListQueueStatusesRequest, QueueStatus, Stall};

/// How many pages of queues are looked at, of 1,000 each.
pub(super) const PAGES: usize = 10;
/// A deploy, an autoscaler or a worker that cron starts can take some minutes. The alert `FTQueueItemsWait` waits as long.
const UNSERVED_MS: u64 = 600_000;

/// By the queues' names. What this replica does not tell in time is left out.
pub(super) async fn ask(client: &Client) -> Vec<QueueStatus> {
    let mut queues = Vec::new();
    let mut request = ListQueueStatusesRequest { page_size: 1_000, ..Default::default() };
    for _ in 0..PAGES {
        let Ok(page) = client.read(request.clone()).await else { break };
        queues.extend(page.queues);
        request.after = page.next_after;
        if request.after.is_empty() {
            break;
        }
    }
    queues
}

pub(super) const fn is_full(queue: &QueueStatus) -> bool {
    queue.at_limit
}

pub(super) const fn holds_jobs_back(queue: &QueueStatus) -> bool {
    queue.paused && queue.ready > 0
}

/// Paused queues and dead-letter queues have other hindrances. A backlog can be old though its workers have only just stopped.
pub(super) fn lacks_workers(queue: &QueueStatus) -> bool {
    queue.hindrance == "no_worker"
        && queue.oldest_ms.is_some_and(|age| age >= UNSERVED_MS)
        && queue.asked_ms.is_none_or(|ago| ago >= UNSERVED_MS)
}

pub(super) const fn has_dead_jobs(queue: &QueueStatus) -> bool {
    queue.dead > 0 || queue.dead_letters > 0
}

pub(super) fn names(queues: &[QueueStatus], is_meant: fn(&QueueStatus) -> bool) -> Vec<&str> {
    queues.iter().filter(|it| is_meant(it)).map(|it| it.name.as_str()).collect()
}

fn stalls(queues: &[QueueStatus]) -> Vec<(&str, &Stall)> {
    queues.iter().filter_map(|it| Some((it.name.as_str(), it.stall.as_ref()?))).collect()
}

pub(super) fn stall_objects(queues: &[QueueStatus]) -> Vec<Value> {
    let object = |(queue, Stall { cause, item_id, .. }): (&str, &Stall)| json!({ "queue": queue, "cause": cause, "item_id": item_id });
    stalls(queues).into_iter().map(object).collect()
}

/// One for each cause.
pub(super) fn paragraphs(queues: &[QueueStatus], cures: impl Fn(&[&str]) -> String) -> Vec<String> {
    let mut paragraphs = Vec::new();
    if let [first, others @ ..] = &names(queues, is_full)[..] {
        paragraphs.push(format!(
            "New jobs do not fit into {}, or did not in the last minute. Dead jobs count too. \
             `ftqueue set {}` shows the limits.",
            first_of(first, others),
            quoted_visibly(first)
        ));
    }
    if let [first, others @ ..] = &names(queues, holds_jobs_back)[..] {
        let cures = cures(&names(queues, holds_jobs_back));
        paragraphs
            .push(format!("Jobs of {} wait for a pause to end.{cures}", first_of(first, others)));
    }
    if let [first, others @ ..] = &names(queues, lacks_workers)[..] {
        paragraphs.push(format!(
            "Jobs of {} have waited for {} minutes or more, and no worker asks for them. Start a worker. \
             If `ftqueue workers` shows one, its other queues take all its slots.",
            first_of(first, others),
            UNSERVED_MS / 60_000
        ));
    }
    if let [first, others @ ..] = &names(queues, keeps_failing)[..] {
        paragraphs.push(format!(
            "Many attempts have failed in {} in the last minute. `ftqueue tasks {name}` shows their errors. \
             If that goes on, `ftqueue pause {name}` keeps jobs from using up their attempts.",
            first_of(first, others),
            name = quoted_visibly(first)
        ));
    }
    let dead = |queue: &QueueStatus| queue.dead.saturating_add(queue.dead_letters);
    if let Some(worst) = queues.iter().filter(|it| has_dead_jobs(it)).max_by_key(|it| dead(it)) {
        let mut others = names(queues, has_dead_jobs);
        others.retain(|it| *it != worst.name);
        let total = queues.iter().map(dead).fold(0, u64::saturating_add);
        paragraphs.push(format!(
            "{total} {} dead in {}. `ftqueue tasks {name}` shows why, and `ftqueue retry {name} --failed` retries failed jobs. \
             They keep their finished steps: if a failure handler has undone those, retry with --from-start instead.",
            if total == 1 { "job is" } else { "jobs are" },
            first_of(&worst.name, &others),
            name = quoted_visibly(&worst.name)
        ));
    }
    let mut stalls = stalls(queues);
    stalls.sort_by_key(|(_, stall)| &stall.cause);
    for same in stalls.chunk_by(|one, next| one.1.cause == next.1.cause) {
        let (queue, Stall { waits_for, advice, item_id, .. }) = same[0];
        paragraphs.push(format!(
            "Jobs of {} wait for {waits_for}. {advice} See `ftqueue peek {} --id {item_id}`.",
            first_of(queue, &Vec::from_iter(same[1..].iter().map(|it| it.0))),
            quoted_visibly(queue)
        ));
    }
    paragraphs
}

/// The advice is for the first queue, so a few others are named too.
pub(super) fn first_of(queue: &str, others: &[&str]) -> String {
    let name = shown_apart(queue);
    match others {
        [] => name,
        [other] => format!("{name} and {}", shown_apart(other)),
        [one, other] => format!("{name}, {} and {}", shown_apart(one), shown_apart(other)),
        _ => format!("{name} and {} other queues", others.len()),
    }
}
