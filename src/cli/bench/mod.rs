//! `ftqueue bench`: puts load on a cluster and measures it.

mod caller;
mod drain;
mod echo;
mod history;
mod interrupt;
mod jobs;
mod load;
mod measure;
mod mix;
mod plan;
mod progress;
mod report;
mod setup;
mod spread;

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::Args;

use self::echo::EchoServers;
use self::history::History;
use self::interrupt::Interrupt;
use self::jobs::JobArguments;
use self::load::Loaded;
use self::measure::Summary;
use self::mix::Mix;
use self::plan::Load;
use self::progress::Progress;
use self::report::{HistoryReport, Report, Settings};
use self::spread::spread;
use super::complain;
use super::exit::Exit;
use super::flags::arguments::{
    ConnectionArguments, OutputArguments, duration, is_stream, positive_duration,
};
use crate::client::Failure;

/// The arguments of `bench`.
#[derive(Args, Debug)]
#[command(after_help = "\
Without --jobs, the load is on queues of integers. Each client calls, waits for the response, and calls again, always at the same replica (a closed loop). If a call fails, its \
client pauses for 1 ms, then 2 ms and so on up to 100 ms, and makes its next call. No call is repeated, and none has an idempotency \
key. The command creates queues for the run and deletes them afterwards. Every pushed item is different. Only calls that \
end within --duration count, and only answered calls count for the times. Ctrl-C ends the load early.

--history writes every call, also those of the setup and the warm-up, as a line
  {\"client\":3,\"op\":\"push\",\"arguments\":{\"queue_id\":1,\"item\":17},\"invoked_ns\":123,\"returned_ns\":456,
   \"result\":{},\"sequence\":9,\"endpoint\":\"127.0.0.1:7001\"}
If the call failed, it has \"error\":{\"code\",\"reason\",\"outcome\"} instead of \"result\". \
\"outcome\" is executed, not_executed or unknown, and \"returned_ns\" is null if no response came. \
The exit code is 1 if the history is not complete, or if --drain could not empty a queue.

With --jobs, producers push jobs to a new queue, and workers receive and ack them. The report has the throughput in jobs/s, and \
the latency from push to worker. With --rate, that time begins when the push was due, so stalls count. After the load, also \
after Ctrl-C, the workers finish what is left, and the queue is deleted. The exit code is 1 if a job whose push was \
answered was lost or changed, or if that could not be checked.

Examples:
  ftqueue bench --jobs --size 2kB --batch 10
  ftqueue bench --jobs --rate 1000 --groups 100 --keys --json
  ftqueue bench
  ftqueue bench --clients 256 --duration 30s --mix push=45,pop=45,size=10
  ftqueue bench --echo --json
  ftqueue bench --history history.jsonl
  ftqueue bench --drain --history - | ftqueue check-history -")]
pub(crate) struct BenchArguments {
    #[command(flatten)]
    connection: ConnectionArguments,

    #[command(flatten)]
    output: OutputArguments,

    /// How many clients call at the same time
    #[arg(
        long,
        env = "FTQUEUE_CLIENTS",
        value_name = "N",
        default_value = "64",
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    clients: u32,

    /// How long to measure
    #[arg(
        long,
        env = "FTQUEUE_DURATION",
        value_name = "TIME",
        default_value = "10s",
        value_parser = positive_duration
    )]
    duration: Duration,

    /// How long to run the load before measuring
    #[arg(
        long,
        env = "FTQUEUE_WARMUP",
        value_name = "TIME",
        default_value = "1s",
        value_parser = duration
    )]
    warmup: Duration,

    /// How many queues to use
    #[arg(
        long,
        env = "FTQUEUE_QUEUES",
        value_name = "N",
        default_value = "16",
        value_parser = clap::value_parser!(u32).range(1..=10_000)
    )]
    queues: u32,

    /// Which operations to call, by weight: push, pop, top and size
    #[arg(long, env = "FTQUEUE_MIX", value_name = "OP=WEIGHT,…", default_value = "push=50,pop=50")]
    mix: Mix,

    /// Run the same load against plain gRPC echo servers too, one for each endpoint, and print the ratio
    #[arg(long, env = "FTQUEUE_ECHO")]
    echo: bool,

    /// After the load, pop the queues until they are empty, so that the history shows each lost item
    #[arg(long, env = "FTQUEUE_DRAIN")]
    drain: bool,

    /// Write every call to this file as JSON lines; `-` is standard output, and the report then goes to standard error
    #[arg(long, env = "FTQUEUE_HISTORY", value_name = "FILE")]
    history: Option<PathBuf>,

    #[command(flatten)]
    jobs: JobArguments,
}

impl BenchArguments {
    fn load(&self) -> Load {
        Load {
            endpoints: self.connection.endpoints.clone(),
            credentials: self.connection.credentials.get(),
            clients: self.clients,
            queues: self.queues,
            mix: self.mix,
            warmup: self.warmup,
            duration: self.duration,
            timeout: self.connection.timeout,
            drain: self.drain,
        }
    }

    fn progress(&self) -> Progress {
        if self.output.json {
            Progress::hidden()
        } else {
            Progress::visible(self.warmup + self.duration)
        }
    }
}

/// Runs the command.
///
/// # Errors
/// When the history cannot be begun or the output not be written.
pub(crate) async fn run(arguments: BenchArguments) -> io::Result<Exit> {
    if arguments.jobs.are_wanted() {
        return jobs::run(&arguments).await;
    }
    let load = arguments.load();
    let load = Load { endpoints: spread(load.endpoints).await, ..load };
    let mut interrupt = Interrupt::new()?;
    let history = arguments.history.as_deref().map(|file| begin(file, &load)).transpose()?;
    let recorder = history.as_ref().map(History::recorder);
    let result = load::run(&load, recorder, &arguments.progress(), &mut interrupt).await;
    // Write what was recorded, however the load ended.
    let written = history.map(History::finish);
    let Loaded { summary, interrupted, complete, drained } = match result {
        Ok(loaded) => loaded,
        Err(failure) => return Ok(refuse(&failure)),
    };
    let history = arguments.history.as_deref().zip(written);
    let history = history.map(|(file, written)| history_report(file, written, complete));
    let echo = if arguments.echo && !interrupted {
        echo(&load, &arguments.progress(), &mut interrupt).await
    } else {
        None
    };
    let went_well = (summary.all.operations > 0 || interrupted)
        && history.as_ref().is_none_or(|history| history.complete)
        && drained
        && (echo.is_some() || !arguments.echo || interrupted);
    if !drained {
        complain("the queues could not be popped empty");
    }
    let report = Report {
        summary: &summary,
        interrupted,
        ratio_to_echo: echo.as_ref().and_then(|echo| ratio(&summary, echo)),
        echo: echo.as_ref(),
        history,
        settings: Settings::of(&load),
    };
    let text = if arguments.output.json { report.json()? } else { report.text() };
    if arguments.history.as_deref().is_some_and(is_stream) {
        writeln!(io::stderr(), "{text}")?;
    } else {
        writeln!(io::stdout(), "{text}")?;
    }
    Ok(if went_well { Exit::Ok } else { Exit::Refused })
}

fn begin(file: &Path, load: &Load) -> io::Result<History> {
    let history = History::start(file, load.endpoints.clone());
    history.map_err(|error| io::Error::new(error.kind(), format!("{}: {error}", file.display())))
}

fn refuse(failure: &Failure) -> Exit {
    let Failure { message, reason, .. } = failure;
    complain(&format!("no queue could be made to work on: {message} ({reason})"));
    Exit::of_failure(failure)
}

/// What became of a history: `all_ended` says whether every call was waited for.
fn history_report(file: &Path, written: io::Result<u64>, all_ended: bool) -> HistoryReport<'_> {
    let complete = all_ended && written.is_ok();
    if !complete {
        let why = written.as_ref().err().map(|error| format!(": {error}")).unwrap_or_default();
        complain(&format!("the history is NOT complete, it proves nothing{why}"));
    }
    HistoryReport { file, calls: written.unwrap_or_default(), complete }
}

/// The same load on echo servers; complains if that does not work.
async fn echo(load: &Load, progress: &Progress, interrupt: &mut Interrupt) -> Option<Summary> {
    let servers = EchoServers::start(load.endpoints.len()).await;
    let loaded = match &servers {
        Ok(servers) => {
            // An echo's queues are never empty, and it speaks no TLS.
            let load = Load {
                endpoints: servers.endpoints(),
                credentials: Default::default(),
                drain: false,
                ..load.clone()
            };
            let loaded = load::run(&load, None, progress, interrupt).await;
            loaded.map_err(|failure| failure.message)
        }
        Err(error) => Err(error.to_string()),
    };
    let complain = |why| complain(&format!("there is nothing to compare with: {why}"));
    loaded.map(|loaded| loaded.summary).map_err(complain).ok()
}

/// The throughput as a fraction of the echo servers', to three decimal places.
fn ratio(summary: &Summary, echo: &Summary) -> Option<f64> {
    let echo = echo.all.ops_per_second;
    (echo > 0.0).then(|| (summary.all.ops_per_second / echo * 1_000.0).round() / 1_000.0)
}
