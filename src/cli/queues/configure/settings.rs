//! `ftqueue set`, `pause` and `resume`: a queue's settings.

use std::io;

use clap::Args;

use crate::cli::exit::Exit;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::QueueRecord;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::options::{header, short_text};
use crate::cli::queues::flags::overrides::{self, OverrideArguments};
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::flags::settings::SettingArguments;
use crate::cli::queues::flags::values::phrases;
use crate::cli::queues::lookup::{names, workers};
use crate::cli::queues::select::letters;
use crate::cli::queues::select::prefix::{self, Target, TargetArguments};
use crate::client::{Overrides, QueueInfo, QueueUpdate};
use crate::model::text::{shown, shown_apart};

/// The arguments of `set`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints the resulting settings. Without an option, nothing changes, except that the time of --max-idle starts again. A new lease applies to jobs that are received \
from now on. A new limit of attempts applies to jobs that fail from now on. Lowering a limit removes nothing, except for --max-age.

A setting that an app declares becomes an override, which holds until you clear it or set the declared value. While another \
setting has an override, a plain change only sets the value that returns once it is cleared.

Examples:
  ftqueue set mail
  ftqueue set mail --lease 5m --max-attempts 3
  ftqueue set mail --rate 10/s --max-leased 4 --retry-delay 30s --retry-jitter
  ftqueue set mail --rate 500/day --burst 100
  ftqueue set mail --max-leased 2
  ftqueue set mail --clear-override max-leased
  ftqueue set mail --dead-queue failed --annotation owner=billing
  ftqueue set orders --undoes order=true
  ftqueue set new-queue --create --max-attempts 0")]
pub(crate) struct SetArguments {
    #[command(flatten)]
    queue: QueueArguments,

    #[command(flatten)]
    settings: Box<SettingArguments>,

    /// Return to the default of 20 attempts, which --task-attempts can exceed
    #[arg(long, conflicts_with_all = ["max_attempts", "is_override"])]
    default_attempts: bool,

    /// The max attempts of one task, in place of the queue's default; 0 removes them; can be repeated. A --max-attempts that was set caps them
    #[arg(long, value_name = "TASK=N", value_parser = attempts_of_task)]
    task_attempts: Vec<(String, u32)>,

    #[command(flatten)]
    overrides: OverrideArguments,

    /// Add a job of the task TASK.on_failure for each death of this task's jobs; can be repeated. Our workers set this themselves
    #[arg(long, value_name = "TASK", value_parser = short_text)]
    on_failure: Vec<String>,

    /// Turn this task's failure handler off; can be repeated
    #[arg(long, value_name = "TASK", value_parser = short_text)]
    no_on_failure: Vec<String>,

    /// Whether this task's failure handler undoes the saved steps and children of its job: true, false or unset. After that handler, a retry starts the job again if true, and resumes it if false; can be repeated
    #[arg(long, value_name = "TASK=VALUE", value_parser = undoes_of_task)]
    undoes: Vec<(String, Option<bool>)>,

    /// Add or replace a text for people and programs, such as owner=billing; can be repeated
    #[arg(long = "annotation", value_name = "KEY=VALUE", value_parser = header)]
    annotations: Vec<(String, String)>,

    /// Remove the annotation with this key; can be repeated
    #[arg(long = "remove-annotation", value_name = "KEY")]
    remove_annotations: Vec<String>,

    /// Create the queue if there is none
    #[arg(long)]
    create: bool,
}

fn attempts_of_task(text: &str) -> Result<(String, u32), String> {
    let parts = text.rsplit_once('=').and_then(|(task, most)| Some((task, most.parse().ok()?)));
    let (task, most) = parts.ok_or("expected a task and a number, such as send_mail=25")?;
    Ok((short_text(task)?, most))
}

fn undoes_of_task(text: &str) -> Result<(String, Option<bool>), String> {
    let (task, undoes) = match text.rsplit_once('=') {
        Some((task, "true")) => (task, Some(true)),
        Some((task, "false")) => (task, Some(false)),
        Some((task, "unset")) => (task, None),
        _ => return Err("expected a task and true, false or unset, such as order=true".to_owned()),
    };
    Ok((short_text(task)?, undoes))
}

/// Runs `set`.
pub(crate) async fn set(arguments: SetArguments) -> io::Result<Exit> {
    let SetArguments {
        queue,
        mut settings,
        default_attempts,
        task_attempts,
        overrides,
        on_failure,
        no_on_failure,
        undoes,
        annotations,
        remove_annotations,
        create,
    } = arguments;
    if on_failure.iter().any(|task| no_on_failure.contains(task)) {
        tell("--on-failure and --no-on-failure name the same task");
        return Ok(Exit::Usage);
    }
    let caller = queue.caller();
    if settings.omits_burst() {
        let present = match caller.client.describe_queue(&queue.name).await {
            Ok(present) => present,
            Err(error) => return names::failed(&caller, "set", &queue.name, &error).await,
        };
        if let Some(present) = present {
            // A plain change is one of the values beneath the overrides.
            let beneath = present.overrides().filter(|_| !overrides.is_override);
            settings.keep_bursts(beneath.map_or_else(|| present.values(), Overrides::values));
        }
    }
    let update = settings.update();
    let update = annotations.into_iter().fold(update, |it, (key, value)| it.annotation(key, value));
    let update = remove_annotations.into_iter().fold(update, QueueUpdate::remove_annotation);
    let update = on_failure.into_iter().fold(update, |it, task| it.on_failure(task, true));
    let update = no_on_failure.into_iter().fold(update, |it, task| it.on_failure(task, false));
    let update = undoes.into_iter().fold(update, |it, (task, undoes)| it.undoes(task, undoes));
    let update =
        task_attempts.iter().fold(update, |it, (task, most)| it.task_attempts(task, *most));
    let update = if default_attempts { update.default_attempts() } else { update };
    let changed =
        settings.given().map(|it| it.name).chain(default_attempts.then_some("max_attempts"));
    let (mut changed, update) = (Vec::from_iter(changed), overrides.apply(update));
    if overrides.is_override && changed.is_empty() {
        tell("--override needs a setting, as in --max-leased 2 --override");
        return Ok(Exit::Usage);
    }
    let letters = match changed.contains(&"dead_queue") {
        true => letters::elsewhere(&caller, &queue.name).await,
        false => Vec::new(),
    };
    let set = if create {
        caller.client.update_queue(&queue.name, update).await.map(|set| set.answer)
    } else {
        names::set(&caller.client, &queue.name, update).await
    };
    match set {
        Ok(queue) => {
            if let Some(dead_queue) = settings.dead_queue() {
                warn_if_missing(&caller, dead_queue).await;
            }
            let exit = caller.done(&settings_of(&queue), &QueueRecord::from(&queue))?;
            warn_if_capped(&queue, &task_attempts);
            letters::warn_if_left(&queue, &letters);
            if !task_attempts.is_empty()
                || overrides.is_override && changed.contains(&"max_attempts")
            {
                caller.hint(
                    "note: if a task's code has lower max attempts, its workers still stop there",
                );
            }
            if let Some(note) = settings.note_on_groups(&queue.policy()) {
                caller.hint(&format!("note: {note}"));
            }
            changed.retain(|it| !overrides.is_override && !overrides::is_declared(&queue, it));
            overrides::warn_if_hidden(&queue, &changed);
            Ok(exit)
        }
        Err(error) => {
            let exit = names::failed(&caller, "set", &queue.name, &error).await?;
            if error.reason() == "QUEUE_NOT_FOUND" && !caller.json {
                tell("  or       create the queue with --create");
            }
            overrides::tell_if_without_room(&caller, overrides.is_override, &error);
            Ok(exit)
        }
    }
}

/// The replicas accept any name, so nothing else would tell of a misspelling.
async fn warn_if_missing(caller: &Caller, dead_queue: &str) {
    if caller.client.get_queue(dead_queue).await.is_err_and(|it| it.reason() == "QUEUE_NOT_FOUND") {
        tell(&format!(
            "warning: there is no queue {}, so jobs stay dead: `ftqueue set --create` creates it",
            named(dead_queue)
        ));
    }
}

fn warn_if_capped(queue: &QueueInfo, asked: &[(String, u32)]) {
    let limit = queue.max_attempts;
    let is_capped = |most: u32| !queue.has_default_attempts() && (1..most).contains(&limit);
    for (task, most) in asked.iter().filter(|(_, most)| is_capped(*most)) {
        tell(&format!(
            "warning: {} gets only the queue's {limit} attempts: raise --max-attempts to {most}, or use --default-attempts",
            shown_apart(task)
        ));
    }
}

/// One line, and one more for each override, task with its own attempts, failure handler, `undoes` and annotation.
fn settings_of(queue: &QueueInfo) -> String {
    let paused = if queue.paused { ", paused" } else { "" };
    let line = |(key, value): (&String, _)| format!("\n  {} = {}", shown_apart(key), shown(value));
    let annotations: String = queue.annotations().iter().map(line).collect();
    let handler = |task: &String| format!("\n  failure handler for {}", shown_apart(task));
    let handlers: String = queue.on_failure().iter().map(handler).collect();
    let overrides: String = overrides::lines(queue).iter().map(|it| format!("\n  {it}")).collect();
    let of_task =
        |(task, most): (&String, _)| format!("\n  max attempts of {}: {most}", shown_apart(task));
    let tasks: String = queue.task_attempts().iter().map(of_task).collect();
    let undoes =
        |(task, undoes): (&String, _)| format!("\n  undoes of {}: {undoes}", shown_apart(task));
    let undoes: String = queue.undoes().iter().map(undoes).collect();
    let (name, settings) = (named(&queue.name), phrases(queue).join(", "));
    format!("{name}: {settings}{paused}{overrides}{tasks}{handlers}{undoes}{annotations}")
}

/// The arguments of `pause`.
#[derive(Args, Debug)]
#[command(after_help = "\
Workers finish the jobs that they have, and get no new ones until `ftqueue resume`. Jobs can still be sent. --prefix pauses the \
queues that exist now or that `ftqueue workers` lists, but not the queues of their results.

Examples:
  ftqueue pause mail
  ftqueue pause --prefix billing")]
pub(crate) struct PauseArguments {
    /// Make the pause an override, also if no app declares `paused` yet. It holds until `set NAME --clear-override paused`
    #[arg(long = "override", conflicts_with = "queue_prefix")]
    is_override: bool,

    #[command(flatten)]
    target: TargetArguments,
}

/// Runs `pause`.
pub(crate) async fn pause(arguments: PauseArguments) -> io::Result<Exit> {
    set_paused(&arguments.target, true, arguments.is_override).await
}

/// The arguments of `resume`.
#[derive(Args, Debug)]
#[command(after_help = "\
--prefix resumes all its queues, also those that were paused one by one.

--restored ends the pause of `ftqueue restore`, and any other pause that is an override. Queues that were paused in the \
backup stay paused, and so do those that you have paused since without an override. Without NAME or --prefix, it takes all queues. \
With NAME, it also ends an override that the backup had.

Examples:
  ftqueue resume mail
  ftqueue resume --prefix billing
  ftqueue resume --restored")]
#[command(mut_arg("name", |name| name.required_unless_present("restored")))]
pub(crate) struct ResumeArguments {
    /// Resume the queues that `ftqueue restore` has paused
    #[arg(long)]
    restored: bool,

    #[command(flatten)]
    target: TargetArguments,
}

/// Runs `resume`.
pub(crate) async fn resume(arguments: ResumeArguments) -> io::Result<Exit> {
    if arguments.restored {
        return prefix::resume_restored(&arguments.target).await;
    }
    set_paused(&arguments.target, false, false).await
}

async fn set_paused(target: &TargetArguments, paused: bool, is_override: bool) -> io::Result<Exit> {
    let caller = target.caller();
    let name = match target.get() {
        Target::Queue(name) => name,
        Target::Prefix(many) => return prefix::set_paused(&caller, many, paused).await,
    };
    let update =
        QueueUpdate::default().paused(paused).overriding(is_override).overriding_declared();
    let (verb, done) = if paused { ("pause", "paused") } else { ("resume", "resumed") };
    if is_override && let Err(error) = overrides::warn_if_paused_by_one(&caller.client, name).await
    {
        return names::failed(&caller, verb, name, &error).await;
    }
    let mut set = names::set(&caller.client, name, update.clone()).await;
    // A name that workers ask for is no misspelling.
    if paused
        && set.as_ref().is_err_and(names::is_missing)
        && workers::awaited(&caller.client).await.contains(name)
    {
        set = caller.client.update_queue(name, update).await.map(|set| set.answer);
    }
    match set {
        Ok(queue) if queue.paused != paused && overrides::warn_if_hidden(&queue, &["paused"]) => {
            Ok(Exit::Refused)
        }
        Ok(queue) => {
            let (name, ready, leased) = (named(&queue.name), queue.ready, queue.leased);
            let text = format!("{done} {name}: {ready} ready, {leased} leased");
            caller.done(&text, &QueueRecord::from(&queue))
        }
        Err(error) => {
            let exit = names::failed(&caller, verb, name, &error).await?;
            overrides::tell_if_without_room(&caller, is_override, &error);
            Ok(exit)
        }
    }
}
