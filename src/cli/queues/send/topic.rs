//! `ftqueue publish`: jobs to every queue that subscribes to a topic.

use std::io::{self, Write as _};

use clap::Args;
use serde_json::json;

use super::sending::{self, Input, Target};
use crate::cli::exit::Exit;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::output::{jobs, print, tell};
use crate::cli::queues::flags::queue::topic_name;
use crate::client::{Client, Failure, NewJob, publish_request};
use crate::model::text::shown_apart;
use crate::net::proto::{PublishRequest, PublishResponse};

/// The arguments of `publish`.
#[derive(Args, Debug)]
#[command(after_help = "\
Each queue that subscribes to the topic gets each job once: see `ftqueue subscribe`. If one of them is full, no queue gets the \
batch, and the exit code is 1. A full queue whose subscription is lossy goes without it instead. If no queue subscribes, \
nothing is stored. That and dropped jobs are no failures: the command warns, and the exit code is 0.

The input, the options and the retries are those of `ftqueue send`. The options apply in each queue.

Examples:
  ftqueue publish order.paid 'order 7'
  ftqueue publish order.paid 'order 7' --group customer-42 --client order-7 --number 1
  tail -f access.log | ftqueue publish log.access --lines")]
pub(crate) struct PublishArguments {
    /// The topic's name
    #[arg(value_name = "TOPIC", value_parser = topic_name)]
    topic: String,

    /// Max jobs in one call, from 1 to 100. All queues together can get 10,000 from a call [default: 100]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..=100))]
    batch: Option<u8>,

    #[command(flatten)]
    input: Input,
}

/// Runs `publish`.
pub(in crate::cli::queues) async fn run(arguments: PublishArguments) -> io::Result<Exit> {
    let PublishArguments { topic: name, batch, input } = arguments;
    sending::run(&input, Topic { name, batch, ..Topic::default() }).await
}

#[derive(Default)]
struct Topic {
    name: String,
    batch: Option<u8>,
    /// The totals so far. The last two count a job once for each queue.
    published: u64,
    stored: u64,
    dropped: u64,
    told_of_nobody: bool,
}

impl Topic {
    fn where_to_look(&self) -> String {
        format!("`ftqueue subscriptions --topic={}` shows which", quoted_visibly(&self.name))
    }

    /// Gives each warning once, and at once: the input may never end.
    fn warn(&mut self, input: &Input, answer: &PublishResponse) {
        let topic = shown_apart(&self.name);
        if answer.dropped > 0 && self.dropped == 0 {
            let look = self.where_to_look();
            tell(&format!(
                "warning: lossy queues have dropped jobs that did not fit; {look} are full"
            ));
        } else if answer.stored == 0 && answer.dropped == 0 && !self.told_of_nobody {
            self.told_of_nobody = true;
            let or = input.item.key.as_ref().map(|key| {
                format!(", or the key {} is taken in each one that does", shown_apart(key))
            });
            let or = or.unwrap_or_default();
            tell(&format!("warning: no queue subscribes to {topic}{or}; nothing was stored"));
        }
    }
}

impl Target for Topic {
    const COMMAND: &str = "publish";
    type Request = PublishRequest;

    fn name(&self) -> &str {
        &self.name
    }

    fn request(&self, items: &[NewJob]) -> PublishRequest {
        publish_request(&self.name, items.iter().cloned())
    }

    fn batch(&self) -> Option<u8> {
        self.batch
    }

    fn sent(&mut self, input: &Input, count: usize, answer: &PublishResponse) {
        let PublishResponse { stored, dropped, sequence, duplicate } = *answer;
        if input.output.json {
            tell_if_unwritten(print(&json!({
                "topic": self.name, "items": count, "stored": stored, "dropped": dropped,
                "sequence": sequence, "duplicate": duplicate,
            })));
        } else {
            self.warn(input, answer);
        }
        self.published += count as u64;
        self.stored += u64::from(stored);
        self.dropped += u64::from(dropped);
    }

    async fn end(&self, input: &Input, _: &Client) {
        if !input.output.json {
            let Self { stored, dropped, .. } = self;
            let lost = if *dropped > 0 { format!(", {dropped} dropped") } else { String::new() };
            let (published, topic) = (jobs(self.published), shown_apart(&self.name));
            let line = format!("published {published} to {topic}: {stored} stored in queues{lost}");
            tell_if_unwritten(writeln!(io::stdout(), "{line}"));
        }
    }

    fn hint(&self, failure: &Failure) -> Option<String> {
        match failure.reason.as_str() {
            "QUEUE_AT_LIMIT" if failure.metadata.contains_key("quota") => {
                Some("`ftqueue usage` shows which prefix is at its quota".to_owned())
            }
            "QUEUE_AT_LIMIT" => Some(format!("{} queue is full", self.where_to_look())),
            "TOO_MANY_COPIES" => Some("publish fewer jobs at a time, with --batch".to_owned()),
            _ => None,
        }
    }
}

/// The jobs are published, whether anybody reads the result or not.
fn tell_if_unwritten(written: io::Result<()>) {
    if let Err(error) = written
        && error.kind() != io::ErrorKind::BrokenPipe
    {
        tell(&format!("the jobs were published, but the result could not be written: {error}"));
    }
}
