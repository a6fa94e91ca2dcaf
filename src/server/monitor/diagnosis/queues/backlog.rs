//! Why a queue takes no jobs, or why its ready jobs do not move.

use super::{Draft, Harm, Subject};
use crate::net::proto::QueueStatus;
use crate::server::monitor::diagnosis::finding::Severity;
use crate::server::monitor::diagnosis::words::in_sentence;
use crate::server::monitor::diagnosis::words::{jobs, span};

/// A blocked group, or a limit that lets the queue grow, is worth a warning once jobs wait this long.
const LATE_MS: u64 = 60_000;
/// A deploy, an autoscaler or a worker that cron starts can take some minutes. The alert `FTQueueItemsWait` waits as long.
const UNSERVED_MS: u64 = 600_000;
/// A queue grows if so many jobs come in for each that goes out.
const GROWTH: f64 = 1.05;

pub(super) fn at_limit(subject: &Subject<'_>) -> Option<Draft> {
    subject.status.at_limit.then(|| {
        let headline = format!("{} is at its limit; pushes are refused", subject.name());
        let advice = format!(
            "Jobs count in all states, dead ones too. Start more workers, remove jobs, {}, or {}. 'ftqueue set {}' shows the limits.",
            raise(subject, "max_items"),
            raise(subject, "max_bytes"),
            subject.argument()
        );
        Draft { severity: Severity::Critical, ..Draft::new("at_limit", "at limit", headline, advice) }
    })
}

pub(super) fn hindrance(subject: &Subject<'_>) -> Option<Draft> {
    let (queue, name, argument) = (subject.status, subject.name(), subject.argument());
    let found = |note, what: String, advice: &str| {
        Draft::new(&queue.hindrance, note, format!("{what}: {}", waiting(queue)), advice)
    };
    let falls_behind = queue.in_per_second > GROWTH * queue.out_per_second
        && queue.oldest_ms.is_some_and(|age| age > LATE_MS);
    let gain = queue.out_per_second - queue.in_per_second;
    Some(match &*queue.hindrance {
        "paused" => paused(subject),
        // Integers have no age. Programs pop them when they like, so they lack no worker.
        "no_worker" if queue.oldest_ms.is_some() => no_worker(subject),
        "dead_letters" => found(
            "dead letters",
            format!("{name} holds dead letters"),
            &format!("They died in other queues. Read their errors, correct the cause, and run 'ftqueue retry {argument} --failed'."),
        )
        .warns_if(false)
        .harming(Harm::Standing(queue.ready)),
        "next_queue_full" => found(
            "next queue full",
            format!("Finished jobs of {name} wait for space for their follow-ups"),
            "More workers here do not help. Look at the queues that are at their limit, from the last stage backwards.",
        )
        .warns_if(falls_behind),
        "max_leased" => found(
            "max-leased",
            format!("{name} is at its limit of leases"),
            &format!("To run more jobs at once, {}.", raise(subject, "max_leased")),
        )
        .warns_if(falls_behind),
        "rate" => found(
            "rate limit",
            format!("{name} is at its rate limit"),
            &format!("To go faster, {}.", raise(subject, "rate")),
        )
        .warns_if(falls_behind),
        "rate_per_group" => found(
            "rate per group",
            format!("Groups of {name} are at their rate limit"),
            &format!("They delay no other group. To go faster, {}.", raise(subject, "rate_per_group")),
        )
        .warns_if(false),
        // A blocked group has a finding of its own, which says more.
        "groups" if queue.blocked_group.is_none() => found(
            "groups wait",
            format!("The groups of {name} are blocked"),
            "Each group waits for an earlier job of its own, which is leased or delayed.",
        )
        .warns_if(falls_behind),
        "workers_busy" if gain > 0.0 => {
            let left = span((1_000.0 * queue.ready as f64 / gain) as u64);
            let advice = format!("At this rate it is done in about {left}.");
            let draft = found("workers busy", format!("{name} works off a backlog"), &advice);
            Draft { kind: "backlog".to_owned(), ..draft.warns_if(false) }
        }
        "workers_busy" => found(
            "workers busy",
            format!("Workers do not keep up with {name}"),
            &format!("All its workers are busy. Start more, or look for a job that hangs in 'ftqueue workers {argument}'."),
        ),
        _ => return None,
    })
}

pub(super) fn blocked_group(subject: &Subject<'_>) -> Option<Draft> {
    let blocked = subject.status.blocked_group.as_ref()?;
    let (id, waited, is_late) =
        (blocked.item_id, span(blocked.oldest_ms), blocked.oldest_ms > LATE_MS);
    let group = match &*blocked.group {
        "" => "A group".to_owned(),
        name => format!("The group {}", in_sentence(name)),
    };
    let note = match &*subject.status.hindrance {
        _ if is_late => &format!("group blocked {waited}"),
        "groups" => "groups wait",
        _ => "",
    };
    let headline =
        format!("{group} of {} is blocked: its next job has waited {waited}", subject.name());
    let advice = format!(
        "Its jobs wait for the retry of job {id}, which has failed. Correct the cause and run 'ftqueue retry {} {id} --now', \
         or cancel that job to let the others pass.",
        subject.argument()
    );
    Some(Draft {
        item_id: id,
        ..Draft::new("group_blocked", note, headline, advice).warns_if(is_late)
    })
}

/// The pause of `restore` is stored as an override, so nothing tells the two apart.
fn paused(subject: &Subject<'_>) -> Draft {
    let (queue, argument) = (subject.status, subject.argument());
    let (plain, restored) =
        (format!("'ftqueue resume {argument}'"), format!("'ftqueue resume {argument} --restored'"));
    let (kind, advice) = match (subject.overrides.contains("paused"), subject.is_paused_beneath) {
        (false, _) => ("paused", format!("No worker gets a job until you run {plain}.")),
        (true, false) => (
            "paused_by_override",
            format!(
                "An override holds it, from 'ftqueue restore' or 'ftqueue pause --override'. To end that, run {restored}."
            ),
        ),
        (true, true) => (
            "paused_twice",
            format!(
                "Both an override and an ordinary pause hold it. Run {restored}, and then {plain}."
            ),
        ),
    };
    let held = if queue.ready > 0 { format!(": {}", waiting(queue)) } else { String::new() };
    Draft::new(kind, "paused", format!("{} is paused{held}", subject.name()), advice)
        .warns_if(queue.ready > 0)
        // With the dead jobs, it stays ahead of the note on those.
        .harming(Harm::Standing(queue.ready + subject.dead()))
}

fn no_worker(subject: &Subject<'_>) -> Draft {
    let queue = subject.status;
    let mut advice =
        format!("Start a worker, such as 'ftqueue work {} -- COMMAND'.", subject.argument());
    advice.extend(queue.asked_ms.map(|ago| format!(" The last one asked {} ago.", span(ago))));
    // A backlog can be old though its workers have only just stopped.
    let is_long = queue.oldest_ms.is_some_and(|age| age >= UNSERVED_MS)
        && queue.asked_ms.is_none_or(|ago| ago >= UNSERVED_MS);
    if is_long {
        advice += " If 'ftqueue workers' shows one, its other queues take all its slots.";
    }
    let headline = format!("No worker takes from {}: {}", subject.name(), waiting(queue));
    Draft::new(
        if is_long { "no_worker_for_long" } else { "no_worker" },
        "no worker",
        headline,
        advice,
    )
}

fn waiting(queue: &QueueStatus) -> String {
    format!("{} {}", jobs(queue.ready), if queue.ready == 1 { "waits" } else { "wait" })
}

/// How to lift a limit. Its flag alone changes nothing while an override holds.
fn raise(subject: &Subject<'_>, setting: &str) -> String {
    let how = if subject.overrides.contains(setting) {
        "clear or raise the override of"
    } else {
        "raise"
    };
    format!("{how} --{}", setting.replace('_', "-"))
}
