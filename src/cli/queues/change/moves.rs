//! `ftqueue move`: waiting jobs go to another queue, or back to the queues in which they died.

use std::io;

use clap::{ArgGroup, Args};

use crate::cli::exit::Exit;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::filter::{FilterArguments, Simple};
use crate::cli::queues::flags::queue::{QueueArguments, queue_name};
use crate::cli::queues::select::bulk::{Bulk, ConsentArguments, jobs_in};
use crate::client::ItemState::{Dead, Delayed, Leased};
use crate::net::proto::change_jobs_request::Change;

/// The arguments of `move`.
#[derive(Args, Debug)]
#[command(
    group = ArgGroup::new("target").required(true),
    after_help = "\
Ready and delayed jobs move. They get new ids and all attempts of their new queue, and keep their delays. Jobs \
that are leased or dead stay, and so do the parents and children of flows, and jobs that wait for a signal or sleep. So does a group while one of its jobs is leased, because it must keep its order. With --back, each job \
returns to the queue in which it died: see `ftqueue set --dead-queue`. That is a retry: if the server leaves a job dead, the command says why and exits with 1. The command takes only jobs that were there when it began, so \
it ends even if they die again. A target with a limit gets as many as fit.

It needs the permissions `manage` and `work` on NAME, and `push` on each target. A filter on more than --state, --key and --cause also needs `read`. If --key finds jobs of several tasks, it needs --task. Without `work` on the queue of --to, a job \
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

    /// Only count the jobs that can move
    #[arg(long)]
    dry_run: bool,

    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `move`.
pub(crate) async fn run(
    MoveArguments { queue, to, back: _, limit, dry_run, filter }: MoveArguments,
) -> io::Result<Exit> {
    let (caller, name) = (queue.caller(), queue.name.as_str());
    let objections = [
        (to.as_deref() == Some(name)).then_some("--to must name another queue"),
        matches!(filter.state(), Some(Leased | Dead))
            .then_some("only ready and delayed jobs can move; dead letters are ready"),
    ];
    if let Some(why) = objections.into_iter().flatten().next() {
        tell(why);
        return Ok(Exit::Usage);
    }
    let mut bulk = Bulk::new(caller.clone(), (name, Change::Move), &filter, &[]);
    (bulk.request.to_queue, bulk.request.limit) = (to.unwrap_or_default(), limit.unwrap_or(0));
    let exit = bulk.by_filter(ConsentArguments { yes: false, dry_run }, |_, _| None).await?;
    if exit == Exit::Ok
        && filter.simple() == Some(Simple::All)
        && limit.is_none()
        && !dry_run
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
