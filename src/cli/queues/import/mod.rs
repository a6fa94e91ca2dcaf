//! `ftqueue import`: sends jobs from lines of JSON, each once, however often it is interrupted.
//!
//! Bytes pass through `objects` and `entry` on the thread of `input`. `importer` commits them with a `checkpoint`.

mod arguments;
mod checkpoint;
mod entry;
mod importer;
mod input;
mod objects;
mod origins;
mod report;
mod stop;
mod task;
#[cfg(test)]
mod tests;
mod topics;
mod versions;

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::Path;

use serde_json::json;

pub(super) use self::arguments::ImportArguments;
use self::importer::Importer;
use self::input::Input;
use self::objects::BadLine;
use self::stop::Stop;
use crate::cli::call::explain;
use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::FailedRecord;
use crate::cli::queues::common::output::{named, print, tell};
use crate::cli::stop::signals::Signals;

/// Runs `import`.
pub(super) async fn run(arguments: ImportArguments) -> io::Result<Exit> {
    let (caller, mut signals) =
        (Caller::new(&arguments.connection, arguments.output), Signals::new()?);
    let (input, progress) = match arguments.open() {
        Ok(opened) => opened,
        Err(why) => {
            tell(&why);
            return Ok(Exit::Usage);
        }
    };
    let mut importer = Importer::new(&caller, &arguments, input, progress);
    let ended = tokio::select! {
        ended = importer.run() => ended,
        _ = signals.next() => Err(Stop::Interrupted),
    };
    let printed = importer.end().print(&caller, &arguments.queue, arguments.dead);
    match ended {
        Ok(()) => printed.map(|()| Exit::Ok),
        Err(stop) => Ok(arguments.stopped(&caller, stop)),
    }
}

impl ImportArguments {
    fn open(&self) -> Result<(Input, Progress), String> {
        if self.checkpoint.as_ref() == Some(&self.queue) {
            return Err("--checkpoint needs a queue of its own".into());
        }
        let progress = Progress::new("importing", self.output.json);
        let input = match self.file.as_deref().filter(|path| *path != Path::new("-")) {
            Some(path) if path.is_dir() => {
                return Err(format!("{} is a directory", path.display()));
            }
            Some(path) => {
                let file = File::open(path)
                    .map_err(|error| format!("cannot open {}: {error}", path.display()))?;
                progress.expect(file.metadata().map_or(0, |about| about.len()));
                input::spawn(progress.reader(file))
            }
            None if io::stdin().is_terminal() => {
                return Err("give a FILE, or pipe the jobs in".into());
            }
            None => input::spawn(progress.reader(io::stdin())),
        };
        Ok((input, progress))
    }

    /// Tells why, and what to do next. The exit code does not depend on whether that can be written.
    fn stopped(&self, caller: &Caller, stop: Stop) -> Exit {
        let again = match (self.no_checkpoint, self.restart) {
            (true, _) => "remove the imported jobs from the input before you run it again",
            (_, true) => {
                "run the command again, without --restart once it has imported a job: it continues where it stopped"
            }
            _ => "run the same command again: it continues where it stopped",
        };
        let (exit, record, text) = match stop {
            Stop::Line(BadLine { line, why }) => (
                Exit::Usage,
                json!({ "error": { "reason": "BAD_LINE", "line": line, "message": why } }),
                format!("line {line}: {why}\n  next     correct or remove that job, and {again}"),
            ),
            Stop::Refused(why) => (
                Exit::Refused,
                json!({ "error": { "reason": "CHECKPOINT", "message": why } }),
                format!("import failed: {why}"),
            ),
            Stop::Flow(line) => (
                Exit::Refused,
                json!({ "error": { "reason": "FLOW_JOB", "line": line, "message": IN_FLOW } }),
                format!(
                    "line {line}: {IN_FLOW}\n  next     add --flow-jobs skip, rerun or detach, and {again}"
                ),
            ),
            Stop::Event(line) => (
                Exit::Refused,
                json!({ "error": { "reason": "EVENT", "line": line, "message": EVENT } }),
                format!(
                    "line {line}: {EVENT}\n  next     use a caller with that permission, or {GIVE_TASK}. Or use --events skip, or --events detach if the workers ignore topics. Then {again}"
                ),
            ),
            Stop::Interrupted => (
                Exit::Unknown,
                json!({ "error": { "reason": "INTERRUPTED", "message": LAST_BATCH } }),
                format!("interrupted: {LAST_BATCH}\n  next     {again}"),
            ),
            Stop::Call(error) => {
                let (failure, unknown) = (error.failure(), format!("unknown: {LAST_BATCH}"));
                let why = explain(
                    "import",
                    error.message(),
                    &unknown,
                    failure,
                    error.location(),
                    &caller.client,
                );
                let next = match self
                    .checkpoint_queue()
                    .filter(|_| error.code() == "PERMISSION_DENIED")
                {
                    Some(queue) => format!(
                        "an import needs push on {}, and read to replace its own jobs there. It needs push, work, read and manage on {}. See also --checkpoint and --no-checkpoint",
                        named(&self.queue),
                        named(&queue)
                    ),
                    None => again.to_owned(),
                };
                (
                    Exit::of_failure(failure),
                    json!(FailedRecord::new(failure)),
                    format!("{why}\n  next     {next}"),
                )
            }
        };
        if !caller.json || print(&record).is_err() {
            tell(&text);
        }
        exit
    }
}

const IN_FLOW: &str = "this job has a parent, children, a checkpoint, a wait, signals or a failure to handle, which an import cannot restore";
const EVENT: &str =
    "this job is an event, and its topic was refused: an import needs publish on it";
const GIVE_TASK: &str = "set \"task\" of each event to the name of its subscriber, and leave in \"body\" only the arguments that this task takes";
const LAST_BATCH: &str = "one more batch may have been imported";
