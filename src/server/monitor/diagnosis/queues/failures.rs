//! Jobs that fail, that workers give back, or that are dead.

use super::rank::MANY_DEATHS;
use super::{Draft, Harm, Subject};
use crate::model::text::grouped;
use crate::net::proto::{QueueStatus, Stall};
use crate::server::monitor::diagnosis::words::jobs;

/// The share of failed attempts from which a queue is said to fail.
const FAILING: f64 = 0.2;
/// Fewer failures a second are single cases, even in a quiet queue.
const FEW: f64 = 0.05;

fn failed_share(queue: &QueueStatus) -> f64 {
    queue.failed_per_second / (queue.failed_per_second + queue.out_per_second)
}

/// Whether many of the attempts of the last minute have failed.
pub(super) fn keeps_failing(queue: &QueueStatus) -> bool {
    !queue.paused && queue.failed_per_second >= FEW && failed_share(queue) >= FAILING
}

pub(super) fn failing(subject: &Subject<'_>) -> Option<Draft> {
    keeps_failing(subject.status).then(|| {
        let (percent, name) = (100.0 * failed_share(subject.status), subject.argument());
        let headline = format!("Jobs fail in {}: {percent:.0} % of recent attempts", subject.name());
        let advice = format!(
            "Read the errors in 'ftqueue tasks {name}', and correct the cause. Meanwhile, 'ftqueue pause {name}' keeps jobs from \
             using up their attempts."
        );
        Draft::new("failing", "jobs fail", headline, advice)
    })
}

pub(super) fn stalled(subject: &Subject<'_>) -> Option<Draft> {
    let Stall { cause, item_id, waits_for, advice } = subject.status.stall.as_ref()?;
    let note = match &**cause {
        "other_code" => "needs other code",
        "unknown_task" => "unknown task",
        _ => "needs space",
    };
    let headline = format!("Jobs of {} wait for {waits_for}", subject.name());
    let advice =
        format!("{advice} 'ftqueue peek {} --id {item_id}' shows one.", subject.argument());
    let draft = Draft::new(&format!("stall_{cause}"), note, headline, advice);
    // Parents take turns in any large backlog of flows.
    Some(Draft { item_id: *item_id, ..draft.warns_if(cause != "children_space") })
}

pub(super) fn dead(subject: &Subject<'_>) -> Option<Draft> {
    let (dead, fresh, name) = (subject.dead(), subject.fresh_deaths(), subject.argument());
    if dead == 0 {
        return None;
    }
    let advice = format!(
        "'ftqueue tasks {name}' shows why, and 'ftqueue retry {name} --failed' retries failed jobs with their flows. \
         It says if you must choose --resume or --from-start."
    );
    if fresh >= MANY_DEATHS {
        let headline = format!("{} of {} died in the last hour", jobs(fresh), subject.name());
        return Some(Draft::new("dead", "jobs died", headline, advice));
    }
    let plural = if dead == 1 { "" } else { "s" };
    let headline = format!("{} has {} dead job{plural}", subject.name(), grouped(dead));
    Some(Draft::new("dead", "", headline, advice).warns_if(false).harming(Harm::Standing(dead)))
}
