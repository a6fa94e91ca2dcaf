//! `ftqueue work`: a command for each item.

use std::ffi::OsString;
use std::io;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use clap::Args;
use tokio::sync::watch;
use tokio::time::timeout;

use super::guard::Guard;
use super::process::Process;
use super::{failed, named, names, queue_name, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, positive_duration};
use crate::cli::stop::signals::Signals;
use crate::client::{CallError, Client, Endpoint, Item, Release, Trouble, Worker};
use crate::text::shown;

/// The arguments of `work`.
#[derive(Args, Debug)]
#[command(after_help = "\
The command gets the item's body on standard input. The item's id, queue and attempt (from 1) are in FTQUEUE_ITEM_ID, \
FTQUEUE_ITEM_QUEUE and FTQUEUE_ITEM_ATTEMPT, its lease in FTQUEUE_ITEM_LEASE, a header `trace-id` in FTQUEUE_HEADER_TRACE_ID.

If the command exits with 0, the item is done and removed. Otherwise the attempt has failed. The next one begins after 1 s, \
then 2 s, 4 s and so on, up to 10 minutes. `ftqueue peek` shows the last lines that the command wrote to standard error. After 20 failed \
attempts an item is dead: no worker gets it until you run `ftqueue retry`.

The lease is renewed while the command runs, however long that takes. A command can run twice for one item, so make it \
idempotent.

The first Ctrl-C or SIGTERM stops receiving items and waits for the commands that run. The second kills them. Their items \
then go to the end of the queue, for other workers, and the attempts count as failed.

Examples:
  ftqueue work mail -- sh -c 'echo \"item $FTQUEUE_ITEM_ID:\"; cat; echo'
  ftqueue work mail --parallel 4 -- wc -c")]
pub(crate) struct WorkArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// The command and its arguments, after `--`
    #[arg(value_name = "COMMAND", last = true, required = true)]
    command: Vec<OsString>,

    /// How many commands can run at a time
    #[arg(
        long,
        env = "FTQUEUE_PARALLEL",
        value_name = "N",
        default_value_t = 1,
        value_parser = clap::value_parser!(u16).range(1..=1_000)
    )]
    parallel: u16,

    /// The lease, from 1s to 12h, instead of the queue's setting. If this worker dies, others get its items after that time
    #[arg(long, env = "FTQUEUE_LEASE", value_name = "TIME", value_parser = positive_duration)]
    lease: Option<Duration>,

    #[command(flatten)]
    connection: ConnectionArguments,
}

/// How far the worker is with its end.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Debug)]
enum Phase {
    Works,
    /// What runs is finished.
    Finishes,
    /// What runs is given up.
    Ends,
}

/// What each item needs.
struct Job {
    command: Vec<OsString>,
    /// The variables by which the command can call the cluster as this worker does.
    cluster: Vec<(&'static str, OsString)>,
    guard: Arc<Guard>,
    phase: watch::Sender<Phase>,
    /// Why the command cannot be started, whatever the item.
    broken: OnceLock<String>,
}

/// Runs the command.
///
/// # Errors
/// When signals cannot be waited for.
pub(super) async fn run(arguments: WorkArguments) -> io::Result<Exit> {
    let WorkArguments { queue, command, parallel, lease, connection } = arguments;
    let mut signals = Signals::new()?;
    let client = connection.client();
    let client = client.on_unreached(|why| tell(&format!("{why}; trying until one does")));
    let (client_to_look, name) = (connection.client(), queue.clone());
    tokio::spawn(async move { names::tell_if_missing(&client_to_look, &name).await });
    let endpoints: Vec<_> = connection.endpoints.iter().map(Endpoint::as_str).collect();
    let (phase, mut stop) = watch::channel(Phase::Works);
    let (mut cluster, broken) = (connection.credentials.variables(), OnceLock::new());
    cluster.push(("FTQUEUE_ENDPOINTS", endpoints.join(",").into()));
    let guard = Arc::new(Guard::start());
    let job = Arc::new(Job { command, cluster, guard, phase, broken });

    let mut worker = Worker::new(client.clone(), [queue]).parallel(parallel.into());
    if let Some(lease) = lease {
        worker = worker.lease(lease);
    }
    let worker = worker.on_trouble(tell_trouble);
    let mut working = Box::pin(worker.run(|item| job.clone().run(item), async move {
        drop(stop.wait_for(|phase| *phase >= Phase::Finishes).await)
    }));

    for phase in [Phase::Finishes, Phase::Ends] {
        tokio::select! {
            result = &mut working => return Ok(ended(&job, &client, result)),
            _ = signals.next() => job.phase.send_replace(phase),
        };
        if phase == Phase::Finishes && Arc::strong_count(&job) > 1 {
            tell("finishing what runs; Ctrl-C again kills it");
        }
    }
    // Where no replica can be reached, others get the items when the leases have ended.
    match timeout(client.timeout(), &mut working).await {
        Ok(result) => Ok(ended(&job, &client, result)),
        Err(_) => {
            tell("no replica took back what ran: other workers get it when its lease has ended");
            Ok(Exit::Unknown)
        }
    }
}

fn ended(job: &Job, client: &Client, result: Result<(), CallError>) -> Exit {
    if let Some(why) = job.broken.get() {
        tell(why);
        return Exit::Unreachable;
    }
    match result {
        Ok(()) => Exit::Ok,
        Err(error) => {
            tell(&failed("work", &error, client));
            Exit::of_failure(error.failure())
        }
    }
}

impl Job {
    /// Runs the command for an item.
    async fn run(self: Arc<Self>, item: Item) -> Result<(), Release> {
        let process = match Process::start(&self.command, &self.cluster, &item, &self.guard) {
            Ok(process) => process,
            // Something in the item, such as a header with a zero byte.
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                return Err(failure(&item, format!("cannot be given to a command: {error}")));
            }
            Err(error) => {
                // No item is to blame.
                let command = shown(self.command[0].as_encoded_bytes());
                self.broken.get_or_init(|| format!("{command} cannot be started: {error}"));
                self.phase.send_if_modified(|phase| {
                    let works = *phase == Phase::Works;
                    *phase = if works { Phase::Finishes } else { *phase };
                    works
                });
                return Err(Release::untried());
            }
        };
        let mut phase = self.phase.subscribe();
        tokio::select! {
            finished = process.finish() => {
                let finished = finished.unwrap_or_else(|error| Err(error.to_string()));
                finished.map_err(|error| failure(&item, error))
            }
            _ = phase.wait_for(|phase| *phase == Phase::Ends) => {
                Err(Release::failed("the worker was stopped").delay(Duration::ZERO))
            }
        }
    }
}

/// Tells of an attempt that failed.
fn failure(item: &Item, error: String) -> Release {
    let Item { id, queue, attempts, .. } = item;
    let last = error.lines().last().unwrap_or_default();
    tell(&format!("item {id} of {} failed, attempt {attempts}: {}", named(queue), shown(last)));
    Release::failed(error)
}

fn tell_trouble(trouble: Trouble<'_>) {
    match trouble {
        Trouble::Lost(Item { id, queue, .. }) => tell(&format!(
            "the lease of item {id} of {} no longer counts: another worker got it, or it is dead or removed",
            named(queue)
        )),
        // That was told while it was tried.
        Trouble::Failed(error) if error.reason() == "NOT_CONNECTED" => {}
        Trouble::Failed(error) => {
            tell(&format!("a call failed: {} ({})", shown(error.message()), error.reason()));
        }
    }
}
