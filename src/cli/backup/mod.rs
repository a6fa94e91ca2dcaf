//! `ftqueue backup`: all queues of a cluster, in a file.

mod check;
mod confirm;
mod doubt;
mod series;
mod stopped;
mod stream;
pub(super) mod summary;
mod threads;
pub(super) mod whole_file;

use std::fs::{self, File};
use std::io::{self, Write};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use clap::Args;
use prost::Message as _;
use serde_json::{Value, json};

use self::check::{NotMade, check};
use self::confirm::confirm;
use self::doubt::doubt;
use self::stopped::StoppedArguments;
use self::stream::{pass_on, standard_output};
use self::summary::Summary;
use self::threads::{feed, spawn};
use self::whole_file::WholeFile;
use super::complain;
use super::exit::Exit;
use super::flags::arguments::{ENDPOINTS, OutputArguments, is_stream, positive_duration};
use super::output::progress::Progress;
use super::stop::signals::Signals;
use crate::cli::flags::credentials::CredentialArguments;
use crate::client::{Answers, Credentials, Endpoint, Failure, FailureCause, Link, code_name};
use crate::core::storage::BackupReader;
use crate::model::text::shown;
use crate::net::proto::BackupRequest;

/// The pause before all replicas are tried again.
const PAUSE: Duration = Duration::from_millis(200);

/// The arguments of `backup`.
#[derive(Args, Debug)]
#[command(after_help = "\
A backup has all queues, and the responses for recent idempotency keys, as of one place in the order of all operations. It \
includes every operation that was answered before the backup was requested. The replica reads it from its own files while \
it serves calls. Neither the replica nor this command holds the bodies in memory. It checks them first, and fetches damaged \
ones from the others. A replica that does not reach a majority refuses. If a replica fails, the next one is tried, and all \
are tried again until --timeout has passed, unless a part has already gone to standard output.

FILE appears once it is complete, durable and checked; until then it is called FILE.ftqueue-unfinished. `-` writes the backup \
to standard output and the summary to standard error. The other end of a pipe cannot see whether the backup is complete: \
check the exit code (in a shell with `set -o pipefail`), or check the result with `ftqueue inspect`.

With --keep, FILE is how the name begins, and the time in UTC follows: FILE-20270301T030002Z.backup. Once the new backup is \
checked, the oldest files of that pattern are removed, unless they have \
more operations.

With --from, no replica is called. The command reads the directories of stopped replicas, changes nothing in them, and prints \
what it leaves out. It compares their states, and stops with exit code 3 if they differ. With fewer than a majority, it warns that answered calls can be missing. See docs/operations/crash-loops.md.

Keep a backup as safe as the data itself: it is not encrypted. `ftqueue restore --help` describes how to start a new \
cluster from it.

Examples:
  ftqueue backup monday.backup
  ftqueue backup monday.backup --endpoint q2:7001 --force --json
  ftqueue backup /backups/jobs --keep 7
  ftqueue backup rescue.backup --from old/r0 old/r1 old/r2 --before 5120:3
  ftqueue backup - | gzip > monday.backup.gz")]
pub(crate) struct BackupArguments {
    /// The file to write, or `-` for standard output
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The replicas to try in turn, separated by commas. If FTQUEUE_ENDPOINTS is set, it is the default
    #[arg(
        long,
        visible_alias = "endpoint",
        env = "FTQUEUE_ENDPOINT",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        default_value = ENDPOINTS.as_str()
    )]
    endpoints: Vec<Endpoint>,

    #[command(flatten)]
    credentials: CredentialArguments,

    /// How long to try to start the backup, and how long each replica may take for that, at most 60s; there is no limit for the rest
    #[arg(
        long,
        env = "FTQUEUE_TIMEOUT",
        value_name = "TIME",
        default_value = "5s",
        value_parser = positive_duration
    )]
    timeout: Duration,

    /// Overwrite FILE if it exists
    #[arg(long)]
    force: bool,

    /// Add the time to FILE, and keep only this many such files, from 1
    #[arg(long, value_name = "N")]
    keep: Option<NonZeroUsize>,

    #[command(flatten)]
    stopped: StoppedArguments,

    #[command(flatten)]
    output: OutputArguments,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) async fn run(arguments: BackupArguments) -> io::Result<Exit> {
    if !arguments.stopped.from.is_empty() {
        return stopped::run(arguments).await;
    }
    if arguments.keep.is_some() && (is_stream(&arguments.file) || arguments.file.is_dir()) {
        complain("with --keep, FILE is how the names of files begin, such as /backups/jobs");
        return Ok(Exit::Usage);
    }
    let mut signals = Signals::new()?;
    let mut endpoint = &arguments.endpoints[0];
    // An interrupt discards what was written so far.
    let made = tokio::select! {
        made = back_up_from_any(&arguments, &mut endpoint) => made,
        _ = signals.next() => Err(NotMade::Here("interrupted".to_owned())),
    };
    let mut done = Exit::Ok;
    let mut warning =
        if made.is_ok() { doubt(endpoint, &arguments.credentials.get()).await } else { None };
    if let (Ok(Summary { file, header, .. }), None) = (&made, &warning) {
        confirm(&arguments.endpoints, &arguments.credentials.get(), header.unix_milliseconds).await;
        match arguments.keep.map(|keep| series::prune(file, keep.get(), header)) {
            None | Some(Ok(0)) => {}
            Some(Ok(spared)) => {
                warning = Some(format!(
                    "left {spared} more files of this series alone: they are of another cluster, from before the upgrade to 0.7.0 finished, damaged, or \
                     have more operations than this backup. Remove them yourself once you need them no more"
                ));
            }
            Some(Err(error)) => {
                complain(&format!("the backup is good, but older ones cannot be removed: {error}"));
                done = Exit::Unreachable;
            }
        }
    }
    let mut out = summary_output(&arguments.file);
    let (exit, told) = match made {
        Ok(summary) if arguments.output.json => {
            let mut object = summary.object();
            warning.into_iter().for_each(|it| object["warning"] = it.into());
            (done, object)
        }
        Ok(summary) => {
            writeln!(out, "{}", summary.text())?;
            warning.iter().try_for_each(|it| writeln!(io::stderr(), "warning: {it}"))?;
            return Ok(done);
        }
        Err(not_made) if arguments.output.json => {
            let error = object(&not_made);
            let endpoint = endpoint.as_str();
            let file = arguments.file.to_string_lossy();
            let object = json!({ "file": file, "endpoint": endpoint, "error": error });
            (not_made.exit(), object)
        }
        Err(not_made) => {
            // The exit code reports the failure even if this write fails.
            writeln!(io::stderr(), "{}", text(&not_made, &arguments, endpoint)).unwrap_or_default();
            return Ok(not_made.exit());
        }
    };
    writeln!(out, "{told}")?;
    Ok(exit)
}

/// Standard output, unless the backup itself goes there.
fn summary_output(file: &Path) -> Box<dyn Write> {
    if is_stream(file) { Box::new(io::stderr()) } else { Box::new(io::stdout().lock()) }
}

/// Tries the replicas in turn, and repeats while that can help and time is left. Sets `called` to the replica that the
/// result is about.
async fn back_up_from_any<'a>(
    arguments: &'a BackupArguments,
    called: &mut &'a Endpoint,
) -> Result<Summary, NotMade> {
    let (began, count) = (Instant::now(), arguments.endpoints.len());
    let mut failures: Vec<(&Endpoint, Failure)> = Vec::new();
    for (tried, endpoint) in arguments.endpoints.iter().cycle().enumerate() {
        if failures.len() == count {
            let may_pass = failures.iter().any(|(_, failure)| failure.allows_retry());
            if !may_pass || began.elapsed() + PAUSE >= arguments.timeout {
                break;
            }
            failures.clear();
            tokio::time::sleep(PAUSE).await;
        }
        if let Some((failed, Failure { message, .. })) = failures.last()
            && tried < count
            && !arguments.output.json
        {
            let message = shown(message);
            writeln!(io::stderr(), "no backup from {failed}: {message}; trying {endpoint}")
                .unwrap_or_default();
        }
        *called = endpoint;
        let mut is_streaming = false;
        match back_up(arguments, endpoint, &mut is_streaming).await {
            Err(NotMade::Call(failure)) if !is_streaming => failures.push((endpoint, failure)),
            made => return made,
        }
    }
    // A replica's own refusal is more informative than a failure to reach another.
    let told = failures.into_iter().min_by_key(|(_, failure)| failure.cause);
    let (endpoint, failure) = told.expect("there is an endpoint");
    *called = endpoint;
    Err(NotMade::Call(failure))
}

/// Sets `is_streaming` once it writes what cannot be taken back.
async fn back_up(
    arguments: &BackupArguments,
    endpoint: &Endpoint,
    is_streaming: &mut bool,
) -> Result<Summary, NotMade> {
    let BackupArguments { file, credentials, timeout, force, keep, output, .. } = arguments;
    let progress = |doing| Progress::new(doing, output.json);
    if is_stream(file) {
        let out = standard_output()?;
        let pieces = call(endpoint, &credentials.get(), *timeout).await.map_err(NotMade::Call)?;
        *is_streaming = true;
        return pass_on(pieces, out, &progress("writing")).await;
    }
    if keep.is_none() {
        must_be_free(file, *force)?;
    }
    // Create the file first, so that a local error costs the replica nothing.
    let mut unfinished = WholeFile::create(file)?;
    let pieces = call(endpoint, &credentials.get(), *timeout).await.map_err(NotMade::Call)?;
    take(pieces, unfinished.writer()?, &progress("writing")).await?;
    let mut summary = read_back(unfinished.unfinished(), file, &progress("checking")).await?;
    if keep.is_some() {
        summary.file = series::name(file, summary.header.unix_milliseconds);
        unfinished.rename(&summary.file);
    }
    // In a series, a file with this name is from the same second.
    unfinished.keep(*force || keep.is_some())?;
    Ok(summary)
}

/// Fails if the path exists, unless it is a regular file and `replace` is set.
fn must_be_free(file: &Path, replace: bool) -> Result<(), NotMade> {
    let there = match fs::symlink_metadata(file) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(()),
        there => there?,
    };
    if !there.is_file() {
        // Replacing a device would remove it for everybody, and a link may belong to another user.
        let why = "it is a link, or no file: name the file itself, or a new one";
        return Err(NotMade::Here(why.to_owned()));
    }
    if !replace {
        return Err(NotMade::Here("the file is there; --force replaces it".to_owned()));
    }
    Ok(())
}

/// Asks for a backup, whose pieces come once the replica has begun.
async fn call(
    endpoint: &Endpoint,
    credentials: &Credentials,
    timeout: Duration,
) -> Result<Answers, Failure> {
    let asking = async {
        let link = Link::connect(endpoint, credentials, timeout).await?;
        let request = BackupRequest {}.encode_to_vec();
        link.stream("/ftqueue.v1.FTQueueAdmin/Backup", request, timeout).await
    };
    tokio::time::timeout(timeout, asking).await.unwrap_or_else(|_| Err(Failure::no_answer()))
}

/// Writes the pieces as they come, and makes them durable.
async fn take(pieces: Answers, mut file: File, progress: &Progress) -> Result<(), NotMade> {
    let written = feed(pieces, progress, move |mut pieces| {
        while let Some(piece) = pieces.blocking_recv() {
            file.write_all(&piece)?;
        }
        Ok(file)
    });
    let file = written.await?;
    spawn(move || Ok(file.sync_all()?)).await
}

/// Checks the file at `written`, which will be called `file`.
async fn read_back(written: &Path, file: &Path, progress: &Progress) -> Result<Summary, NotMade> {
    progress.expect(written.metadata()?.len());
    let (written, file, reached) = (written.to_owned(), file.to_owned(), progress.setter());
    spawn(move || check(BackupReader::open(&written), &file, reached)).await
}

impl NotMade {
    fn exit(&self) -> Exit {
        match self {
            Self::Call(failure) => match failure.cause {
                FailureCause::NotConnected | FailureCause::NotSent => Exit::Unreachable,
                // It does not matter whether the read was executed.
                _ => Exit::Refused,
            },
            Self::Here(_) => Exit::Unreachable,
            Self::Damaged(_) => Exit::Damaged,
        }
    }
}

fn text(not_made: &NotMade, arguments: &BackupArguments, endpoint: &Endpoint) -> String {
    let file = arguments.file.display();
    let outcome = match is_stream(&arguments.file) {
        true => "output   what was written is not a complete backup".to_owned(),
        false => format!("file     {file} was not written"),
    };
    match not_made {
        NotMade::Here(why) | NotMade::Damaged(why) => format!("backup failed: {file}: {why}"),
        NotMade::Call(Failure { message, reason, code, .. }) => {
            let code = code_name(*code);
            format!(
                "backup failed: {message}\n  reason   {reason} ({code}), {endpoint} was called\n  {outcome}"
            )
        }
    }
}

fn object(not_made: &NotMade) -> Value {
    match not_made {
        NotMade::Here(why) | NotMade::Damaged(why) => json!({ "message": why }),
        NotMade::Call(Failure { code, reason, message, metadata, .. }) => json!({
            "code": code_name(*code),
            "reason": reason,
            "message": message,
            "metadata": metadata,
        }),
    }
}

#[cfg(test)]
mod tests;
