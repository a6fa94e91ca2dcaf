//! `ftqueue move`: waiting jobs go to another queue, or back to the queues in which they died.

use std::io;

use clap::{ArgGroup, Args};
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::{FilterArguments, Simple};
use crate::cli::queues::flags::queue::{QueueArguments, queue_name};
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::select::bulk::jobs_in;
use crate::cli::queues::select::{flows, left_dead, owners};
use crate::client::ItemState::{Dead, Delayed, Leased, Ready};
use crate::client::{CallError, Moved, Selection};

/// The arguments of `move`.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("target").required(true),
    after_help = "\
Ready and delayed jobs move. They get new ids and all attempts of their new queue, and keep their delays. Jobs \
that are leased or dead stay, and so do the parents and children of flows, and jobs that wait for a signal or sleep. So does a group while one of its jobs is leased, because it must keep its order. With --back, each job \
returns to the queue in which it died: see `ftqueue set --dead-queue`. That is a retry: if the server leaves a job dead, the command says why and exits with 1. The command takes no more jobs than waited when it began, so \
it ends even if they die again.

It needs the permissions `manage` and `work` on NAME, and `push` on each target. A filter also needs `read`. If --key finds jobs of several tasks, it needs --task. Without `work` on the queue of --to, a job \
loses its checkpoint and its signals there, and starts again. After a failover, more jobs can have moved than it \
counts. None is lost or doubled.

Examples:
  ftqueue move failed --back
  ftqueue move failed --back --source mail --error 'HTTP 503' --limit 10
  ftqueue move mail --to mail-v2"
)]
pub(crate) struct MoveArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The queue that gets the jobs; it must exist
    #[arg(long, value_name = "QUEUE", value_parser = queue_name, group = "target")]
    to: Option<String>,

    /// Return each job to the queue in which it died
    #[arg(long, group = "target")]
    back: bool,

    /// Max jobs to move, by rising id [default: all]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    limit: Option<u64>,

    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `move`.
pub(crate) async fn run(
    MoveArguments { queue, to, back, limit, filter }: MoveArguments,
) -> io::Result<Exit> {
    let (caller, name, to) = (queue.caller(), queue.name.as_str(), to.as_deref());
    let objections = [
        (to == Some(name)).then_some("--to must name another queue"),
        matches!(filter.state(), Some(Leased | Dead))
            .then_some("only ready and delayed jobs can move; dead letters are ready"),
        filter.contradiction(),
    ];
    if let Some(why) = objections.into_iter().flatten().next() {
        tell(why);
        return Ok(Exit::Usage);
    }
    hint_at_events(&caller, name, &filter).await;
    if let Some(exit) =
        owners::refused(&caller, ("move", name), (&filter, &[Ready, Delayed]), None).await?
    {
        return Ok(exit);
    }
    // After this, a queue that is missing is the target.
    let (count, selected) = match choose(&caller, name, &filter, limit).await {
        Ok(chosen) => chosen,
        Err(error) => return names::failed(&caller, "move", name, &error).await,
    };
    let bar = Progress::of_jobs("moving", count.min(limit.unwrap_or(count)), caller.json);
    let (show, mut so_far) = (bar.setter(), 0);
    let note = |counts: Moved| {
        so_far = counts.moved;
        show(counts.moved + counts.stayed);
    };
    let result = match &selected {
        Some(selected) => caller.client.move_selected(name, to, selected, note).await,
        None => caller.client.move_pages(name, to, (limit, filter.state().is_none()), note).await,
    };
    drop(bar);
    let Moved { moved, stayed } = match result {
        Ok(counts) => counts,
        Err(error) => return failed(&caller, to.unwrap_or(name), so_far, &error).await,
    };
    let whither = to.map_or_else(|| "back".to_owned(), |to| format!("to {}", named(to)));
    let text = format!("moved {} of {} {whither}", jobs(moved), named(name));
    let exit = left_dead::report(&caller, &text, json!({ "moved": moved, "stayed": stayed }))?;
    let stayed = stayed.saturating_sub(caller.client.skipped_retries());
    if stayed > 0 && !caller.json {
        let why = match back {
            true => {
                "a job stays if it did not die in another queue, or if that queue is gone; --to moves it"
            }
            false => {
                "a job stays if a worker has just got it, if it waits for its failure handler, or if it is an integer"
            }
        };
        let of_flows = match flows::are_in(&caller, name).await {
            true => {
                "parents and children stay, because a move would cut their links: let their flows end here\n"
            }
            false => "",
        };
        let source = caller.client.get_queue(name).await;
        let of_waits = match source.is_ok_and(|it| it.answer.waiting_for_signals() > 0) {
            true => "a job stays while it waits for a signal or sleeps\n",
            false => "",
        };
        tell(&format!("{} stayed: {of_flows}{of_waits}{why}", jobs(stayed)));
        tell(
            "a job also stays behind an earlier one of its group: pause the queue, let its jobs end, and move the whole group",
        );
    }
    if filter.simple() == Some(Simple::All)
        && limit.is_none()
        && !caller.json
        && let Ok(left) = caller.client.get_queue(name).await.map(|it| it.answer)
    {
        for (count, state) in [(left.leased, Leased), (left.delayed, Delayed), (left.dead, Dead)] {
            if count > 0 {
                tell(&format!("{} still has {}", named(name), jobs_in(count, &[state])));
            }
        }
    }
    Ok(exit)
}

/// How many jobs can move, and which ones if that takes a search.
async fn choose(
    caller: &Caller,
    name: &str,
    filter: &FilterArguments,
    limit: Option<u64>,
) -> Result<(u64, Option<Selection>), CallError> {
    if matches!(filter.simple(), Some(Simple::All | Simple::State(Ready))) {
        let found = caller.client.get_queue(name).await?.answer;
        return Ok((found.ready + filter.state().map_or(found.delayed, |_| 0), None));
    }
    let found = caller.client.select_jobs(name, &filter.for_items(&[Ready, Delayed])).await?;
    let first = found.ids().iter().zip(0..limit.unwrap_or(u64::MAX)).map(|(id, _)| *id);
    Ok((found.ids().len() as u64, Some(first.collect())))
}

/// A call failed after others had moved so many jobs.
async fn failed(caller: &Caller, target: &str, moved: u64, error: &CallError) -> io::Result<Exit> {
    let exit = names::failed(caller, "move", target, error).await?;
    if moved > 0 {
        tell(&format!("  before   moved {}", jobs(moved)));
    }
    match error.reason() {
        _ if caller.json => {}
        "QUEUE_NOT_FOUND" => {
            tell(&format!("  missing  {}: `ftqueue set --create` creates it", named(target)));
        }
        "QUEUE_AT_LIMIT" if !error.metadata().contains_key("quota") => {
            tell("  hint     a target must take up to 1,000 jobs at once: move fewer with --limit");
        }
        _ => {}
    }
    Ok(exit)
}
