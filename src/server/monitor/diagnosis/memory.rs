//! Whether the queues fill their memory.

use bytesize::ByteSize;

use super::advice::{has_live_flows, largest, memory_advice, who_goes_on};
use super::answers::{Answer, usages};
use super::finding::{Finding, Severity};
use super::share::{NEARLY_FULL, percent};
use super::words::time;
use crate::net::proto::Usage;

/// How much the items take of the memory that they may take, in percent. A lone prefix is refused at 100.
/// Other prefixes and small queues can raise it further.
pub(crate) fn memory_percent(usage: &Usage) -> Option<u64> {
    percent(usage.items_memory_bytes, usage.items_memory_limit_bytes)
}

/// True from 99 % on, because a large push is refused before the limit is reached.
pub(in crate::server::monitor) fn is_memory_full(bytes: u64, limit: u64) -> bool {
    bytes >= limit / 100 * 99
}

pub(super) fn diagnose(answers: &[Answer], seconds_until_full: Option<u64>) -> Option<Finding> {
    // A replica that does not serve can have outdated queues.
    let serving = usages(answers).filter(|(status, _)| status.serving);
    let percents = serving.filter_map(|(_, usage)| Some((memory_percent(usage)?, usage)));
    let (percent, usage) = percents.max_by_key(|(percent, _)| *percent)?;
    let limit = ByteSize(usage.items_memory_limit_bytes);
    let small_fit = usage.memory_holder.as_ref().is_some_and(|holder| holder.small_queues_fit);
    let finding = if is_memory_full(usage.items_memory_bytes, usage.items_memory_limit_bytes) {
        let advice = format!("Their jobs take the {limit} of memory that they may.");
        // Parents wait for their turns.
        let all_run = !usage.memory_holder.as_ref().is_some_and(has_live_flows);
        // The less the largest prefix holds, the further it gets into the reserve before it is refused.
        let is_shared = largest(usage, "memory").is_some_and(|(_, it)| it.held < limit.0 / 10 * 9);
        let headline = match is_shared && small_fit {
            true => "The queues are full, and use their reserve",
            false => "The queues are full; pushes are refused",
        };
        Finding::new(Severity::Critical, "memory", headline, advice)
            .and(all_run.then_some("Workers go on."))
    } else if percent >= NEARLY_FULL {
        let advice = format!("Pushes are refused once their jobs take {limit} of memory.");
        let left = seconds_until_full.map(|seconds| time(seconds.saturating_mul(1_000)));
        Finding::new(Severity::Warning, "memory", format!("The queues are {percent}% full"), advice)
            .and(left.map(|left| format!("At this rate, that is in about {left}.")))
    } else {
        return None;
    };
    Some(finding.and(small_fit.then(|| who_goes_on(usage))).and([memory_advice(usage)]))
}
