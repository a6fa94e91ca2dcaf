//! `ftqueue key`: what holds a key, and freeing one that is kept.

use std::io;
use std::time::Duration;

use clap::Args;
use serde_json::json;

use super::manage::QueueArguments;
use super::options::{format_length, short_text};
use super::{named, names};
use crate::cli::exit::Exit;
use crate::client::{CallError, KeyInfo};
use crate::model::text::shown_apart;

/// The arguments of `key`.
#[derive(Args, Debug)]
#[command(after_help = "\
A job is skipped while its key is taken: by a job that waits, or with `ftqueue set --keep-keys` also by one that runs or was \
done recently. --free frees a key that is kept after its job was done. `ftqueue purge --key` removes jobs that still hold it.

With `ftqueue set --key-window`, a key is kept for that long after its job was sent, and --free frees it at any time.

Examples:
  ftqueue key invoices order-7
  ftqueue key invoices order-7 --task invoice --free")]
pub(crate) struct KeyArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// The key
    #[arg(value_name = "KEY", value_parser = short_text)]
    key: String,

    /// Only the key of this task or topic; without it, those of all
    #[arg(long, visible_alias = "task", value_name = "SCOPE", value_parser = short_text)]
    key_scope: Option<String>,

    /// Free the key if it is kept, so that its job can be sent again
    #[arg(long)]
    free: bool,
}

/// Runs `key`.
pub(super) async fn run(arguments: KeyArguments) -> io::Result<Exit> {
    let KeyArguments { queue, key, key_scope, free } = arguments;
    let scope = key_scope.as_deref().unwrap_or_default();
    let (caller, name) = (queue.caller(), &queue.name);
    let calls = async {
        let client = &caller.client;
        let scopes = if free { client.free_scoped_key(name, &key, scope).await?.answer } else { 0 };
        Ok::<_, CallError>((scopes, client.get_scoped_key(name, &key, scope).await?.answer))
    };
    let (scopes, info) = match calls.await {
        Ok(answers) => answers,
        Err(error) => return names::failed(&caller, "key", name, &error).await,
    };
    let freed = scopes > 0;
    let text = match (freed, holders(&info)) {
        (true, None) if scopes > 1 && scope.is_empty() => {
            format!(
                "is free now, for all {scopes} tasks or topics that had it: --task frees it for one"
            )
        }
        (true, None) => "is free now".to_owned(),
        (false, None) => "is free".to_owned(),
        (false, Some(holders)) if free => format!("was not freed: {holders}"),
        (_, Some(holders)) => format!("is taken: {holders}"),
    };
    let kept_for_ms = info.kept_for.as_ref().map(Duration::as_millis);
    let record = json!({ "taken": info.is_taken, "holder": info.holder, "kept_for_ms": kept_for_ms, "freed": freed });
    caller.done(&format!("the key {} of {} {text}", shown_apart(&key), named(name)), &record)
}

/// What holds a key, in words. None if it is free.
pub(super) fn holders(info: &KeyInfo) -> Option<String> {
    Some(match (info.holder, info.kept_for.map(rounded)) {
        (None, None) => return None,
        (Some(id), None) => format!("job {id} holds it"),
        (None, Some(time)) => format!("its job was done, and it is kept for {time} more"),
        // In a window, that job can be in any state, or gone.
        (Some(id), Some(time)) => format!("job {id} took it, and it is kept for {time} more"),
    })
}

/// Up to whole minutes or hours, if it is long.
fn rounded(time: Duration) -> String {
    let unit = [3_600, 60].into_iter().find(|unit| time.as_secs() >= 2 * unit).unwrap_or(1);
    format_length(Duration::from_secs(time.as_secs().next_multiple_of(unit)))
}
