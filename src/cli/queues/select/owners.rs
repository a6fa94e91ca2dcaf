//! Each task or topic has its own keys. So `--key` without `--task` can find jobs that have nothing to do with each other.

use std::collections::BTreeSet;
use std::io;

use super::letters::Places;
use super::visits::visit_all;
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::consent;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::cli::queues::lookup::names;
use crate::client::{CallError, ItemState, Job};
use crate::model::text::shown_apart;

/// Asks before a command changes the jobs of several tasks by their key. Gives the exit code if it must not go on.
/// Without `--state`, the command takes these states, or else all. `yes` is none if it has no such flag, and so cannot ask.
///
/// This changes nothing, so a signal may end the process.
pub(crate) async fn refused(
    caller: &Caller,
    (command, queue): (&str, &str),
    (filter, states): (&FilterArguments, &[ItemState]),
    yes: Option<bool>,
) -> io::Result<Option<Exit>> {
    let is_open = filter.task().is_none() && filter.contradiction().is_none() && yes != Some(true);
    let Some(key) = filter.key().filter(|_| is_open) else { return Ok(None) };
    let whose = match owners(caller, queue, filter, states).await {
        Ok(owners) if owners.len() < 2 => return Ok(None),
        Ok(owners) => format!("has jobs of {}. Add --task to take those of one", Vec::from_iter(owners).join(" and ")),
        Err(error) if error.reason() == "RIGHT_MISSING" && yes.is_some() => {
            "can have jobs of several tasks, which you lack the permission `read` to see or to choose".to_owned()
        }
        Err(error) => return names::failed(caller, command, queue, &error).await.map(Some),
    };
    let why = format!("In {}, the key {} {whose}.", named(queue), shown_apart(key));
    if yes.is_some() {
        return consent::refused(&format!("{why} Go on for all of them?"), "nothing was changed");
    }
    tell(&why);
    Ok(Some(Exit::Usage))
}

/// The tasks and topics whose jobs and dead letters match. Those that share a scope count as one.
async fn owners(
    caller: &Caller,
    queue: &str,
    filter: &FilterArguments,
    states: &[ItemState],
) -> Result<BTreeSet<String>, CallError> {
    let (wanted, mut owners) = (filter.for_items(states), BTreeSet::new());
    let mut note = |job: &Job| {
        // A job can have been stored without a scope.
        let owner = job.key_scope().or_else(|| job.topic()).or_else(|| job.task());
        if job.failure().is_none() {
            owners.insert(owner.map_or_else(|| "no task".to_owned(), shown_apart));
        }
    };
    visit_all(&caller.client, queue, &wanted, &mut note).await?;
    if filter.includes_letters() && (states.is_empty() || states.contains(&ItemState::Dead)) {
        let places = Places::beyond(caller, queue, !wanted.0.states.is_empty()).await?;
        for (place, wanted) in places.searches(&wanted) {
            visit_all(&caller.client, &place.queue, &wanted, &mut note).await?;
        }
    }
    Ok(owners)
}
