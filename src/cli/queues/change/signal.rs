//! `ftqueue signal`: a named value for one job.

use std::io;

use clap::Args;
use serde_json::json;

use crate::cli::call::explain;
use crate::cli::exit::Exit;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::options::short_text;
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::names;
use crate::client::{NewSignal, Outcome, Signalled, Target};
use crate::model::text::shown_apart;

/// The arguments of `signal`.
#[derive(Args, Debug)]
#[command(
    override_usage = "ftqueue signal [OPTIONS] <NAME> <ID|--key <KEY>> <SIGNAL> [VALUE]",
    after_help = "\
A job that waits for this signal runs again. Otherwise it keeps the signal for its next wait for that name. `ftqueue peek` shows what \
a job waits for, and its unread signals.

The libraries read VALUE as JSON, other text as a string, and no value as null. It can have 16 KiB. The command needs the \
permission `signal`.

Examples:
  ftqueue signal orders 17 approval true
  ftqueue signal orders --key order-17 approval '{\"by\": \"ann\"}'
  ftqueue signal orders 17 payment 2500 --idempotency-key charge-88"
)]
pub(crate) struct SignalArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The job's id, unless --key is given; the signal's name; and its value, if it has one
    #[arg(value_name = "ID SIGNAL VALUE", required = true, allow_negative_numbers = true)]
    words: Vec<String>,

    /// Send it to the oldest live job with this deduplication key, or else to the failed one, which keeps it for its retry
    #[arg(long, value_name = "KEY", value_parser = short_text)]
    key: Option<String>,

    /// With --key: leave out the jobs of other scopes
    #[arg(long, value_name = "SCOPE", value_parser = short_text, requires = "key")]
    key_scope: Option<String>,

    /// A signal with the same idempotency key, job and name counts once
    #[arg(long, value_name = "KEY", value_parser = short_text)]
    idempotency_key: Option<String>,
}

/// The job, the signal's name, and its value.
fn read<'a>(
    words: &'a [String],
    key: Option<Target<'a>>,
) -> Option<(Target<'a>, &'a str, &'a str)> {
    let (job, rest) = match key {
        Some(key) => (key, words),
        None => (Target::Id(words.first()?.parse().ok()?), words.get(1..)?),
    };
    match rest {
        [name] => Some((job, name, "")),
        [name, value] => Some((job, name, value)),
        _ => None,
    }
}

/// Runs `signal`.
pub(crate) async fn run(arguments: SignalArguments) -> io::Result<Exit> {
    let SignalArguments { queue, words, key, key_scope, idempotency_key } = arguments;
    let scope = key_scope.as_deref().unwrap_or_default();
    let key = key.as_deref().map(|key| Target::ScopedKey { key, scope });
    let Some((job, name, value)) = read(&words, key) else {
        tell("give a job's id or --key, then the signal's name, and at most one value");
        return Ok(Exit::Usage);
    };
    let (caller, signal) = (queue.caller(), NewSignal::new(name).body(value));
    let signal = idempotency_key.iter().fold(signal, NewSignal::idempotency_key);
    let sent = match caller.client.send_signal(&queue.name, job, signal).await {
        Ok(sent) => sent,
        Err(error)
            if error.outcome() == Outcome::Unknown && idempotency_key.is_none() && !caller.json =>
        {
            let unknown = "unknown: the job may have the signal; without --idempotency-key, a repeat is a second signal";
            let (failure, location) = (error.failure(), error.location());
            tell(&explain("signal", error.message(), unknown, failure, location, &caller.client));
            return Ok(Exit::of_failure(failure));
        }
        Err(error) => return names::failed(&caller, "signal", &queue.name, &error).await,
    };
    let Signalled { id, ended_wait } = sent.answer;
    let effect = match (sent.duplicate, ended_wait) {
        (true, _) => "it was sent before, and counts once",
        (false, true) => "that ended its wait",
        (false, false) => "it does not wait for that now, and keeps the signal",
    };
    caller.done(
        &format!("sent {} to job {id} of {}: {effect}", shown_apart(name), named(&queue.name)),
        &json!({ "id": id, "ended_wait": ended_wait, "duplicate": sent.duplicate }),
    )
}
