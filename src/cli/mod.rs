//! The commands: what `ftqueue` does when it is called from a shell.

mod backup;
mod bench;
mod call;
mod check_bodies;
mod check_replicas;
mod cluster;
mod echo_server;
mod exit;
mod flags;
mod health;
mod help;
pub(crate) mod history;
mod manual;
mod memory;
mod offline;
mod output;
mod queues;
mod relay;
mod replicas;
mod secure;
mod serve;
mod shell;
mod status;
mod stop;

use std::future::Future;
use std::io::{self, Write as _};
use std::pin::Pin;
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser, Subcommand};

use call::{Call, CallArguments};
use exit::{EXIT_CODES, Exit};
use flags::settings;
use flags::unknown_variables::unknown_variables;
use offline::{check_history, init, inspect, recover, restore};
use queues::QueuesCommand;
use stop::signals;

/// A replicated queue for jobs that must not get lost when a machine dies.
///
/// You can call any replica. It answers once a majority of the replicas has the call on disk.
#[derive(Parser, Debug)]
#[command(version = env!("FTQUEUE_VERSION"), max_term_width = 100, after_help = after_help())]
#[command(help_template = help::template())]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

fn after_help() -> String {
    format!(
        "\
Try it:
  ftqueue cluster                  run three replicas on this machine, until Ctrl-C
  ftqueue send mail 'to a' 'to b'  in another terminal: send two jobs to the queue `mail`
  ftqueue work mail -- wc -c       run a command for each job, until Ctrl-C
  ftqueue queues                   show how many jobs the queues hold

With integers, strictly first in, first out:
  queue=$(ftqueue create 7)        the id of the queue with the label 7, which is created if needed
  ftqueue push $queue 17 18 19     push three items
  ftqueue pop $queue               remove the first item and print it

`ftqueue help COMMAND` has a command's options and examples. Most options can also be set by
environment variables. An empty variable counts as not set.

{EXIT_CODES}"
    )
}

#[derive(Subcommand, Debug)]
#[allow(clippy::large_enum_variant, reason = "a process has only one")]
enum Command {
    /// Run one replica
    Serve(Box<serve::ServeArguments>),

    /// Make a new cluster of replicas whose data directories are empty
    Init(init::InitArguments),

    /// Run a whole cluster on this machine, until Ctrl-C
    Cluster(cluster::ClusterArguments),

    /// Run a replica for one test, with a clock that the test moves
    TestServer(serve::test_server::TestServerArguments),

    #[command(flatten)]
    Queues(QueuesCommand),

    #[command(flatten)]
    Call(Call<CallArguments>),

    /// Send the jobs of a transactional outbox in PostgreSQL to the cluster
    Relay(relay::RelayArguments),

    /// Print the SQL that creates an outbox in PostgreSQL, with the function ftqueue_send
    OutboxSchema(relay::schema::SchemaArguments),

    /// Call queues of integers at a prompt
    Shell(shell::ShellArguments),

    /// Check whether a replica can answer calls: exit with 0 if so, with 1 if not
    Health(health::HealthArguments),

    /// Show whether the cluster works, what is wrong and what to do
    Status(status::StatusArguments),

    /// Show the list of replicas, or add, remove and replace replicas while calls go on
    Replicas(replicas::ReplicasArguments),

    /// Show what a replica's files or a backup hold, without changing them
    Inspect(inspect::InspectArguments),

    /// Check all bodies on the replicas' disks now, and repair damaged ones
    CheckBodies(check_bodies::CheckBodiesArguments),

    /// Compare the states of the replicas now, and repair one that differs
    CheckReplicas(check_replicas::CheckReplicasArguments),

    /// Write all queues of a cluster to a file
    Backup(backup::BackupArguments),

    /// Create the data directory of a replica of a new cluster from a backup
    Restore(restore::RestoreArguments),

    /// Recover after most disks were lost, accepting data loss
    Recover(recover::RecoverArguments),

    /// Write the certificates, keys and first token of a secured cluster
    Certs(secure::certs::CertsArguments),

    /// Make a token for a caller
    Token(secure::token::TokenArguments),

    /// Check a callers file, and show each caller's permissions
    Callers(secure::callers::CallersArguments),

    /// Measure a cluster's throughput and latency
    Bench(bench::BenchArguments),

    /// Check a recorded call history for linearizability
    CheckHistory(check_history::CheckHistoryArguments),

    /// Print a script with which a shell completes commands and options
    Completions(manual::CompletionsArguments),

    /// Write the manual pages to a folder
    Manual(manual::ManualArguments),

    /// What `bench --echo` compares with
    #[command(hide = true)]
    EchoServer(echo_server::EchoServerArguments),
}

impl Command {
    /// Whether warnings belong in the command's own log, or were given by the `ftqueue` that started it.
    fn has_a_log(&self) -> bool {
        matches!(
            self,
            Self::Serve(_)
                | Self::TestServer(_)
                | Self::EchoServer(_)
                | Self::Queues(QueuesCommand::Guard)
        )
    }
}

/// Runs the command that the arguments name and gives its exit code.
pub fn run() -> ExitCode {
    if let Err(error) = signals::end_process_one() {
        complain(&format!("no signals: {error}"));
        return Exit::Unreachable.into();
    }
    let names = std::env::vars_os().filter_map(|(name, _)| name.into_string().ok());
    let unknown = unknown_variables(&Cli::command(), names);
    let parsed = settings::parse(std::env::args_os().collect(), |name| std::env::var_os(name));
    let Cli { command } = parsed.unwrap_or_else(|error: clap::Error| {
        if error.use_stderr() {
            // A required setting may be there, but misspelt.
            unknown.iter().for_each(|warning| complain(warning));
        }
        error.exit()
    });
    if !command.has_a_log() {
        unknown.iter().for_each(|warning| complain(warning));
    }
    let result = match command {
        Command::Serve(arguments) => Ok(serve::run(*arguments, &unknown)),
        Command::Init(arguments) => init::run(&arguments),
        Command::TestServer(arguments) => serve::test_server::run(&arguments),
        Command::Cluster(arguments) => block_on(Box::pin(cluster::run(arguments))),
        Command::Queues(command) => block_on(Box::pin(queues::run(command))),
        Command::Call(call) => block_on(Box::pin(call::run(call))),
        Command::Relay(arguments) => block_on(Box::pin(relay::run(arguments))),
        Command::OutboxSchema(arguments) => relay::schema::run(&arguments),
        Command::Shell(arguments) => block_on(Box::pin(shell::run(arguments))),
        Command::Health(arguments) => block_on(Box::pin(health::run(arguments))),
        Command::Status(arguments) => block_on(Box::pin(status::run(arguments))),
        Command::Replicas(arguments) => block_on(Box::pin(replicas::run(arguments))),
        Command::Inspect(arguments) => inspect::run(&arguments),
        Command::CheckBodies(arguments) => block_on(Box::pin(check_bodies::run(arguments))),
        Command::CheckReplicas(arguments) => block_on(Box::pin(check_replicas::run(arguments))),
        Command::Backup(arguments) => block_on(Box::pin(backup::run(arguments))),
        Command::Restore(arguments) => restore::run(&arguments),
        Command::Recover(arguments) => recover::run(&arguments),
        Command::Certs(arguments) => secure::certs::run(&arguments),
        Command::Token(arguments) => secure::token::run(&arguments),
        Command::Callers(arguments) => secure::callers::run(&arguments),
        Command::Bench(arguments) => block_on(Box::pin(bench::run(arguments))),
        Command::CheckHistory(arguments) => check_history::run(&arguments),
        Command::Completions(arguments) => manual::completions(&arguments),
        Command::Manual(arguments) => manual::manual(&arguments),
        Command::EchoServer(arguments) => block_on(Box::pin(echo_server::run(arguments))),
    };
    match result {
        Ok(exit) => exit.into(),
        // The reader of the output has seen enough.
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Exit::Ok.into(),
        Err(error) => {
            complain(&error.to_string());
            Exit::Unreachable.into()
        }
    }
}

/// Runs a command's future on this thread: a client has nothing to do on a second one. It is boxed, so that
/// the runtime is compiled once.
fn block_on(command: Pin<Box<dyn Future<Output = io::Result<Exit>>>>) -> io::Result<Exit> {
    // The thread that looks up names and reads credentials stays. Tokio panics if it needs one and the system gives none, as
    // when a worker's jobs have used up all processes.
    let runtime = tokio::runtime::Builder::new_current_thread()
        .thread_keep_alive(std::time::Duration::MAX)
        .enable_all()
        .build()?;
    let result = runtime.block_on(command);
    // Otherwise a name lookup in progress, which cannot be cancelled, would delay the exit.
    runtime.shutdown_background();
    result
}

/// Prints an error for people. Nothing can be done if the write fails.
fn complain(message: &str) {
    drop(writeln!(io::stderr(), "ftqueue: {message}"));
}

#[cfg(test)]
mod tests;
