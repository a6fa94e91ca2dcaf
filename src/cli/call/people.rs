//! One operation for a person: the messages while it is tried, and its outcome.

use std::future::Future;
use std::io::Write;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use super::tell;
use crate::cli::flags::arguments::is_dev_cluster;
use crate::cli::history::op_name;
use crate::client::{
    Answered, Called, Client, Failure, FailureCause, Location, Outcome, code_name,
};
use crate::model::operation::{Answer, IntegerOp, QueueId, RequestName};
use crate::model::text::shown;

/// The longest wait for an extra read that the user did not ask for.
const ASIDE: Duration = Duration::from_secs(1);

/// Executes one operation, under its name if it has one. Returns the answer's value, or a message that says what went wrong.
/// Reports at once if no replica can be reached, and how many items a destroyed queue held. Both go to `err`, since scripts
/// read the value.
pub(crate) async fn execute_for_people(
    request: &(IntegerOp, Option<RequestName>),
    client: &Client,
    stop: impl Future<Output = ()>,
    err: &mut impl Write,
) -> (Called, String) {
    let action = request.0;
    let held = match action {
        IntegerOp::Destroy { queue } => size(queue, client).await,
        _ => None,
    };
    let unreached = |why: &Failure| tell(err, &still_trying(&why.message, client));
    let called = client.call_until(action, request.1.clone(), stop, unreached).await;
    let text = match &called.result {
        Ok(answered) => {
            if let (IntegerOp::Destroy { queue }, Some(held)) = (action, held) {
                tell(err, &destroyed(queue, held, answered));
            }
            value(answered.answer)
        }
        Err(failure) => {
            let meant = match queue(action) {
                Some(queue) if failure.reason == "QUEUE_NOT_FOUND" => {
                    queue_labelled(queue, client).await
                }
                _ => None,
            };
            failed(action, &called, failure, meant, client)
        }
    };
    (called, text)
}

/// An extra read that helps explain another call's answer. None if it is not answered soon.
async fn ask(client: &Client, action: IntegerOp) -> Option<Answered> {
    let nobody = Notify::new();
    let asking = client.call_until(action, None, nobody.notified(), |_| nobody.notify_one());
    timeout(ASIDE, asking).await.ok()?.result.ok()
}

/// The number of items in a queue.
async fn size(queue: QueueId, client: &Client) -> Option<Answered<u64>> {
    let Answered { answer, sequence, duplicate } = ask(client, IntegerOp::Size { queue }).await?;
    match answer {
        Answer::Size(answer) => Some(Answered { answer, sequence, duplicate }),
        _ => None,
    }
}

/// The queue that has this number as its label.
async fn queue_labelled(label: i64, client: &Client) -> Option<QueueId> {
    match ask(client, IntegerOp::Id { label }).await?.answer {
        Answer::Label(queue) => queue,
        _ => None,
    }
}

/// The queue that an action names by its id.
fn queue(action: IntegerOp) -> Option<QueueId> {
    match action {
        IntegerOp::Create { .. } | IntegerOp::Id { .. } => None,
        IntegerOp::Destroy { queue }
        | IntegerOp::Push { queue, .. }
        | IntegerOp::Pop { queue }
        | IntegerOp::Top { queue }
        | IntegerOp::Size { queue } => Some(queue),
    }
}

/// An answer's value.
fn value(answer: Answer) -> String {
    match answer {
        Answer::Queue(queue) => queue.to_string(),
        Answer::Label(queue) => queue.unwrap_or(-1).to_string(),
        Answer::Item(Some(item)) => item.to_string(),
        Answer::Item(None) => "(empty)".to_owned(),
        Answer::Size(size) => size.to_string(),
        Answer::Pushed | Answer::Destroyed => "ok".to_owned(),
    }
}

/// What was deleted: `held` is how many items were ready, asked for before.
fn destroyed(queue: QueueId, held: Answered<u64>, answered: &Answered) -> String {
    let size = held.answer;
    // Only other operations in between can have changed it.
    let about = if held.sequence + 1 == answered.sequence { "" } else { "about " };
    let items = if size == 1 { "item" } else { "items" };
    format!("deleted queue {queue} with {about}{size} ready {items}")
}

/// What to do if a replica runs, but the handshake with it fails.
fn tls_hint(why: &str) -> Option<&'static str> {
    if why.contains("its certificate has expired") {
        return Some("renew the replica's certificate, such as with `ftqueue certs DIR --renew`");
    }
    let is_about_tls = why.contains(" TLS") || why.contains(" certificate ");
    is_about_tls.then_some("check --tls-ca, --tls-name and --endpoints")
}

/// No replica was reached, for this reason, and the call goes on.
pub(crate) fn still_trying(why: &str, client: &Client) -> String {
    let hint = if let Some(hint) = tls_hint(why) {
        hint
    } else if client.endpoints().any(is_dev_cluster) {
        "is the cluster running? `ftqueue cluster` starts one"
    } else {
        "are the replicas running?"
    };
    format!("{why}; trying for {} ({hint})", spoken(client.timeout()))
}

fn spoken(time: Duration) -> String {
    match time.as_millis() {
        milliseconds if milliseconds % 1_000 == 0 => format!("{} s", time.as_secs()),
        milliseconds => format!("{milliseconds} ms"),
    }
}

/// What went wrong with a call. `meant` is the queue whose label was given as an id.
fn failed(
    action: IntegerOp,
    called: &Called,
    failure: &Failure,
    meant: Option<QueueId>,
    client: &Client,
) -> String {
    let message = match (queue(action), meant) {
        (Some(queue), Some(meant)) => {
            format!("there is no queue {queue}; {queue} is a label: its queue is {meant}")
        }
        _ => failure.message.clone(),
    };
    let unknown = if called.request.is_some() {
        "unknown: a try may have been executed, or may still be; a repeat by its name counts once"
    } else {
        "unknown, but it changes nothing"
    };
    explain(op_name(action), &message, unknown, failure, &called.location, client)
}

/// What went wrong with a call, why, and what became of the operation: a line each. `unknown` is what to say if that is not
/// known.
pub(crate) fn explain(
    op: &str,
    message: &str,
    unknown: &str,
    failure: &Failure,
    location: &Location,
    client: &Client,
) -> String {
    let Failure { cause, code, reason, outcome, .. } = failure;
    let code = code_name(*code);
    let code = if reason == code { String::new() } else { format!(" ({code})") };
    let from = match cause {
        FailureCause::Replica => format!(", from {location}"),
        FailureCause::NoAnswer | FailureCause::ConnectionLost => format!(", {location} was called"),
        FailureCause::NotConnected | FailureCause::NotSent | FailureCause::Interrupted => {
            String::new()
        }
    };
    // It can have names of queues in it.
    let message = shown(message);
    let outcome = match outcome {
        Outcome::Executed { sequence } => {
            format!("it changed nothing; its sequence is {sequence}")
        }
        Outcome::NotExecuted => "not executed".to_owned(),
        Outcome::Unknown if failure.is_forgotten() => {
            "unknown: the replicas no longer remember the request; see what the queue holds"
                .to_owned()
        }
        Outcome::Unknown => unknown.to_owned(),
    };
    let hint = match (cause, tls_hint(&failure.message)) {
        (FailureCause::NotConnected, Some(hint)) => format!("\n  try      {hint}"),
        (FailureCause::NotConnected, None) => format!("\n  try      {}", how_to_reach(client)),
        _ => String::new(),
    };
    format!("{op} failed: {message}\n  reason   {reason}{code}{from}\n  outcome  {outcome}{hint}")
}

/// What to do if no replica can be reached.
fn how_to_reach(client: &Client) -> String {
    if client.endpoints().any(is_dev_cluster) {
        return "start a cluster with `ftqueue cluster`, or name another with --endpoints"
            .to_owned();
    }
    let endpoints: Vec<_> = client.endpoints().map(ToString::to_string).collect();
    let endpoints = endpoints.join(" or ");
    format!(
        "start the replica at {endpoints} (`ftqueue serve --help`), or name others with --endpoints"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_size_that_others_may_have_changed_is_about_right() {
        let size = Answered { answer: 12, sequence: 4, duplicate: false };
        let answered =
            |sequence| Answered { answer: Answer::Destroyed, sequence, duplicate: false };
        let text = |sequence| destroyed(1, size, &answered(sequence));
        assert_eq!(text(5), "deleted queue 1 with 12 ready items");
        assert_eq!(text(6), "deleted queue 1 with about 12 ready items");
    }

    #[test]
    fn times_are_told_in_seconds_or_milliseconds() {
        assert_eq!(spoken(Duration::from_secs(5)), "5 s");
        assert_eq!(spoken(Duration::from_millis(1_500)), "1500 ms");
    }
}
