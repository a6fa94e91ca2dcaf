//! Finds blocked schedules. No call lists those of all queues, and each call is written to the log, so the search is limited.

use tokio::task::JoinSet;
use tokio::time::timeout;

use super::{Blocked, Cause};
use crate::cli::queues::common::caller::AT_ONCE;
use crate::cli::queues::lookup::schedules::{all, is_overdue};
use crate::cli::status::TIMEOUT;
use crate::client::{Client, Job, Schedule, Target};
use crate::net::proto::{QueueStatus, StatusResponse};

/// How many queues are searched.
pub(super) const MOST_QUEUES: usize = 256;
/// The libraries keep results and releases there, as delayed jobs. These queues have no schedules.
const INTERNAL: &str = "ftqueue.";

/// By queue and name. What the caller cannot read is left out. Also gives how many queues the limits have left unsearched.
pub(in crate::cli::status) async fn ask(
    client: &Client,
    replica: &StatusResponse,
    queues: &[QueueStatus],
) -> (Vec<Blocked>, usize) {
    let (total, mut seen, mut blocked) = (count_in_cluster(replica), 0, Vec::<Blocked>::new());
    let suspects = suspects(queues);
    let mut unsearched = suspects.len();
    let search = async {
        for some in suspects[..suspects.len().min(MOST_QUEUES)].chunks(AT_ONCE) {
            if seen >= total {
                break;
            }
            let mut calls = JoinSet::new();
            for queue in some {
                calls.spawn(of_queue(client.clone(), (*queue).clone()));
            }
            while let Some(call) = calls.join_next().await {
                let (count, found) = call.expect("a call does not panic");
                (seen, unsearched) = (seen + count, unsearched - 1);
                blocked.extend(found);
            }
        }
    };
    timeout(TIMEOUT, search).await.unwrap_or_default();
    blocked.sort_by(|one, other| (&one.queue, &one.name).cmp(&(&other.queue, &other.name)));
    (blocked, if seen < total { unsearched } else { 0 })
}

fn count_in_cluster(replica: &StatusResponse) -> u64 {
    let mut resources = replica.usage.iter().flat_map(|it| &it.resources);
    resources.find(|it| it.name == "schedules").map_or(0, |it| it.used)
}

/// The queues that can block a schedule. Those with delayed jobs come first, because nothing else in `status` points to them.
pub(super) fn suspects(queues: &[QueueStatus]) -> Vec<&QueueStatus> {
    let is_suspect = |queue: &&QueueStatus| {
        let has_jobs = queue.ready > 0 || queue.leased > 0 || queue.delayed > 0;
        // A pause stops a schedule's jobs on purpose.
        (has_jobs && !queue.paused || queue.at_limit)
            && queue.may.as_ref().is_some_and(|may| may.read)
            && !queue.name.starts_with(INTERNAL)
    };
    let mut suspects: Vec<_> = queues.iter().filter(is_suspect).collect();
    suspects.sort_by_key(|queue| queue.delayed == 0);
    suspects
}

/// How many schedules it has, and the blocked ones.
async fn of_queue(client: Client, queue: QueueStatus) -> (u64, Vec<Blocked>) {
    let schedules = all(&client, &queue.name).await.unwrap_or_default();
    let count = schedules.len() as u64;
    let (mut blocked, mut asked) = (Vec::new(), 0);
    for schedule in schedules {
        let is_skipping = !queue.paused && schedule.last_skipped_time > schedule.last_time;
        let cause = if queue.at_limit && is_overdue(&schedule) {
            Some(Cause::QueueFull)
        } else if is_skipping && asked < AT_ONCE {
            // Thousands of them would use up the time, and then none would be named.
            asked += 1;
            holder(&client, &schedule).await.and_then(|job| Cause::of_skips(&schedule, &job))
        } else {
            None
        };
        let Schedule { queue, name, .. } = schedule;
        blocked.extend(cause.map(|cause| Blocked { queue, name, cause }));
    }
    (count, blocked)
}

/// The job that skips its firings, if one still does.
async fn holder(client: &Client, schedule: &Schedule) -> Option<Job> {
    let (queue, key) = (&schedule.queue, schedule.key.as_deref()?);
    let scope = schedule.key_scope.as_deref().unwrap_or_default();
    let target = match client.get_key(queue, key, scope).await.ok()?.answer.holder {
        Some(id) => Target::Id(id),
        None => Target::ScopedKey { key, scope },
    };
    let job = client.get_job(queue, target).await.ok()?.answer;
    // A flow skips firings though it has freed its key. Any other job that has freed it skips none.
    (matches!(target, Target::Id(_)) || job.saved().is_some()).then_some(job)
}
