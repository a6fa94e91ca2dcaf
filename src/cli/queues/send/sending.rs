//! What `send` and `publish` share: their input, and the loop that sends its batches.

use std::cell::Cell;
use std::ffi::OsString;
use std::io::{self, IsTerminal as _};
use std::pin::{Pin, pin};

use clap::Args;

use super::batches::{Batches, Counts};
use super::source::{Batch, LineOptions, Source};
use crate::cli::call::{NameArguments, explain, line_to_paste, still_trying};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::{quoted, quoted_visibly};
use crate::cli::queues::common::json::FailedRecord;
use crate::cli::queues::common::output::{jobs, print, tell};
use crate::cli::queues::flags::options::{DueArguments, ItemArguments, flag};
use crate::cli::stop::signals::Signals;
use crate::client::{Ask, Called, Client, Failure, NewJob, Outcome};
use crate::model::operation::RequestName;
use crate::model::text::shown;

/// The longest line that repeats a command, in bytes.
const MOST_TO_PASTE: usize = 4_000;

/// Where jobs go: to a queue or to a topic.
pub(super) trait Target {
    /// The command, for messages and for the line that repeats it.
    const COMMAND: &str;
    /// The call that takes a batch.
    type Request: Ask;

    /// The name of the queue or the topic.
    fn name(&self) -> &str;

    fn request(&self, items: &[NewJob]) -> Self::Request;

    /// The most jobs of a batch, if the user chose that.
    fn batch(&self) -> Option<u8> {
        None
    }

    /// Looks at the cluster before the first batch. An error says why nothing can be sent.
    async fn begin(&mut self, _: &Input, _: &Client) -> Result<(), String> {
        Ok(())
    }

    /// Reports a batch of so many jobs that was accepted.
    fn sent(&mut self, input: &Input, count: usize, answer: &Answer<Self>);

    /// Reports what is left to say once all jobs are sent.
    async fn end(&self, input: &Input, client: &Client);

    /// What to do about a failure, if its message does not say.
    fn hint(&self, _: &Failure) -> Option<String> {
        None
    }
}

type Answer<T> = <<T as Target>::Request as Ask>::Answer;

/// The arguments that `send` and `publish` share.
#[derive(Args, Debug)]
pub(super) struct Input {
    /// The jobs' bodies, up to 1 MiB each
    #[arg(value_name = "BODY", allow_negative_numbers = true)]
    bodies: Vec<OsString>,

    /// Send each line of standard input as a job, without its line end or byte order mark. The input must be UTF-8, or UTF-16 with such a mark
    #[arg(long, conflicts_with = "bodies")]
    lines: bool,

    /// Skip lines that are empty or have only blanks
    #[arg(long, requires = "lines", conflicts_with = "bodies")]
    skip_empty: bool,

    /// Accept any bytes in lines, and remove only LF or CRLF
    #[arg(long, requires = "lines", conflicts_with = "bodies")]
    raw: bool,

    #[command(flatten)]
    pub(super) due: DueArguments,
    #[command(flatten)]
    pub(super) item: ItemArguments,
    #[command(flatten)]
    name: NameArguments,
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    pub(super) output: OutputArguments,
}

impl Input {
    fn source(&self) -> Source {
        let template = self.due.apply(self.item.job());
        if self.lines {
            // A named send must make the same batches when it is repeated.
            let options = LineOptions { raw: self.raw, skip_empty: self.skip_empty };
            return Source::lines(template, self.name.request().is_some(), options);
        }
        if !self.bodies.is_empty() {
            return Source::of(self.bodies.clone(), template);
        }
        if io::stdin().is_terminal() {
            tell("type the job, and end it with Ctrl-D on a line of its own");
        }
        Source::stdin(template)
    }

    /// The line that sends the jobs of a batch again by its name, and the bodies after them.
    fn line_to_repeat<T: Target>(&self, target: &T, batch: &Batch, name: &RequestName) -> String {
        if self.lines && self.name.request().is_some() {
            return "the same command with the same input: it continues here".to_owned();
        }
        let RequestName { client, number } = name;
        let (first, last) = (batch.first, batch.last);
        let bodies: Option<Vec<_>> =
            self.bodies.iter().skip(first - 1).map(|body| body.to_str()).collect();
        let by_hand = format!(
            "the same command with --client {} --number {number}, from job {first} on",
            quoted_visibly(client)
        );
        let Some(bodies) = bodies else { return by_hand };
        let options = self.item.flags() + &self.due.flags() + &flag("batch", target.batch());
        let flags =
            [(self.lines, "--lines "), (self.skip_empty, "--skip-empty "), (self.raw, "--raw ")];
        let lines: String =
            flags.iter().filter_map(|(is_set, flag)| is_set.then_some(*flag)).collect();
        let words =
            format!("{} {lines}{options}--client {} --number {number}", T::COMMAND, quoted(client));
        let words = line_to_paste(&words, &self.connection.endpoints)
            + &self.connection.credentials.flags();
        let bodies: String = bodies.iter().map(|body| format!(" {}", quoted(body))).collect();
        let line = format!("{words} -- {}{bodies}", quoted(target.name()));
        // A line that a terminal would not show as it is cannot be copied from it.
        if line.len() > MOST_TO_PASTE || shown(&line).replace("\\\\", "\\") != line {
            return by_hand;
        }
        match (self.lines, self.bodies.is_empty()) {
            (true, _) => format!("sed -n {first},{last}p FILE | {line}"),
            (false, true) => format!("{line} <FILE"),
            (false, false) => line,
        }
    }
}

/// Runs the command. A signal ends it with what is known by then.
///
/// # Errors
/// When signals cannot be waited for, or the jobs cannot be read.
pub(super) async fn run(arguments: &Input, target: impl Target) -> io::Result<Exit> {
    if arguments.item.key.is_some() && (arguments.lines || arguments.bodies.len() > 1) {
        tell("--key takes one job: all others would be skipped, because they have the same key");
        return Ok(Exit::Usage);
    }
    if arguments.due.wait().zip(arguments.due.max_age).is_some_and(|(wait, age)| wait >= age) {
        tell(
            "the job would be removed before it is due: --max-age counts from now, and --ttl from the due time",
        );
        return Ok(Exit::Usage);
    }
    arguments.item.warn_of_clashes();
    let mut batches = Batches::new(arguments.name.request(), arguments.lines);
    let exit = send_all(arguments, target, &mut batches).await;
    let Counts { added, duplicate, skipped } = batches.counts;
    // JSON has a key for it, but no record of what was skipped.
    if duplicate > 0 && (skipped > 0 || !arguments.output.json) {
        let before = jobs(duplicate + skipped);
        tell(&format!(
            "duplicate: {before} sent before under this name, and not added again; {added} added now"
        ));
        if skipped > 0 {
            tell(&format!(
                "the replicas no longer remember the first {skipped}, so these were not compared, and have no ids here"
            ));
        }
    }
    exit
}

async fn send_all<T: Target>(
    arguments: &Input,
    mut target: T,
    batches: &mut Batches<Answer<T>>,
) -> io::Result<Exit> {
    let client = arguments.connection.client();
    let mut signals = Signals::new()?;
    let is_interrupted = Cell::new(false);
    let mut stop = pin!(async {
        signals.next().await;
        is_interrupted.set(true);
    });
    tokio::select! {
        () = &mut stop => {
            tell(&format!("interrupted; {} sent", jobs(0)));
            return Ok(Exit::Refused);
        }
        begun = target.begin(arguments, &client) => if let Err(why) = begun {
            tell(&why);
            return Ok(Exit::Refused);
        }
    }
    let mut source = arguments.source().in_batches_of(target.batch());
    // The last line of the last batch that was sent.
    let mut done = 0;
    let (called, batch) = loop {
        let sent = batches.counts.sent();
        let batch = tokio::select! {
            biased;
            () = &mut stop => {
                // No call is in flight.
                tell(&format!("interrupted; {} sent", jobs(sent)));
                source.tell_unsent(done);
                return Ok(Exit::Refused);
            }
            batch = source.next() => batch,
        };
        let batch = match batch {
            Ok(Some(batch)) => batch,
            Ok(None) => match batches.end() {
                Ok(()) => {
                    target.end(arguments, &client).await;
                    return Ok(Exit::Ok);
                }
                Err(called) => break (called, Batch::default()),
            },
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                let before =
                    if sent > 0 { format!("; {} sent before", jobs(sent)) } else { String::new() };
                tell(&format!("{error}{before}"));
                return Ok(Exit::Usage);
            }
            Err(error) => return Err(error),
        };
        let push = async |items: &[NewJob], name| {
            push(arguments, &client, target.request(items), name, stop.as_mut()).await
        };
        let mut answers = Vec::new();
        let ended =
            batches.send(&batch.items, push, |count, answer| answers.push((count, answer))).await;
        answers.iter().for_each(|(count, answer)| target.sent(arguments, *count, answer));
        if let Err(called) = ended {
            break (called, batch);
        }
        done = batch.last;
    };
    let Err(failure) = &called.result else { unreachable!("only a failure ends the loop") };
    if arguments.output.json {
        print(&FailedRecord::new(failure))?;
    }
    tell_failure(arguments, &target, &client, &called, failure, &batch, batches.counts.sent());
    if is_interrupted.get() {
        source.tell_unsent(if failure.outcome == Outcome::Unknown { batch.last } else { done });
    }
    Ok(Exit::of_failure(failure))
}

async fn push<A: Ask>(
    arguments: &Input,
    client: &Client,
    request: A,
    name: Option<RequestName>,
    stop: Pin<&mut impl Future<Output = ()>>,
) -> Called<A::Answer> {
    let unreached = |why: &Failure| {
        if !arguments.output.json {
            tell(&still_trying(&why.message, client));
        }
    };
    client.call_until(request, name, stop, unreached).await
}

fn tell_failure<T: Target>(
    arguments: &Input,
    target: &T,
    client: &Client,
    called: &Called<Answer<T>>,
    failure: &Failure,
    batch: &Batch,
    sent: u64,
) {
    if !arguments.output.json {
        let unknown = "unknown: a try may have been executed, or may still be; a repeat by its name counts once";
        let location = &called.location;
        tell(&explain(T::COMMAND, &failure.message, unknown, failure, location, client));
        if let Some(hint) = target.hint(failure) {
            tell(&format!("  hint     {hint}"));
        }
    }
    if sent > 0 {
        tell(&format!("  before   {} sent", jobs(sent)));
    }
    if let Some(name) = &called.request
        && failure.outcome == Outcome::Unknown
        && !failure.is_forgotten()
    {
        tell(&format!("  repeat   {}", arguments.line_to_repeat(target, batch, name)));
    }
}
