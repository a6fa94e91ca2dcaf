//! Passes on why the server has left jobs dead at a retry or a move back.

use std::io;

use serde_json::{Value, json};

use super::flows::counted;
use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::Caller;
use crate::client::{LeftDead, LeftDeadReason};
use crate::model::text::shown;

/// Prints a command's result with those reasons. The exit code tells a script that not all was done.
pub(crate) fn report(caller: &Caller, text: &str, mut record: Value) -> io::Result<Exit> {
    let skipped = caller.client.skipped_retries();
    if skipped == 0 {
        return caller.done(text, &record);
    }
    record["skipped"] = skipped.into();
    record["left_dead"] = caller.client.left_dead().iter().map(record_of).collect();
    caller.done(text, &record)?;
    tell_why(caller);
    Ok(Exit::Refused)
}

/// A line for each reason.
pub(crate) fn tell_why(caller: &Caller) {
    let stay = |count| counted(count, "job stays dead", "jobs stay dead");
    let reasons = caller.client.left_dead();
    for LeftDead { count, message, .. } in &reasons {
        let example = if *count > 1 { ", for example" } else { "" };
        caller.hint(&format!("{}{example}: {}", stay(*count), shown(message)));
    }
    // While an upgrade is held, the server gives no reason, and has only this one.
    if let count @ 1.. = caller.client.skipped_retries()
        && reasons.is_empty()
    {
        caller.hint(&format!(
            "{}: another job has used the key since, and `ftqueue key QUEUE KEY --free` frees it",
            stay(count)
        ));
    }
}

fn record_of(LeftDead { reason, count, id, message }: &LeftDead) -> Value {
    let reason = match reason {
        LeftDeadReason::FlowEnded => "flow_ended",
        LeftDeadReason::Outdated => "outdated",
        LeftDeadReason::KeyUsed => "key_used",
        LeftDeadReason::UndoesNotSet => "undoes_not_set",
        LeftDeadReason::NotUndone => "not_undone",
        LeftDeadReason::Gone => "gone",
        LeftDeadReason::OutOfReach => "out_of_reach",
        LeftDeadReason::Unknown => "unknown",
    };
    json!({ "reason": reason, "count": count, "id": id, "message": message })
}
