//! `ftqueue send`: jobs to a queue.

use std::io::{self, Write as _};
use std::time::Duration;

use clap::Args;
use serde_json::json;
use tokio::time::timeout;

use super::mistakes;
use super::sending::{self, Input, Target};
use crate::cli::exit::Exit;
use crate::cli::queues::common::output::{jobs, named, print, tell};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::keys::holders;
use crate::client::{Client, NamedPush, NewJob, push_request};
use crate::model::text::shown_apart;
use crate::net::proto::PushResponse;
use crate::server::api::offline::scope_of;

/// How long the question for a key's holder may take.
const FOR_HOLDER: Duration = Duration::from_secs(1);

/// The arguments of `send`.
#[derive(Args, Debug)]
#[command(after_help = "\
Without a BODY, all of standard input is one job. Jobs are sent in batches of up to 100. Each batch is added as a whole or \
not at all, and only once, however often the call is tried. If the outcome is still unknown after --timeout, the exit code \
is 5, and the command prints a line that repeats the batch safely. If that line begins with `sed`, it repeats this batch alone: \
send the lines after it yourself.

With --client and --number, you can run the same command with the same input again. It continues where it ended, and adds no job \
twice. Each batch has a number of its own: N, N + 1 and so on, so use a new --client for each input. Lines then wait until their batch \
is full or the input ends.

A job that is skipped because of its --key has the id 0. That is no failure: the exit code is 0. With --replace, the new job is stored instead of the one that waits.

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

    #[command(flatten)]
    input: Input,
}

/// Runs `send`.
pub(in crate::cli::queues) async fn run(arguments: SendArguments) -> io::Result<Exit> {
    sending::run(
        &arguments.input,
        Queue { name: arguments.queue, was_missing: false, was_skipped: false },
    )
    .await
}

struct Queue {
    name: String,
    was_missing: bool,
    was_skipped: bool,
}

impl Target for Queue {
    const COMMAND: &str = "send";
    type Request = NamedPush;

    fn name(&self) -> &str {
        &self.name
    }

    fn request(&self, items: &[NewJob]) -> NamedPush {
        NamedPush(push_request(&self.name, items.iter().cloned()))
    }

    async fn begin(&mut self, input: &Input, client: &Client) -> Result<(), String> {
        self.was_missing =
            !input.output.json && mistakes::exists(client, &self.name).await == Some(false);
        match input.due.wait() {
            Some(wait) => mistakes::outlives_delay(client, &self.name, wait).await,
            None => Ok(()),
        }
    }

    /// The jobs are sent, whether anybody reads their ids or not.
    fn sent(&mut self, input: &Input, _: usize, answer: &PushResponse) {
        let (PushResponse { ids, sequence, duplicate }, queue) = (answer, &self.name);
        self.was_skipped |= ids.contains(&0);
        let printed = if input.output.json {
            print(
                &json!({ "queue": queue, "ids": ids, "sequence": sequence, "duplicate": duplicate }),
            )
        } else {
            let lines: String = ids.iter().map(|id| format!("{id}\n")).collect();
            io::stdout().write_all(lines.as_bytes())
        };
        if let Some(key) = &input.item.key
            && ids.contains(&0)
            && !input.output.json
        {
            tell(&format!("skipped: the key {} is taken in {}", shown_apart(key), named(queue)));
        }
        if let Err(error) = printed
            && error.kind() != io::ErrorKind::BrokenPipe
        {
            let sent = jobs(ids.len() as u64);
            tell(&format!("{sent} sent, but their ids could not be written: {error}"));
        }
    }

    async fn end(&self, input: &Input, client: &Client) {
        if let Some(key) = input.item.key.as_ref().filter(|_| self.was_skipped) {
            return self.tell_why_skipped(input, client, key).await;
        }
        if self.was_missing {
            mistakes::warn_if_misspelt(client, &self.name).await;
        }
    }
}

impl Queue {
    async fn tell_why_skipped(&self, input: &Input, client: &Client, key: &str) {
        if input.output.json {
            return;
        }
        let scope = scope_of(&input.item.job().0, None);
        if let Ok(Ok(info)) = timeout(FOR_HOLDER, client.get_key(&self.name, key, &scope)).await
            && let Some(holders) = holders(&info.answer)
        {
            tell(&format!("  {holders}"));
        }
        if input.item.replace {
            tell(
                "  only a job that was sent with --replace is replaced: give both jobs that flag, and see `ftqueue key --help` to free this key",
            );
        }
    }
}
