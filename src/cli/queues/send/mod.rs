//! `ftqueue send`: items to a queue.

mod batches;
mod lines;
mod source;
mod tally;

use std::cell::Cell;
use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Write as _};
use std::pin::{Pin, pin};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::timeout;

use self::batches::{Batches, Counts};
use self::source::{Batch, LineOptions, Source};
use super::json::FailedRecord;
use super::key::holders;
use super::options::{DueArguments, ItemArguments};
use super::{items, named, print, queue_name, tell};
use crate::cli::call::{NameArguments, explain, line_to_paste, still_trying};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::{quoted, quoted_visibly};
use crate::cli::stop::signals::Signals;
use crate::client::{Called, Client, Failure, NewJob, Outcome, push_request};
use crate::operation::RequestName;
use crate::proto::PushResponse;
use crate::text::{shown, shown_apart};

/// The longest line that repeats a command, in bytes.
const MOST_TO_PASTE: usize = 4_000;
/// How long the question for a key's holder may take. During an upgrade it is refused until the timeout.
const FOR_HOLDER: Duration = Duration::from_secs(1);

/// The arguments of `send`.
#[derive(Args, Debug)]
#[command(after_help = "\
Without a BODY, all of standard input is one item. Items are sent in batches of up to 100. Each batch is added as a whole or \
not at all, and only once, however often the call is tried. If the outcome is still unknown after --timeout, the exit code \
is 5, and the command prints a line that repeats the batch safely. If that line begins with `sed`, it repeats this batch alone: \
send the lines after it yourself.

With --client and --number, you can run the same command with the same input again. It continues where it ended, and adds no item \
twice. Each batch has a number of its own: N, N + 1 and so on, so use a new --client for each input. Lines then wait until their batch \
is full or the input ends.

An item that is skipped because of its --key has the id 0. That is no failure: the exit code is 0. With --replace, the new item is stored instead of the one that waits.

Examples:
  ftqueue send mail 'to a@example.com' 'to b@example.com'
  ftqueue send mail 'your cart misses you' --delay 1d --key cart-7
  ftqueue send hooks 'order paid' --group customer-42
  date | ftqueue send mail --header type=text/plain
  seq 1000 | ftqueue send numbers --lines
  ftqueue send images --lines --skip-empty --client import-7 --number 1 < images.txt")]
pub(crate) struct SendArguments {
    /// The queue's name; the queue is created if needed
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// The items' bodies, up to 1 MiB each
    #[arg(value_name = "BODY", allow_negative_numbers = true)]
    bodies: Vec<OsString>,

    /// Send each line of standard input as an item, without its line end or byte order mark. The input must be UTF-8
    #[arg(long, conflicts_with = "bodies")]
    lines: bool,

    /// Leave out lines that are empty or have only blanks
    #[arg(long, requires = "lines", conflicts_with = "bodies")]
    skip_empty: bool,

    /// Accept any bytes in lines, and remove only LF or CRLF
    #[arg(long, requires = "lines", conflicts_with = "bodies")]
    raw: bool,

    #[command(flatten)]
    due: DueArguments,
    #[command(flatten)]
    item: ItemArguments,
    #[command(flatten)]
    name: NameArguments,
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

impl SendArguments {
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
            tell("type the item, and end it with Ctrl-D on a line of its own");
        }
        Source::stdin(template)
    }

    /// The line that sends the items of a batch again by its name, and the bodies after them.
    fn line_to_repeat(&self, batch: &Batch, name: &RequestName) -> String {
        if self.lines && self.name.request().is_some() {
            return "the same command with the same input: it continues here".to_owned();
        }
        let RequestName { client, number } = name;
        let (first, last) = (batch.first, batch.last);
        let bodies: Option<Vec<_>> =
            self.bodies.iter().skip(first - 1).map(|body| body.to_str()).collect();
        let by_hand = format!(
            "the same command with --client {} --number {number}, from item {first} on",
            quoted_visibly(client)
        );
        let Some(bodies) = bodies else { return by_hand };
        let options = self.item.flags() + &self.due.flags();
        let flags =
            [(self.lines, "--lines "), (self.skip_empty, "--skip-empty "), (self.raw, "--raw ")];
        let lines: String =
            flags.iter().filter_map(|(is_set, flag)| is_set.then_some(*flag)).collect();
        let words = format!("send {lines}{options}--client {} --number {number}", quoted(client));
        let words = line_to_paste(&words, &self.connection.endpoints)
            + &self.connection.credentials.flags();
        let bodies: String = bodies.iter().map(|body| format!(" {}", quoted(body))).collect();
        let line = format!("{words} -- {}{bodies}", quoted(&self.queue));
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
/// When signals cannot be waited for, or the items cannot be read.
pub(super) async fn run(arguments: SendArguments) -> io::Result<Exit> {
    if arguments.item.key.is_some() && (arguments.lines || arguments.bodies.len() > 1) {
        tell("--key takes one item: all others would be skipped, because they have the same key");
        return Ok(Exit::Usage);
    }
    arguments.item.warn_of_clashes();
    let mut batches = Batches::new(arguments.name.request(), arguments.lines);
    let exit = send_all(&arguments, &mut batches).await;
    let Counts { added, duplicate, skipped } = batches.counts;
    // JSON has a key for it, but no record of what was skipped.
    if duplicate > 0 && (skipped > 0 || !arguments.output.json) {
        let before = items(duplicate + skipped);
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

async fn send_all(arguments: &SendArguments, batches: &mut Batches) -> io::Result<Exit> {
    let client = arguments.connection.client();
    let mut signals = Signals::new()?;
    let is_interrupted = Cell::new(false);
    let mut stop = pin!(async {
        signals.next().await;
        is_interrupted.set(true);
    });
    let mut source = arguments.source();
    // The last line of the last batch that was sent.
    let mut done = 0;
    let mut was_skipped = false;
    let (called, batch) = loop {
        let sent = batches.counts.sent();
        let batch = tokio::select! {
            biased;
            () = &mut stop => {
                // No call is in flight.
                tell(&format!("interrupted; {} sent", items(sent)));
                source.tell_unsent(done);
                return Ok(Exit::Refused);
            }
            batch = source.next() => batch,
        };
        let batch = match batch {
            Ok(Some(batch)) => batch,
            Ok(None) => match batches.end() {
                Ok(()) => {
                    if was_skipped {
                        tell_holder(arguments, &client).await;
                    }
                    return Ok(Exit::Ok);
                }
                Err(called) => break (called, Batch::default()),
            },
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                let before =
                    if sent > 0 { format!("; {} sent before", items(sent)) } else { String::new() };
                tell(&format!("{error}{before}"));
                return Ok(Exit::Usage);
            }
            Err(error) => return Err(error),
        };
        let push = async |items: &[NewJob], name| {
            push(arguments, &client, items, name, stop.as_mut()).await
        };
        let note = |sent: &PushResponse| {
            was_skipped |= sent.ids.contains(&0);
            print_ids(arguments, sent);
        };
        if let Err(called) = batches.send(&batch.items, push, note).await {
            break (called, batch);
        }
        done = batch.last;
    };
    let failure = called.result.as_ref().expect_err("only a failure ends the loop");
    if arguments.output.json {
        print(&FailedRecord::new(failure))?;
    }
    tell_failure(arguments, &client, &called, failure, &batch, batches.counts.sent());
    if is_interrupted.get() {
        source.tell_unsent(if failure.outcome == Outcome::Unknown { batch.last } else { done });
    }
    Ok(Exit::of_failure(failure))
}

async fn push(
    arguments: &SendArguments,
    client: &Client,
    items: &[NewJob],
    name: Option<RequestName>,
    stop: Pin<&mut impl Future<Output = ()>>,
) -> Called<PushResponse> {
    let request = push_request(&arguments.queue, items.iter().cloned());
    let unreached = |why: &Failure| {
        if !arguments.output.json {
            tell(&still_trying(&why.message, client));
        }
    };
    client.call_until(request, name, stop, unreached).await
}

/// The items are sent, whether anybody reads their ids or not.
fn print_ids(arguments: &SendArguments, sent: &PushResponse) {
    let PushResponse { ids, sequence, duplicate } = sent;
    let printed = if arguments.output.json {
        let queue = &arguments.queue;
        print(&json!({ "queue": queue, "ids": ids, "sequence": sequence, "duplicate": duplicate }))
    } else {
        let lines: String = ids.iter().map(|id| format!("{id}\n")).collect();
        io::stdout().write_all(lines.as_bytes())
    };
    if let Some(key) = &arguments.item.key
        && ids.contains(&0)
        && !arguments.output.json
    {
        tell(&format!(
            "skipped: the key {} is taken in {}",
            shown_apart(key),
            named(&arguments.queue)
        ));
    }
    if let Err(error) = printed
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        tell(&format!(
            "{} sent, but their ids could not be written: {error}",
            items(ids.len() as u64)
        ));
    }
}

/// Says what holds the key of a skipped item, if the replicas can tell.
async fn tell_holder(arguments: &SendArguments, client: &Client) {
    if let Some(key) = arguments.item.key.as_ref().filter(|_| !arguments.output.json)
        && let Ok(Ok(info)) = timeout(FOR_HOLDER, client.get_key(&arguments.queue, key)).await
        && let Some(holders) = holders(&info.answer)
    {
        let is_kept = arguments.item.replace && info.answer.kept_for.is_none();
        tell(&format!(
            "  {holders}{}",
            if is_kept { ", and it runs or was sent without --replace" } else { "" }
        ));
    }
}

fn tell_failure(
    arguments: &SendArguments,
    client: &Client,
    called: &Called<PushResponse>,
    failure: &Failure,
    batch: &Batch,
    sent: u64,
) {
    if !arguments.output.json {
        let unknown = "unknown: a try may have been executed, or may still be; a repeat by its name counts once";
        let location = &called.location;
        tell(&explain("send", &failure.message, unknown, failure, location, client));
    }
    if sent > 0 {
        tell(&format!("  before   {} sent", items(sent)));
    }
    if let Some(name) = &called.request
        && failure.outcome == Outcome::Unknown
        && !failure.is_forgotten()
    {
        tell(&format!("  repeat   {}", arguments.line_to_repeat(batch, name)));
    }
}
