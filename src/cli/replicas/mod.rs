//! `ftqueue replicas`: shows and changes the list of a cluster's replicas.

mod set;
mod show;
mod watch;

use std::io::{self, Write as _};
use std::time::Duration;

use clap::{Args, ValueEnum};
use serde_json::json;

use self::watch::Watch;
use super::exit::Exit;
use super::flags::arguments::{ConnectionArguments, OutputArguments, positive_duration};
use super::output::screen::wrapped;
use super::serve::members::Members;
use super::status::json;
use crate::client::Failure;

/// The arguments of `replicas`.
#[derive(Args, Debug)]
#[command(after_help = "\
`set` says what the list should be: more replicas, fewer, others, or all of that at once. Calls go on meanwhile. Start each \
new replica with the new list and an empty directory, before or after this command. It needs the permission `admin`.

New replicas copy the queues first, and vote only when all of them are ready. `set` shows their progress. Once it prints \
\"in force\", you can destroy the machines of removed replicas. You can interrupt and repeat it: the cluster carries the change \
out by itself. To take back a change that waits for a new replica, set the earlier list.

To replace a dead machine, give its id the new address. To replace one that runs, give the new machine a free id, from 0 \
to 11. docs/operations/scaling.md has the steps.

`set` exits with 0 once the list is in force, with 1 if the cluster refuses it, with 2 if it is invalid, with 3 if no replica \
answers, and with 5 if it stops waiting: the list may then still come into force.

Examples:
  ftqueue replicas list
  ftqueue replicas set 0=q0:7101,1=q1:7101,2=q2:7101,3=q3:7101,4=q4:7101")]
pub(crate) struct ReplicasArguments {
    /// What to do
    #[arg(value_enum)]
    action: Action,

    /// For `set`: the UDP addresses of all replicas, as in --cluster. Their number must be odd
    #[arg(value_name = "0=HOST:PORT,1=HOST:PORT,…", required_if_eq("action", "set"))]
    list: Option<Members>,

    /// How long `set` waits while no replica makes progress
    #[arg(long, env = "FTQUEUE_STALL_TIMEOUT", value_name = "TIME", default_value = "60s", value_parser = positive_duration)]
    stall_timeout: Duration,

    #[command(flatten)]
    connection: ConnectionArguments,

    #[command(flatten)]
    output: OutputArguments,
}

#[derive(ValueEnum, Clone, Copy, Debug)]
enum Action {
    /// Show the replicas, and how far a change is
    List,
    /// Change the list, and wait until it is in force
    Set,
}

/// Why the command did not get what it wanted.
struct Stopped {
    exit: Exit,
    /// The replica's reason, or a local one.
    reason: String,
    message: String,
}

impl From<Failure> for Stopped {
    fn from(failure: Failure) -> Self {
        Self { exit: Exit::of_failure(&failure), reason: failure.reason, message: failure.message }
    }
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: ReplicasArguments) -> io::Result<Exit> {
    let ReplicasArguments { action, list, stall_timeout, connection, output } = arguments;
    let ended = match (action, list) {
        (Action::Set, Some(list)) => set::run(&list, stall_timeout, &connection, output).await?,
        (_, None) => print_list(&connection, output).await?,
        (Action::List, Some(_)) => Err(Stopped {
            exit: Exit::Usage,
            reason: "LIST_INVALID".to_owned(),
            message: "`list` takes no list: did you mean `set`?".to_owned(),
        }),
    };
    let Err(Stopped { exit, reason, message }) = ended else { return Ok(Exit::Ok) };
    if output.json {
        writeln!(io::stdout(), "{}", json!({ "error": message, "reason": reason }))?;
    } else {
        writeln!(io::stderr(), "error: {message} ({reason})")?;
    }
    Ok(exit)
}

async fn print_list(
    connection: &ConnectionArguments,
    output: OutputArguments,
) -> io::Result<Result<(), Stopped>> {
    let known = match Watch::new(connection).look().await {
        Ok(known) => known,
        Err(stopped) => return Ok(Err(stopped)),
    };
    let (configuration, mut out) = (&known.configuration, io::stdout().lock());
    if output.json {
        writeln!(out, "{}", json::configuration(configuration))?;
    } else {
        writeln!(
            out,
            "{}\n\n{}\n",
            wrapped(&show::progress(configuration)),
            show::table(configuration)
        )?;
        writeln!(out, "--cluster {}", show::list(configuration))?;
    }
    if !known.is_current {
        writeln!(
            io::stderr(),
            "warning: none of the replicas that answered serves, so the list may be outdated"
        )?;
    }
    Ok(Ok(()))
}
