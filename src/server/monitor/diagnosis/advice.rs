//! What holds the memory or the disk, and how to free it: for the findings and for refusals.

use bytesize::ByteSize;

use super::share::percent;
use crate::model::text::shown_apart;
use crate::net::proto::{Holder, Usage};

/// Other files are suspected if bodies and headers are less than this part of what is taken of a disk.
const LITTLE: u64 = 10;

const LOOK: &str =
    "See 'ftqueue queues': start more workers for ready jobs, and retry or purge dead ones.";
const DRAINS: &str = "Flows hold most of that. They drain by themselves if workers run their children, and parents take turns \
    meanwhile. Check in 'ftqueue queues' that each of their queues has workers, and is not paused.";

/// Whole sentences.
pub(crate) fn memory_advice(usage: &Usage) -> String {
    let queues = of_queues(usage.memory_holder.as_ref());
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
    let Some(little) = holder.filter(|holder| holder.total_bytes < taken / LITTLE) else {
        return format!("{} Or free space outside the data directory.", of_queues(holder));
    };
    let (total, taken) = (ByteSize(little.total_bytes), ByteSize(taken));
    let others = format!(
        "Bodies are only {total} of the {taken} in use: free space outside the data directory, or enlarge the disk."
    );
    if little.queue_bytes == 0 && little.prefix_bytes == 0 {
        others
    } else {
        format!("{others} {}", of_queues(holder))
    }
}

/// A replica of an older release reports no holder.
fn of_queues(holder: Option<&Holder>) -> String {
    let Some(holder) = holder else { return LOOK.to_owned() };
    let share = percent(holder.queue_bytes, holder.total_bytes).filter(|_| holder.queue_bytes > 0);
    let family = of_family(holder);
    let Some(share) = share else {
        let spread = "No queue holds a large part: it is spread over many queues. ";
        return format!("{}{LOOK}", family.as_deref().unwrap_or(spread));
    };
    let queue = match &*holder.queue {
        "" => "Another queue, on which you have no permission,".to_owned(),
        name if looks_like_command(name) => "One queue (see 'ftqueue queues')".to_owned(),
        name => format!("Queue {}", shown_apart(name)),
    };
    let (bytes, family) = (ByteSize(holder.queue_bytes), family.unwrap_or_default());
    format!("{family}{queue} holds {bytes}, {share}% of what all queues hold. {}", remedy(holder))
}

/// A sentence, and a space.
fn of_family(Holder { prefix, prefix_bytes, total_bytes, .. }: &Holder) -> Option<String> {
    let share = percent(*prefix_bytes, *total_bytes)?;
    (*prefix_bytes > 0 && !looks_like_command(prefix)).then(|| {
        let (prefix, bytes) = (shown_apart(prefix), ByteSize(*prefix_bytes));
        format!("The queues whose names begin with {prefix} hold about {bytes}, {share}% of what all queues hold. ")
    })
}

/// Advice has commands that people paste. A name must not pass for one.
fn looks_like_command(name: &str) -> bool {
    name.contains('\'') || name.contains("--")
}

/// Whether flows that can still finish hold most of it.
pub(super) fn has_live_flows(holder: &Holder) -> bool {
    holder.held_for == "flows" && holder.state != "dead"
}

fn remedy(holder: &Holder) -> String {
    let name = argument(&holder.queue);
    let purge = |state: &str| format!("'ftqueue purge {name} --state {state}'");
    let drains = if has_live_flows(holder) && !holder.paused { DRAINS } else { "" };
    if let id @ 1.. = holder.parent_id {
        return format!(
            "{drains}{}Its job {id} holds {} of its children's results until it drops them or finishes. To give up that flow, run \
             'ftqueue purge {name} --id {id}'.",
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
        "ready" if holder.paused => format!(
            "Its jobs are mostly ready, but it is paused: resume it with 'ftqueue resume {name}'."
        ),
        "ready" => format!(
            "Its jobs are mostly ready: start more workers, or remove the jobs with {}.",
            purge("ready")
        ),
        "leased" => format!(
            "Its jobs are mostly leased: workers hold them. 'ftqueue workers {name}' shows which, and for how long."
        ),
        "delayed" => format!(
            "Its jobs are mostly delayed: they wait for their due time, a retry or their children. If they fail, fix the cause \
             (see 'ftqueue peek {name} --state delayed'), or remove them with {}.",
            purge("delayed")
        ),
        "dead" => format!(
            "Its jobs are mostly dead: they failed or expired, and no worker gets them. Retry them with \
             'ftqueue retry {name}', remove them with {}, or limit how long they stay with \
             'ftqueue set {name} --keep-dead 24h'.",
            purge("dead")
        ),
        "" => format!(
            "It has no jobs, but keeps the keys of finished ones: see --keep-keys in 'ftqueue set {name}'."
        ),
        _ => LOOK.to_owned(),
    }
}

/// A name in a command that people paste. One that a shell or the command could misread is left for them to fill in.
fn argument(name: &str) -> &str {
    let is_plain = name.starts_with(|first: char| first.is_ascii_alphanumeric())
        && name.chars().all(|char| char.is_ascii_alphanumeric() || "._-:/".contains(char));
    if is_plain { name } else { "NAME" }
}
