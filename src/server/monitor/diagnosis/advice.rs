//! What holds the memory or the disk, and how to free it: for the findings and for refusals.

use bytesize::ByteSize;

use super::share::percent;
use super::words::{argument, holder_name, looks_like_command};
use crate::model::text::shown_apart;
use crate::net::proto::{Holder, Holding, Resource, Usage};

/// Other files are suspected if bodies and headers are less than this part of what is taken of a disk.
const LITTLE: u64 = 10;
/// A prefix is named if it holds at least this percentage of what all hold.
const LARGE_PERCENT: u64 = 10;

/// About what a queue with a job or settings takes by itself, in bytes, and from how many on that is worth saying.
const QUEUE_BYTES: u64 = 1_800;
const MANY_QUEUES: u64 = 1_000;

pub(super) const LOOK: &str =
    "See 'ftqueue queues': start more workers for ready jobs, and retry or purge dead ones.";
const DRAINS: &str = "Flows hold most of that. They drain by themselves if workers run their children, and parents take turns \
    meanwhile. Check in 'ftqueue queues' that each of their queues has workers, and is not paused.";

/// Whole sentences.
pub(crate) fn memory_advice(usage: &Usage) -> String {
    let queues = of_many_queues(usage)
        .unwrap_or_else(|| of_queues(usage.memory_holder.as_ref(), largest(usage, "memory")));
    if usage.disks_lower_limit {
        return format!(
            "{queues} Or give the replicas more disk space: it limits the queues, not --memory."
        );
    }
    format!("{queues} Or restart the replicas one by one with more --memory.")
}

/// Whole sentences.
pub(crate) fn disk_advice(usage: &Usage) -> String {
    let taken = usage.disk_size_bytes.saturating_sub(usage.disk_free_bytes);
    let holder = usage.disk_holder.as_ref();
    let queues = of_queues(holder, largest(usage, "disk"));
    let Some(little) = holder.filter(|holder| holder.total_bytes < taken / LITTLE) else {
        return format!(
            "{queues} Or free space outside the data directory, or enlarge the disk or its --disk-quota."
        );
    };
    let (total, taken) = (ByteSize(little.total_bytes), ByteSize(taken));
    let others = format!(
        "Bodies are only {total} of the {taken} in use. If jobs were just removed, wait some seconds for their space. \
         Otherwise free space outside the data directory, or enlarge the disk or its --disk-quota."
    );
    if little.queue_bytes == 0 && little.prefix_bytes == 0 {
        others
    } else {
        format!("{others} {queues}")
    }
}

/// The prefix that holds the most of a resource.
pub(super) fn largest<'a>(usage: &'a Usage, name: &str) -> Option<(&'a Resource, &'a Holding)> {
    let resource = usage.resources.iter().find(|it| it.name == name)?;
    Some((resource, resource.holders.first()?))
}

/// Who still can push when the memory or the disks are full, if anybody can.
pub(super) fn who_goes_on(usage: &Usage) -> &'static str {
    if usage.resources.is_empty() {
        return "Small queues go on while the reserve lasts.";
    }
    "The prefix that holds the most is refused first. Other prefixes and small queues go on while the reserve lasts."
}

/// None unless the queues of one prefix take half of the memory by themselves, without their jobs.
fn of_many_queues(usage: &Usage) -> Option<String> {
    let (resource, prefix) = largest(usage, "queues")?;
    (prefix.held.saturating_mul(2 * QUEUE_BYTES) >= usage.items_memory_bytes && prefix.held >= MANY_QUEUES).then(|| {
        format!(
            "{} has {} queues, and each takes memory however few jobs it has. Delete those that are left over, and give short-lived ones \
             --max-idle. 'ftqueue quota' can limit their number.",
            holder_name(resource, prefix),
            prefix.held
        )
    })
}

fn of_queues(holder: Option<&Holder>, largest: Option<(&Resource, &Holding)>) -> String {
    let Some(holder) = holder else { return LOOK.to_owned() };
    let share = percent(holder.queue_bytes, holder.total_bytes).filter(|_| holder.queue_bytes > 0);
    let together = match largest {
        // Names such as `shop1` and `shop2` have a prefix each, so only their common beginning shows who it is.
        Some((resource, prefix)) if holder.prefix_bytes / 2 <= prefix.held => {
            of_prefix(holder, resource, prefix)
        }
        _ => of_family(holder),
    };
    let Some(share) = share else {
        let spread = "No queue holds a large part: it is spread over many queues. ";
        return format!("{}{LOOK}", together.as_deref().unwrap_or(spread));
    };
    let queue = match &*holder.queue {
        "" => "Another queue, on which you have no permission,".to_owned(),
        name if looks_like_command(name) => "One queue (see 'ftqueue queues')".to_owned(),
        name => format!("Queue {}", shown_apart(name)),
    };
    let (bytes, together) = (ByteSize(holder.queue_bytes), together.unwrap_or_default());
    format!("{together}{queue} holds {bytes}, {share}% of what all queues hold. {}", remedy(holder))
}

/// A sentence, and a space. None if the sentence on the queue says the same.
fn of_prefix(holder: &Holder, resource: &Resource, prefix: &Holding) -> Option<String> {
    let share = percent(prefix.held, resource.used).filter(|it| *it >= LARGE_PERCENT)?;
    (prefix.holder != holder.queue || prefix.held / 2 >= holder.queue_bytes).then(|| {
        let (name, bytes) = (holder_name(resource, prefix), ByteSize(prefix.held));
        format!("{name} holds the most: {bytes}, or {share}%. ")
    })
}

/// The same for the queues whose names have a common beginning.
fn of_family(Holder { prefix, prefix_bytes, total_bytes, .. }: &Holder) -> Option<String> {
    let share = percent(*prefix_bytes, *total_bytes)?;
    (*prefix_bytes > 0 && !looks_like_command(prefix)).then(|| {
        let (prefix, bytes) = (shown_apart(prefix), ByteSize(*prefix_bytes));
        format!("The queues whose names begin with {prefix} hold about {bytes}, {share}% of what all queues hold. ")
    })
}

/// Whether flows that can still finish hold most of it.
pub(super) fn has_live_flows(holder: &Holder) -> bool {
    holder.held_for == "flows" && holder.state != "dead"
}

fn remedy(holder: &Holder) -> String {
    let name = argument(&holder.queue);
    if let Some(advice) = of_settings(&holder.held_for, name) {
        return advice;
    }
    let purge = |state: &str| format!("'ftqueue purge {name} --state {state}'");
    // A purge gives a live job no failure handler.
    let give_up = |state: &str| {
        format!(
            "remove the jobs with {}. If their failure handlers must run, use 'ftqueue cancel {name} --state {state}' instead, and then {}.",
            purge(state),
            purge("dead")
        )
    };
    let drains = if has_live_flows(holder) && !holder.paused { DRAINS } else { "" };
    if let id @ 1.. = holder.parent_id {
        return format!(
            "{drains}{}Its job {id} holds {} of its children's results until it drops them or finishes. To give up that flow, run \
             'ftqueue cancel {name} {id}', which lets its failure handlers run, and then 'ftqueue purge {name} --id {id}'.",
            if drains.is_empty() { "" } else { " " },
            ByteSize(holder.parent_bytes)
        );
    }
    match &*holder.state {
        _ if !drains.is_empty() => drains.to_owned(),
        "delayed" if holder.held_for == "signals" => format!(
            "Its jobs mostly wait for a signal or sleep, so no worker frees them. 'ftqueue peek {name} --state delayed' shows \
             for what, and until when."
        ),
        "ready" if holder.held_for == "dead_letters" => format!(
            "Its jobs are dead letters: they failed in other queues. Fix the cause, and retry them with \
             'ftqueue retry {name} --failed'. Or save and remove them with 'ftqueue export {name} --output FILE --remove'."
        ),
        "ready" if holder.paused => format!(
            "Its jobs are mostly ready, but it is paused: resume it with 'ftqueue resume {name}'."
        ),
        "ready" => {
            format!("Its jobs are mostly ready: start more workers, or {}", give_up("ready"))
        }
        "leased" => format!(
            "Its jobs are mostly leased: workers hold them. 'ftqueue workers {name}' shows which, and for how long."
        ),
        "delayed" => format!(
            "Its jobs are mostly delayed: they wait for their due time, a retry, their children or another job. If they fail, fix the cause \
             (see 'ftqueue peek {name} --state delayed'), or {}",
            give_up("delayed")
        ),
        "dead" => format!(
            "Its jobs are mostly dead: they failed or expired, and no worker gets them. Retry them with \
             'ftqueue retry {name} --failed', remove them with {}, or limit how long they stay with \
             'ftqueue set {name} --keep-dead 24h'. A job leaves only after its failure handler, so keep the workers running.",
            purge("dead")
        ),
        "" => format!(
            "It has no jobs, but a setting can hold memory: look for --keep-keys, --key-window, --rate-per-group and annotations \
             in 'ftqueue set {name}'."
        ),
        _ => LOOK.to_owned(),
    }
}

/// The advice for memory that a setting holds. Neither workers nor the removal of jobs free that at once.
fn of_settings(held_for: &str, name: &str) -> Option<String> {
    let of_keys = |flag: &str| {
        format!(
            "It mostly holds the deduplication keys that {flag} keeps, each until its time ends. A shorter time frees them sooner, \
             but lets later duplicates run: for example, 'ftqueue set {name} {flag} 1m'."
        )
    };
    match held_for {
        "kept_keys" => Some(of_keys("--keep-keys")),
        "key_window" => Some(of_keys("--key-window")),
        "group_rate" => Some(format!(
            "It mostly holds what --rate-per-group remembers of each group, until the group has no jobs and its period has ended. \
             Use fewer groups or a shorter period, or lift the limit with 'ftqueue set {name} --rate-per-group 0'."
        )),
        "annotations" => Some(format!(
            "It mostly holds annotations. 'ftqueue set {name}' shows them, and its --remove-annotation removes one."
        )),
        _ => None,
    }
}
