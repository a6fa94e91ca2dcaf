//! Who purged or deleted a queue, and the way back.

use std::collections::BTreeSet;

use super::{Draft, FRESH_MS, Harm};
use crate::model::text::shown;
use crate::net::proto::{QueueAction, QueueFinding};
use crate::server::monitor::diagnosis::words::in_sentence;
use crate::server::monitor::diagnosis::words::{argument, jobs, span};

/// The last loss of each queue, if it is a warning. `losses` begin with the newest.
pub(crate) fn fresh_losses(losses: &[QueueAction], now: u64) -> impl Iterator<Item = QueueFinding> {
    let mut seen = BTreeSet::new();
    let last = losses.iter().filter(move |it| seen.insert(&it.queue));
    last.filter(move |it| is_fresh(it, now)).map(move |it| removal(it, now))
}

/// For a purge or a deletion.
pub(crate) fn removal(action: &QueueAction, now: u64) -> QueueFinding {
    let QueueAction { queue, kind, count, caller, address, .. } = action;
    let who = match (&**caller, &**address) {
        (_, "") => String::new(),
        ("", address) => format!(" by {address}"),
        (caller, address) => format!(" by {} ({address})", shown(caller)),
    };
    let more = if action.late { "more than " } else { "" };
    let mut headline = format!("{} was {kind}", in_sentence(queue));
    let mut advice =
        format!("It was {kind} {more}{} ago{who}.", span(now.saturating_sub(action.time_ms)));
    if *count > 0 {
        headline += &format!(": {} removed", jobs(*count));
        advice += &format!(
            " If that was a mistake, get the jobs back from a backup: run 'ftqueue export {name} --backup FILE --purged > jobs.jsonl', \
             and then 'ftqueue import {name} jobs.jsonl'.",
            name = argument(queue)
        );
    }
    let is_fresh = is_fresh(action, now);
    let harm = if is_fresh { Harm::Deliberate(*count) } else { Harm::Standing(0) };
    Draft::new(kind, kind, headline, advice).warns_if(is_fresh).about(queue, harm)
}

fn is_fresh(action: &QueueAction, now: u64) -> bool {
    action.loss && !action.late && now.saturating_sub(action.time_ms) < FRESH_MS
}
