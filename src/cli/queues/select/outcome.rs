//! Prints the response of `ChangeJobs`.

use std::io;

use serde_json::{Value, json};

use super::flows::counted;
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{jobs, named};
use crate::model::text::shown;
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_dead::Reason;
use crate::net::proto::left_out::Why;
use crate::net::proto::{ChangeJobsRequest, ChangeJobsResponse, LeftDead, RetryMode};

/// The command, what it is doing, and what it did. The last is also its key in JSON.
pub(super) fn words(request: &ChangeJobsRequest) -> [&'static str; 3] {
    match request.change() {
        Change::Cancel => ["cancel", "cancelling", "cancelled"],
        Change::Remove => ["purge", "removing", "removed"],
        Change::Move => ["move", "moving", "moved"],
        _ => ["retry", "retrying", "retried"],
    }
}

fn left_out(response: &ChangeJobsResponse, why: Why) -> u64 {
    response.left_out.iter().filter(|it| it.why() == why).map(|it| it.count).sum()
}

/// Says how many jobs have changed. The exit code tells a script if some were refused.
pub(super) fn of_change(
    caller: &Caller,
    request: &ChangeJobsRequest,
    response: &ChangeJobsResponse,
) -> io::Result<Exit> {
    let ([.., done], changed) = (words(request), response.changed);
    let is_restart = request.mode() == RetryMode::Restart;
    let (mut text, mut record) = (
        format!("{done} {} of {}", jobs(changed), named(&request.queue)),
        json!({ done: changed }),
    );
    text += if is_restart { " from the start" } else { "" };
    if request.change() == Change::Move {
        let to = &request.to_queue;
        text += &if to.is_empty() { " back".to_owned() } else { format!(" to {}", named(to)) };
        record["stayed"] =
            (response.skipped + response.left_out.iter().map(|it| it.count).sum::<u64>()).into();
    }
    if request.with_descendants {
        text += if is_restart { ", and removed " } else { " and " };
        text += &counted(response.descendants, "descendant", "descendants");
        let gone = left_out(response, Why::Removed);
        record = json!({ done: changed, "descendants": response.descendants, "unreached": 0, "gone": gone });
    }
    if let Some(freed) = response.freed_keys {
        text += &format!(", and freed {freed} {}", if freed == 1 { "key" } else { "keys" });
        record["freed_keys"] = freed.into();
    }
    let exit = report(caller, &text, record, response)?;
    if is_restart && changed > 0 {
        caller.hint("any signals are gone too: send them again, with new idempotency keys");
    }
    Ok(exit)
}

/// Prints a result, and then what the server has left out.
pub(super) fn report(
    caller: &Caller,
    text: &str,
    mut record: Value,
    response: &ChangeJobsResponse,
) -> io::Result<Exit> {
    let ChangeJobsResponse { skipped, left_dead, .. } = response;
    let unreached = left_out(response, Why::NotAllowed) + left_out(response, Why::OutOfReach);
    if unreached > 0 {
        record["unreached"] = unreached.into();
    }
    if *skipped > 0 {
        record["skipped"] = (*skipped).into();
        record["left_dead"] = left_dead.iter().map(record_of).collect();
    }
    caller.done(text, &record)?;
    for left in &response.left_out {
        caller.hint(&with_flags(&left.message, flags_for(left.why())));
    }
    let stay = |count| counted(count, "job stays dead", "jobs stay dead");
    for left @ LeftDead { count, message, .. } in left_dead {
        let example = if *count > 1 { ", for example" } else { "" };
        let has_choice = matches!(left.reason(), Reason::UndoesNotSet | Reason::NotUndone);
        let message = with_flags(message, has_choice.then_some("--resume, --from-start"));
        caller.hint(&format!("{}{example}: {message}", stay((*count).into())));
    }
    // While an upgrade is held, the server gives no reason, and has only this one.
    if *skipped > 0 && left_dead.is_empty() {
        caller.hint(&format!(
            "{}: another job has used the key since, and `ftqueue key QUEUE KEY --free` frees it",
            stay(*skipped)
        ));
    }
    // Only a dry run has a token to start from. It has done all that it was asked to.
    let is_refused = unreached > 0 || *skipped > 0 && response.start_token.is_empty();
    Ok(if is_refused { Exit::Refused } else { Exit::Ok })
}

/// The flags for the cures that the server names.
fn flags_for(why: Why) -> Option<&'static str> {
    Some(match why {
        Why::Cancelled => "--cause cancelled",
        Why::Expired => "--cause expired",
        Why::ErrorNotKept => "--error 'not kept'",
        Why::Handler => "--task",
        Why::NoSource => "--to",
        Why::Removed => "--from-start",
        _ => return None,
    })
}

fn with_flags(message: &str, flags: Option<&str>) -> String {
    format!("{}{}", shown(message), flags.map(|it| format!(" ({it})")).unwrap_or_default())
}

fn record_of(left: &LeftDead) -> Value {
    let reason = left.reason().as_str_name().trim_start_matches("REASON_").to_lowercase();
    json!({ "reason": reason, "count": left.count, "id": left.id, "message": left.message })
}
