//! `ftqueue send`: items to a queue.

use std::ffi::OsString;
use std::io::{self, IsTerminal as _, Write as _};
use std::pin::{Pin, pin};

use clap::Args;
use serde_json::json;

use super::json::FailedRecord;
use super::source::{Batch, Source};
use super::{items, print, queue_name, tell};
use crate::cli::call::{NameArguments, explain, line_to_paste, still_trying};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::{quoted, quoted_visibly};
use crate::cli::stop::signals::Signals;
use crate::client::{Called, Client, Failure, Outcome, push_request};
use crate::operation::RequestName;
use crate::proto::PushResponse;
use crate::text::shown;

/// The longest line that repeats a command, in bytes.
const MOST_TO_PASTE: usize = 4_000;

/// The arguments of `send`.
#[derive(Args, Debug)]
#[command(after_help = "\
Without a BODY, all of standard input is one item. Items are sent in batches of up to 100. Each batch is added as a whole or \
not at all, and only once, however often the call is tried. If the outcome is still unknown after --timeout, the exit code \
is 5, and the command prints a line that repeats the batch safely. If that line begins with `sed`, it repeats this batch alone: \
send the lines after it yourself.

With --client and --number, each batch has a number of its own: N, N + 1 and so on. Use a new --client for each command: if \
a number comes again with the same items, they are not added.

Examples:
  ftqueue send mail 'to a@example.com' 'to b@example.com'
  date | ftqueue send mail --header type=text/plain
  seq 1000 | ftqueue send numbers --lines")]
pub(crate) struct SendArguments {
    /// The queue's name; the queue is created if needed
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// The items' bodies, up to 1 MiB each
    #[arg(value_name = "BODY", allow_negative_numbers = true)]
    bodies: Vec<OsString>,

    /// Send each line of standard input as an item
    #[arg(long, conflicts_with = "bodies")]
    lines: bool,

    /// A header for each item, such as type=text/plain; can be repeated
    #[arg(long = "header", value_name = "KEY=VALUE", value_parser = header)]
    headers: Vec<(String, String)>,

    #[command(flatten)]
    name: NameArguments,
    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

fn header(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    if key.is_empty() {
        return Err("the key is empty".to_owned());
    }
    Ok((key.to_owned(), value.to_owned()))
}

impl SendArguments {
    fn source(&self) -> Source {
        let headers = self.headers.clone();
        if self.lines {
            // What has a name is repeated with the same items.
            return Source::lines(headers, self.name.request().is_some());
        }
        if !self.bodies.is_empty() {
            return Source::of(self.bodies.clone(), headers);
        }
        if io::stdin().is_terminal() {
            tell("type the item, and end it with Ctrl-D on a line of its own");
        }
        Source::stdin(headers)
    }

    /// The line that sends the items of a batch again by its name, and the bodies after them.
    fn line_to_repeat(&self, batch: &Batch, name: &RequestName) -> String {
        let RequestName { client, number } = name;
        let (first, last) = (batch.first, batch.first + batch.items.len() - 1);
        let bodies: Option<Vec<_>> =
            self.bodies.iter().skip(first - 1).map(|body| body.to_str()).collect();
        let by_hand = format!(
            "the same command with --client {} --number {number}, from item {first} on",
            quoted_visibly(client)
        );
        let Some(bodies) = bodies else { return by_hand };
        let headers = self.headers.iter().map(|(key, value)| format!("{key}={value}"));
        let headers: String =
            headers.map(|header| format!("--header {} ", quoted(&header))).collect();
        let lines = if self.lines { "--lines " } else { "" };
        let words = format!("send {lines}{headers}--client {} --number {number}", quoted(client));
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
    let client = arguments.connection.client();
    let mut signals = Signals::new()?;
    let mut stop = pin!(async {
        signals.next().await;
    });
    let mut source = arguments.source();
    let mut name = arguments.name.request();
    let mut sent = 0;
    loop {
        let batch = tokio::select! {
            biased;
            () = &mut stop => {
                // No call is in flight.
                tell(&format!("interrupted; {} sent", items(sent)));
                return Ok(Exit::Refused);
            }
            batch = source.next() => batch,
        };
        let batch = match batch {
            Ok(Some(batch)) => batch,
            Ok(None) => return Ok(Exit::Ok),
            Err(error) if error.kind() == io::ErrorKind::InvalidInput => {
                let before =
                    if sent > 0 { format!("; {} sent before", items(sent)) } else { String::new() };
                tell(&format!("{error}{before}"));
                return Ok(Exit::Usage);
            }
            Err(error) => return Err(error),
        };
        let called = push(&arguments, &client, &batch, name.clone(), stop.as_mut()).await;
        match &called.result {
            Ok(answered) => {
                sent += batch.items.len() as u64;
                print_ids(&arguments, &answered.answer);
            }
            Err(failure) => {
                if arguments.output.json {
                    print(&FailedRecord::new(failure))?;
                }
                tell_failure(&arguments, &client, &called, failure, &batch, sent);
                return Ok(Exit::of_failure(failure));
            }
        }
        if let Some(name) = &mut name {
            name.number = name.number.saturating_add(1);
        }
    }
}

async fn push(
    arguments: &SendArguments,
    client: &Client,
    batch: &Batch,
    name: Option<RequestName>,
    stop: Pin<&mut impl Future<Output = ()>>,
) -> Called<PushResponse> {
    let request = push_request(&arguments.queue, batch.items.iter().cloned());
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
    if let Err(error) = printed
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        tell(&format!(
            "{} sent, but their ids could not be written: {error}",
            items(ids.len() as u64)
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
