//! `ftqueue create`, `destroy`, `id`, `push`, `pop`, `top`, `size`: one call, or a few of a kind.

mod arguments;
mod numbers;
mod people;
mod repeat;
mod resumed;
#[cfg(test)]
mod tests;

use std::future::Future;
use std::io::{self, Write};
use std::pin::{Pin, pin};

pub(crate) use self::arguments::{Call, CallArguments, NameArguments};
pub(crate) use self::people::{execute_for_people, explain, still_trying};
pub(crate) use self::repeat::{line_to_paste, words_for_answer, words_to_repeat};
pub(crate) use self::resumed::{Resumed, forgotten_through};
use super::exit::Exit;
use super::output::record::CallRecord;
use super::stop::signals::Signals;
use crate::cli::history::op_name;
use crate::client::{Called, Client};
use crate::model::operation::{Answer, IntegerOp, RequestName};
use crate::model::text::shown_json;

/// Runs the command. A signal ends it with what is known by then.
///
/// # Errors
/// When signals cannot be waited for, or the output cannot be written. If an answer would be lost by that, a message says
/// how to get it again.
pub(crate) async fn run(call: Call<CallArguments>) -> io::Result<Exit> {
    let CallArguments { connection, output } = call.further();
    let client = connection.client();
    let (out, err) = (&mut io::stdout(), &mut io::stderr());
    let line =
        |words: &str| line_to_paste(words, &connection.endpoints) + &connection.credentials.flags();
    let mut signals = Signals::new()?;
    let stop = pin!(async {
        signals.next().await;
    });
    if output.json {
        call_for_machines(&call.requests(), &client, stop, line, out, err).await
    } else {
        call_for_people(&call.requests(), &client, stop, line, out, err).await
    }
}

/// Prints one JSON object a line for each call, whatever its result, up to the first failure.
async fn call_for_machines(
    requests: &[(IntegerOp, Option<RequestName>)],
    client: &Client,
    mut stop: Pin<&mut impl Future<Output = ()>>,
    line: impl Fn(&str) -> String,
    out: &mut impl Write,
    err: &mut impl Write,
) -> io::Result<Exit> {
    let mut resumed = Resumed::default();
    for (done, request) in requests.iter().enumerate() {
        if resumed.skips(request.1.as_ref()) {
            continue;
        }
        let (action, name) = request.clone();
        let called = client.call_until(action, name, stop.as_mut(), |_| ()).await;
        let Some(called) = judge(&mut resumed, called, requests) else { continue };
        let record = shown_json(serde_json::to_string(&CallRecord::new(request.0, &called))?);
        let written = writeln!(out, "{record}");
        if let Err(failure) = &called.result {
            if written.is_err()
                && let Some(words) = words_to_repeat(&requests[done..], &called)
            {
                tell(err, &format!("the outcome is unknown\n  repeat   {}", line(&words)));
            }
            return Ok(Exit::of_failure(failure));
        }
        if let Err(error) = written {
            let exit = answer_unwritten(request, &called, error, &line, err)?;
            if exit != Exit::Ok {
                return Ok(exit);
            }
        }
    }
    Ok(Exit::Ok)
}

/// Skips forgotten requests only if a later one is there to confirm them.
fn judge(
    resumed: &mut Resumed<Answer>,
    called: Called,
    requests: &[(IntegerOp, Option<RequestName>)],
) -> Option<Called> {
    let last = requests.last().and_then(|(_, name)| name.as_ref()).map(|name| name.number);
    let forgotten = called.result.as_ref().err().and_then(forgotten_through);
    if forgotten >= last { Some(called) } else { resumed.judge(called) }
}

/// Handles an operation that was executed, but whose answer could not be written.
fn answer_unwritten(
    request: &(IntegerOp, Option<RequestName>),
    called: &Called,
    error: io::Error,
    line: impl Fn(&str) -> String,
    err: &mut impl Write,
) -> io::Result<Exit> {
    let op = op_name(request.0);
    if let Some(words) = words_for_answer(request, called) {
        let repeat = line(&words);
        let lost = format!("{op} was executed, but its answer could not be written: {error}");
        tell(err, &format!("{lost}\n  repeat   {repeat}"));
        return Ok(Exit::Unknown);
    }
    match request.0 {
        IntegerOp::Push { .. } | IntegerOp::Destroy { .. } => {
            // The exit code says it.
            tell(err, &format!("{op} was executed, but that could not be written: {error}"));
            Ok(Exit::Ok)
        }
        _ => Err(error),
    }
}

/// Prints a message for people. A failed write does not affect the call.
fn tell(err: &mut impl Write, text: &str) {
    writeln!(err, "{text}").unwrap_or_default();
}

/// The value alone, so that it can be used by another command; what went wrong goes to `err`. `line` makes a whole
/// command of a command's words.
async fn call_for_people(
    requests: &[(IntegerOp, Option<RequestName>)],
    client: &Client,
    mut stop: Pin<&mut impl Future<Output = ()>>,
    line: impl Fn(&str) -> String,
    out: &mut impl Write,
    err: &mut impl Write,
) -> io::Result<Exit> {
    let mut last = None;
    let mut resumed = Resumed::default();
    for (done, request) in requests.iter().enumerate() {
        if resumed.skips(request.1.as_ref()) {
            continue;
        }
        let (called, mut text) = execute_for_people(request, client, stop.as_mut(), err).await;
        let was_answered = called.result.is_ok();
        let Some(called) = judge(&mut resumed, called, requests) else { continue };
        if let (true, Err(failure)) = (was_answered, &called.result) {
            text = explain("push", &failure.message, "unknown", failure, &called.location, client);
        }
        match &called.result {
            Ok(answered) => {
                if answered.duplicate {
                    tell(err, "duplicate: an earlier try was executed; this is its answer");
                }
                last = Some((text, called));
            }
            Err(failure) => {
                tell(err, &text);
                if requests.len() > 1 {
                    tell(err, &format!("  pushed   {done} of {} items", requests.len()));
                }
                if let Some(words) = words_to_repeat(&requests[done..], &called) {
                    tell(err, &format!("  repeat   {}", line(&words)));
                }
                return Ok(Exit::of_failure(failure));
            }
        }
    }
    if let Some((text, called)) = last
        && let Err(error) = writeln!(out, "{text}")
    {
        return answer_unwritten(&requests[requests.len() - 1], &called, error, line, err);
    }
    Ok(Exit::Ok)
}
