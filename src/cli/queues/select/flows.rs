//! What the commands say of parents, children, signals and failure handlers.

use std::iter::once;

use crate::cli::output::utc::utc;
use crate::cli::queues::common::json::{cause_name, since_1970};
use crate::cli::queues::common::output::named;
use crate::client::{ItemState, Job, Signal};
use crate::model::text::{grouped, shown, shown_apart};

/// Such as `waits for 3 of 5,000 children; 2 are dead`. None if the job has no children.
pub(crate) fn children_line(job: &Job) -> Option<String> {
    let children = job.children()?;
    let all = counted(children.total(), "child", "children");
    let first = match waits_for_children(job) {
        true => format!("waits for {} of {all}", grouped(children.live)),
        false => format!("{} of {all} done", grouped(children.done)),
    };
    Some([vec![first], children.failures()].concat().join("; "))
}

/// A line each for its wait or sleep, for its unread signals, and for the death that it handles.
pub(crate) fn other_lines(job: &Job) -> Vec<String> {
    let wait = job.signal_wait().map(|wait| {
        let until = wait.end_time.map(|time| format!(" until {}", utc(since_1970(time))));
        let what = wait.name.as_ref().map(|name| {
            let names = once(name).chain(&wait.other_names).map(|it| shown_apart(it));
            format!("waits for signal {}", Vec::from_iter(names).join(" or "))
        });
        what.unwrap_or_else(|| "sleeps".to_owned()) + &until.unwrap_or_default()
    });
    let unread = |Signal { name, sender, .. }: &Signal| {
        let from = sender.as_deref().map(|sender| format!(" from {}", shown_apart(sender)));
        format!("unread signal {}{}", shown_apart(name), from.unwrap_or_default())
    };
    let failure = job.failure().map(|it| {
        let (queue, cause) = (named(&it.queue), cause_name(it.cause));
        let why = if it.error == cause { String::new() } else { format!(": {}", shown(&it.error)) };
        format!("handles the death of {queue}, job {} ({cause}{why})", it.id)
    });
    wait.into_iter().chain(job.signals().iter().map(unread)).chain(failure).collect()
}

pub(crate) fn waits_for_children(job: &Job) -> bool {
    let counts = job.saved().and_then(|saved| saved.children.zip(saved.wait));
    job.state == ItemState::Delayed && counts.is_some_and(|(children, wait)| children.live > wait)
}

pub(crate) fn counted(count: u64, one: &str, many: &str) -> String {
    format!("{} {}", grouped(count), if count == 1 { one } else { many })
}
