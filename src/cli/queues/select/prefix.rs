//! `--prefix` of `pause`, `resume` and `delete`, and `resume --restored`: one call for each of many queues.

use std::collections::{BTreeMap, BTreeSet};
use std::io;

use clap::Args;
use serde_json::json;
use tokio::task::JoinSet;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::{AT_ONCE, Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named, print, tell};
use crate::cli::queues::flags::overrides::warn_if_hidden;
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::workers;
use crate::client::{CallError, Client, Overrides, QueueInfo, QueueUpdate};
use crate::model::operation::work::limits::{MAX_NAME, PAUSED_BEFORE};
use crate::model::operation::{RESULTS, is_internal, prefix_of};

/// How many names a question has.
const EXAMPLES: usize = 3;
/// The setting's name in the API.
const PAUSED: &str = "paused";

/// One queue or many, and how they are called.
#[derive(Args, Debug)]
pub(crate) struct TargetArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name, required_unless_present = "queue_prefix")]
    name: Option<String>,

    /// All queues with this prefix: `billing` takes billing.mail, but not billing2.mail. If it has '.', ':' or '/', or ends in
    /// '*': all queues whose names begin with it
    #[arg(long = "prefix", value_name = "PREFIX", value_parser = Prefix::parse)]
    #[arg(conflicts_with = "name")]
    queue_prefix: Option<Prefix>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

/// What a command is about.
pub(crate) enum Target<'a> {
    Queue(&'a str),
    Prefix(&'a Prefix),
}

impl TargetArguments {
    pub(crate) fn caller(&self) -> Caller {
        Caller::new(&self.connection, self.output)
    }

    pub(crate) fn get(&self) -> Target<'_> {
        match &self.queue_prefix {
            Some(prefix) => Target::Prefix(prefix),
            None => Target::Queue(self.name.as_deref().expect("clap requires one of the two")),
        }
    }
}

/// Which queues `--prefix` names.
#[derive(Clone, Debug)]
pub(crate) struct Prefix {
    /// What their names begin with. Never empty.
    start: String,
    /// Whether that must be their whole prefix.
    is_whole: bool,
}

/// A queue's name, and how many jobs it has.
type Found = (String, u64);

fn with_jobs(queues: Vec<QueueInfo>) -> Vec<Found> {
    queues.into_iter().map(|it| (it.name, it.ready + it.leased + it.delayed + it.dead)).collect()
}

impl Prefix {
    fn parse(text: &str) -> Result<Self, String> {
        let start = text.strip_suffix('*').unwrap_or(text);
        if !(1..=MAX_NAME).contains(&start.len()) {
            return Err(format!("a prefix has 1 to {MAX_NAME} bytes: it cannot name all queues"));
        }
        Ok(Self {
            start: start.to_owned(),
            is_whole: start == text && !start.contains(['.', ':', '/']),
        })
    }

    /// Internal queues belong to all teams, so a short beginning such as `f*` must not take them.
    fn has(&self, queue: &str) -> bool {
        queue.starts_with(&self.start)
            && (!self.is_whole || prefix_of(queue) == self.start)
            && (!is_internal(queue) || self.start.starts_with("ftqueue"))
    }

    /// Whether a queue has the results of one of its queues.
    fn has_source_of(&self, queue: &str) -> bool {
        queue.strip_prefix(RESULTS).is_some_and(|source| self.has(source))
    }

    /// What follows "queues".
    fn in_words(&self) -> String {
        let which = if self.is_whole { "with the prefix" } else { "beginning with" };
        format!("{which} {}", named(&self.start))
    }

    /// Its queues by name. Those of results come last, because a caller can lack the permission to delete them.
    async fn find(&self, client: &Client, with_results: bool) -> Result<Vec<QueueInfo>, CallError> {
        let of_results = format!("{RESULTS}{}", self.start);
        let of_results = (with_results && of_results.len() <= MAX_NAME).then_some(of_results);
        let mut found = BTreeMap::new();
        for start in [Some(self.start.clone()), of_results].into_iter().flatten() {
            let mut next: Option<String> = None;
            loop {
                let page = client.describe_queues(&start, 1_000, next.as_deref()).await?.answer;
                for it in page.entries {
                    let is_own = self.has(&it.name);
                    if is_own || with_results && self.has_source_of(&it.name) {
                        found.insert((!is_own, it.name.clone()), it);
                    }
                }
                next = page.next;
                if next.is_none() {
                    break;
                }
            }
        }
        Ok(found.into_values().collect())
    }

    /// Its queues. It creates those that have a worker but have had no job, because a pause must hold their first one too.
    async fn find_or_create(&self, client: &Client) -> Result<Vec<Found>, CallError> {
        let existing = self.find(client, false).await?;
        for QueueInfo { name, .. } in existing.iter().filter(|it| it.paused) {
            tell(&format!(
                "warning: {} is paused already, and `resume --prefix` also resumes it, unless an override pauses it",
                named(name)
            ));
        }
        let mut found = with_jobs(existing);
        for queue in workers::awaited(client).await {
            if self.has(&queue) && found.iter().all(|(name, _)| *name != queue) {
                // A quota can refuse a new queue, and the others must still be paused.
                match client.update_queue(&queue, QueueUpdate::default().paused(true)).await {
                    Ok(_) => found.push((queue, 0)),
                    Err(error) => tell(&format!(
                        "warning: {} has a worker, but cannot be created to pause it: {}",
                        named(&queue),
                        error.reason()
                    )),
                }
            }
        }
        Ok(found)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Action {
    Pause,
    Resume,
    ClearPause { is_named: bool },
    Delete,
}

impl Action {
    /// The command, and what it did.
    fn words(self) -> [&'static str; 2] {
        match self {
            Self::Pause => ["pause", "paused"],
            Self::Resume | Self::ClearPause { .. } => ["resume", "resumed"],
            Self::Delete => ["delete", "deleted"],
        }
    }

    /// Returns the queue's jobs, or nothing if an override hides the change.
    async fn call(self, client: Client, (queue, held): Found) -> Result<Option<u64>, CallError> {
        if self == Self::Delete {
            client.delete_queue(&queue).await?;
        } else if let Self::ClearPause { is_named } = self {
            let is_marked = |it: QueueInfo| it.annotations().contains_key(PAUSED_BEFORE);
            if !is_named && is_marked(client.get_queue(&queue).await?.answer) {
                return Ok(None);
            }
            let update = QueueUpdate::default().clear_override(PAUSED).must_exist(true);
            client.update_queue(&queue, update.remove_annotation(PAUSED_BEFORE)).await?;
        } else {
            // A resume that fails must keep the pause beneath the override, which can protect the queue after a restore.
            if self == Self::Resume {
                let now = client.get_queue(&queue).await?.answer;
                if now.paused && overrides_of_pause(&now).is_some() {
                    tell(&format!(
                        "warning: an override pauses {}, so it stays as it is",
                        named(&queue)
                    ));
                    return Ok(None);
                }
            }
            // Somebody can have deleted the queue since it was listed.
            let update = QueueUpdate::default()
                .paused(self == Self::Pause)
                .must_exist(true)
                .overriding_declared();
            let set = client.update_queue(&queue, update).await?.answer;
            if set.paused != (self == Self::Pause) && warn_if_hidden(&set, &[PAUSED]) {
                return Ok(None);
            }
        }
        Ok(Some(held))
    }
}

fn overrides_of_pause(queue: &QueueInfo) -> Option<&Overrides> {
    queue.overrides().filter(|it| it.settings.iter().any(|it| it == PAUSED))
}

/// Runs `pause` or `resume`.
pub(crate) async fn set_paused(caller: &Caller, prefix: &Prefix, paused: bool) -> io::Result<Exit> {
    let (action, found) = match paused {
        true => (Action::Pause, prefix.find_or_create(&caller.client).await),
        false => (Action::Resume, prefix.find(&caller.client, false).await.map(with_jobs)),
    };
    match found {
        Ok(found) => apply(caller, prefix, action, found).await,
        Err(error) => caller.failed(action.words()[0], &error),
    }
}

/// Runs `resume --restored`: clears each override that pauses a queue. The queue then is as the backup had it.
/// An override that the backup had stays, unless its queue is named.
pub(crate) async fn resume_restored(target: &TargetArguments) -> io::Result<Exit> {
    let (caller, name, prefix) = (target.caller(), target.name.as_deref(), &target.queue_prefix);
    let start = name.or_else(|| prefix.as_ref().map(|it| &*it.start)).unwrap_or_default();
    let is_meant = |queue: &QueueInfo| {
        name.is_none_or(|it| it == queue.name)
            && prefix.as_ref().is_none_or(|it| it.has(&queue.name))
            && queue.paused
    };
    let (mut found, mut still_paused, mut next) = (Vec::new(), Vec::new(), None::<String>);
    loop {
        let page = match caller.client.describe_queues(start, 1_000, next.as_deref()).await {
            Ok(page) => page.answer,
            Err(error) => return caller.failed("resume", &error),
        };
        for queue in page.entries.iter().filter(|it| is_meant(it)) {
            let Some(beneath) = overrides_of_pause(queue) else { continue };
            found.push((queue.name.clone(), 0));
            still_paused.extend(beneath.paused.then(|| queue.name.clone()));
        }
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    if found.is_empty() && !start.is_empty() {
        return nothing_found(&caller, "no such queue is paused by a restore");
    }
    let Changed { count, hidden, failure, .. } =
        call_each(&caller, Action::ClearPause { is_named: name.is_some() }, found).await;
    if let Some(error) = failure {
        // Another run finds those that are left.
        return caller.failed("resume", &error);
    }
    still_paused.retain(|it| !hidden.contains(it));
    let resumed = count.saturating_sub(still_paused.len());
    for queue in hidden {
        caller.hint(&format!(
            "an override had paused {} before the restore: `ftqueue resume {} --restored` ends that",
            named(&queue),
            quoted_visibly(&queue)
        ));
        still_paused.push(queue);
    }
    let lines =
        still_paused.iter().map(|it| format!("\n{} stays paused, as it was before", named(it)));
    let text = format!("resumed {}{}", queues(resumed), String::from_iter(lines));
    caller.done(&text, &json!({ "resumed_queues": resumed, "still_paused": still_paused }))
}

/// Runs `delete`. It asks even if the queues are empty, because nobody has seen their names yet.
pub(crate) async fn delete(caller: &Caller, prefix: &Prefix, yes: bool) -> io::Result<Exit> {
    // This removes nothing, so a signal may end the process.
    let found = match prefix.find(&caller.client, true).await {
        Ok(found) => with_jobs(found),
        Err(error) => return caller.failed("delete", &error),
    };
    if !yes && !found.is_empty() {
        let names: Vec<_> = found.iter().take(EXAMPLES).map(|(name, _)| named(name)).collect();
        let more = if found.len() > EXAMPLES { ", …" } else { "" };
        let question = format!(
            "Delete {} {} ({}{more}), with {} and all schedules and subscriptions, for good?",
            queues(found.len()),
            prefix.in_words(),
            names.join(", "),
            jobs(found.iter().map(|(_, held)| held).sum())
        );
        if let Some(exit) = refused(&question, "nothing was deleted")? {
            return Ok(exit);
        }
    }
    interruptible(apply(caller, prefix, Action::Delete, found)).await
}

async fn apply(
    caller: &Caller,
    prefix: &Prefix,
    action: Action,
    found: Vec<Found>,
) -> io::Result<Exit> {
    let [command, done] = action.words();
    if found.is_empty() {
        let hint = if prefix.is_whole { "; add * for all names that begin so" } else { "" };
        return nothing_found(caller, &format!("there is no queue {}{hint}", prefix.in_words()));
    }
    let Changed { count, held, hidden, failure } = call_each(caller, action, found).await;
    let text = format!("{done} {} {}, with {}", queues(count), prefix.in_words(), jobs(held));
    let Some(error) = failure else {
        let key = format!("{done}_queues");
        let exit = caller.done(&text, &json!({ key: count, "jobs": held }))?;
        if hidden.is_empty() {
            return Ok(exit);
        }
        let cure = if action == Action::Resume { ": add --restored to end it" } else { "" };
        tell(&format!("error: an override keeps {} from being {done}{cure}", queues(hidden.len())));
        return Ok(Exit::Refused);
    };
    let exit = caller.failed(command, &error)?;
    if count > 0 {
        tell(&format!("  before   {text}"));
    }
    Ok(exit)
}

/// What the calls for many queues have done.
#[derive(Default)]
struct Changed {
    /// How many queues have changed, and how many jobs they have.
    count: usize,
    held: u64,
    /// The others, in which an override hides the change.
    hidden: BTreeSet<String>,
    failure: Option<CallError>,
}

/// After the first failure it begins no further call, but waits for those in flight, so that its count is true.
async fn call_each(caller: &Caller, action: Action, found: Vec<Found>) -> Changed {
    let (mut found, mut calls) = (found.into_iter(), JoinSet::new());
    let mut changed = Changed::default();
    loop {
        let free = if changed.failure.is_none() { AT_ONCE - calls.len() } else { 0 };
        for queue in found.by_ref().take(free) {
            let (name, call) = (queue.0.clone(), action.call(caller.client.clone(), queue));
            calls.spawn(async { (name, call.await) });
        }
        let Some(ended) = calls.join_next().await else { break };
        let (name, ended) = ended.expect("a call does not panic");
        match ended {
            Ok(Some(held)) => {
                changed.count += 1;
                changed.held += held;
            }
            Ok(None) => changed.hidden.extend([name]),
            // It was deleted meanwhile.
            Err(error) if error.reason() == "QUEUE_NOT_FOUND" => {}
            Err(error) => changed.failure = changed.failure.or(Some(error)),
        }
    }
    changed
}

/// It is most likely a misspelling, so it fails like the name of a queue that does not exist.
fn nothing_found(caller: &Caller, message: &str) -> io::Result<Exit> {
    if caller.json {
        let error = json!({
            "code": "NOT_FOUND",
            "reason": "QUEUE_NOT_FOUND",
            "outcome": "not_executed",
            "message": message,
            "metadata": {},
        });
        print(&json!({ "error": error }))?;
    }
    caller.hint(&format!("{message}: see `ftqueue queues`"));
    Ok(Exit::Refused)
}

fn queues(count: usize) -> String {
    if count == 1 { "1 queue".to_owned() } else { format!("{count} queues") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_prefix_takes_its_own_queues_and_no_neighbour() {
        let all = "f f.a f.ab f:a f-a f-b.a f2.a ftqueue.releases.f ftqueue.results.f.a ftqueue.results.f2.a";
        for (text, own, results) in [
            ("f", "f f.a f.ab f:a f-a", "ftqueue.results.f.a"),
            ("f-b", "f-b.a", ""),
            ("f.", "f.a f.ab", "ftqueue.results.f.a"),
            ("f.ab", "f.ab", ""),
            ("f-*", "f-a f-b.a", ""),
            ("f*", "f f.a f.ab f:a f-a f-b.a f2.a", "ftqueue.results.f.a ftqueue.results.f2.a"),
            ("ftqueue.rel", "ftqueue.releases.f", ""),
            ("ftqueue", "", ""),
            ("ftqueue.results.f2", "ftqueue.results.f2.a", ""),
        ] {
            let prefix = Prefix::parse(text).unwrap();
            let taken = |takes: fn(&Prefix, &str) -> bool| {
                all.split(' ').filter(|it| takes(&prefix, it)).collect::<Vec<_>>().join(" ")
            };
            assert_eq!(
                [taken(Prefix::has), taken(Prefix::has_source_of)],
                [own, results],
                "{text}"
            );
        }
    }
}
