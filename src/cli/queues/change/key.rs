//! `ftqueue key`: what holds a key, and freeing one that is kept.

use std::io;
use std::time::Duration;

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::named;
use crate::cli::queues::flags::options::{NO_SCOPE, short_text};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::keys::holders;
use crate::cli::queues::lookup::names;
use crate::client::{CallError, Client};
use crate::model::text::shown_apart;

/// The arguments of `key`.
#[derive(Args, Debug)]
#[command(after_help = "\
A job is skipped while its key is taken: by a job that waits, or with `ftqueue set --keep-keys` also by one that runs or was \
done recently. --free frees a key that is kept after its job was done. `ftqueue purge --key` removes jobs that still hold it.

With `ftqueue set --key-window`, a key is kept for that long after its job was sent, and --free frees it at any time.

Each task or topic has its own keys. If one of them has this key, --free without --task asks first; a script must pass --yes.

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

    /// Without --task: do not ask before the key is freed for all tasks
    #[arg(long, requires = "free")]
    yes: bool,
}

/// Runs `key`.
pub(crate) async fn run(arguments: KeyArguments) -> io::Result<Exit> {
    let KeyArguments { queue, key, key_scope, free, yes } = &arguments;
    let (caller, name) = (queue.caller(), &queue.name);
    if *free && key_scope.is_none() && !yes {
        // This changes nothing, so a signal may end the process.
        let is_scoped = match is_kept_by_tasks(&caller.client, name, key).await {
            Ok(is_scoped) => is_scoped,
            Err(error) => return names::failed(&caller, "key", name, &error).await,
        };
        let question = format!(
            "In {}, tasks or topics have their own keys, and --task frees that of one. Free the key {} for all of them?",
            named(name),
            shown_apart(key)
        );
        if is_scoped && let Some(exit) = refused(&question, "nothing was freed")? {
            return Ok(exit);
        }
    }
    interruptible(free_and_show(&caller, &arguments)).await
}

/// The cluster keeps only the hashes of scopes, so it cannot name them.
async fn is_kept_by_tasks(client: &Client, queue: &str, key: &str) -> Result<bool, CallError> {
    let is_kept = async |scope: &str| {
        client.get_key(queue, key, scope).await.map(|it| it.answer.kept_for.is_some())
    };
    Ok(is_kept("").await? && !is_kept(NO_SCOPE).await?)
}

async fn free_and_show(caller: &Caller, arguments: &KeyArguments) -> io::Result<Exit> {
    let KeyArguments { ref queue, ref key, ref key_scope, free, .. } = *arguments;
    let (client, name) = (&caller.client, &queue.name);
    let scope = key_scope.as_deref().unwrap_or_default();
    let calls = async {
        let scopes = if free { client.free_key(name, key, scope).await?.answer } else { 0 };
        let info = client.get_key(name, key, scope).await?.answer;
        // The name of the task can be mistyped.
        let others = match scopes == 0 && !scope.is_empty() && !info.is_taken {
            true => holders(&client.get_key(name, key, "").await?.answer),
            false => None,
        };
        Ok::<_, CallError>((scopes, info, others))
    };
    let (scopes, info, others) = match calls.await {
        Ok(answers) => answers,
        Err(error) => return names::failed(caller, "key", name, &error).await,
    };
    let freed = scopes > 0;
    let text = match (freed, holders(&info), &others) {
        (_, _, Some(others)) => {
            format!(
                "is not taken by {}, but by another task or topic: {others}",
                shown_apart(scope)
            )
        }
        (true, None, _) if scopes > 1 && scope.is_empty() => {
            format!("is free now, for all {scopes} tasks or topics that had it")
        }
        (true, None, _) => "is free now".to_owned(),
        (false, None, _) => "is free".to_owned(),
        (false, Some(holders), _) if free => format!("was not freed: {holders}"),
        (_, Some(holders), _) => format!("is taken: {holders}"),
    };
    let kept_for_ms = info.kept_for.as_ref().map(Duration::as_millis);
    let mut record = json!({ "taken": info.is_taken, "holder": info.holder, "kept_for_ms": kept_for_ms, "freed": freed });
    if others.is_some() {
        record["taken_in_other_scope"] = true.into();
    }
    let exit =
        caller.done(&format!("the key {} of {} {text}", shown_apart(key), named(name)), &record)?;
    if others.is_some() {
        let [name, key] = [name, key].map(|it| quoted_visibly(it));
        caller
            .hint(&format!("check the name: `ftqueue events {name} --key {key}` shows the tasks"));
    }
    Ok(exit)
}
