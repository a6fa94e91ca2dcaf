//! `ftqueue peek`: the jobs of a queue.

use std::io::{self, Write as _};
use std::time::SystemTime;

use clap::Args;
use serde_json::json;

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::json::{ItemRecord, handler_name, since_1970};
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::queues::flags::filter::{FILTER, FilterArguments, Simple};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::select::flows;
use crate::cli::queues::select::letters::Places;
use crate::cli::queues::select::visits::visit_all;
use crate::client::{CallError, Filter, ItemState, Job, JobSource, Target};
use crate::model::text::{beginning, set_apart, shown, shown_apart};

/// The most jobs of a page.
const PAGE: u32 = 1_000;
/// How much of a body is shown, in characters.
const BODY: usize = 24;
/// The column that a table has only if a job fills it.
const DETAILS: usize = 4;

/// The arguments of `peek`.
#[derive(Args, Debug)]
#[command(after_help = "\
Lists jobs by id and changes nothing. A long body is cut; --json has all of it. With --id or --key alone, \
the exit code is 1 if there is no such job. `ftqueue events` also finds finished jobs.

A job that waits for a signal or its children, or sleeps, is shown as `suspended`. --state and JSON count it as delayed. \
The details name the job that it waits for, how far a dead job's failure handler is, and whether a later job has outdated it.

--key finds the jobs of all tasks, unless you add --task.

With --id or a filter, it also finds the jobs of NAME in its dead-letter queue. It lists them last, as dead and with their old ids.

--parent lists the children of a job of NAME, from all queues that you can read. Children that are done are no longer stored.

Examples:
  ftqueue peek mail
  ftqueue peek mail --state dead
  ftqueue peek mail --key reminder-7
  ftqueue peek hooks --group customer-42 --error timeout
  ftqueue peek default --task shop.send_mail --body bob@example.com
  ftqueue peek exports --id 7 --json | jq .progress
  ftqueue peek exports --parent 7 --state dead
  ftqueue peek mail --limit 1 --json | jq -r .body")]
pub(crate) struct PeekArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// Only the job with this id
    #[arg(long = "id", value_name = "N", conflicts_with = FILTER)]
    item_id: Option<u64>,

    /// List the children of the job with this id, from all queues
    #[arg(long, value_name = "ID", conflicts_with = "item_id")]
    parent: Option<u64>,

    /// Max jobs to list
    #[arg(long, value_name = "N", default_value_t = 20, value_parser = clap::value_parser!(u32).range(1..))]
    limit: u32,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `peek`.
pub(crate) async fn run(arguments: PeekArguments) -> io::Result<Exit> {
    if let Some(why) = arguments.filter.contradiction() {
        tell(why);
        return Ok(Exit::Usage);
    }
    let caller = Caller::new(&arguments.connection, arguments.output);
    hint_at_events(&caller, &arguments.queue, &arguments.filter).await;
    let mut rows = Vec::new();
    let show = |job: &Job| {
        // Every id that is listed must be one of the named queue: scripts pass them on to other commands.
        let source =
            job.source().filter(|_| job.queue != arguments.queue && arguments.parent.is_none());
        if caller.json {
            return print_record(job, source);
        }
        let mut row = row(job, source);
        if arguments.parent.is_some() {
            row.insert(1, named(&job.queue));
        }
        rows.push(row);
        Ok(())
    };
    let more = match list(&caller, &arguments, show).await? {
        Ok(more) => more,
        Err(error) => return names::failed(&caller, "peek", &arguments.queue, &error).await,
    };
    if !rows.is_empty() {
        print_table(rows, arguments.parent.is_some())?;
    } else if let Some(id) = arguments.parent {
        caller.hint(&format!("no queue that you can read holds such children of job {id}"));
    } else if !caller.json {
        tell(&format!("{} holds no such jobs", named(&arguments.queue)));
    }
    if more {
        tell(&format!("there are more than these {}: see --limit", arguments.limit));
    }
    Ok(Exit::Ok)
}

fn print_table(mut rows: Vec<Vec<String>>, with_queues: bool) -> io::Result<()> {
    let mut header = vec!["id", "state", "attempts", "body", "details", "last error"];
    if with_queues {
        header.insert(1, "queue");
    } else if rows.iter().all(|row| row[DETAILS].is_empty()) {
        header.remove(DETAILS);
        rows.iter_mut().for_each(|row| drop(row.remove(DETAILS)));
    }
    writeln!(io::stdout(), "{}", table(&header, 0..1).add_rows(rows).trim_fmt())
}

/// With a `source`, the job is shown as it was when it died there.
fn print_record(job: &Job, source: Option<&JobSource>) -> io::Result<()> {
    let Some(JobSource { queue, id, attempts, .. }) = source else {
        return print(&ItemRecord::from(job));
    };
    let mut record = serde_json::to_value(ItemRecord::from(job))?;
    record["dead_letter"] = json!({ "queue": job.queue, "id": job.id });
    for (field, value) in [
        ("queue", json!(queue)),
        ("id", json!(id)),
        ("state", json!("dead")),
        ("attempts", json!(attempts)),
    ] {
        record[field] = value;
    }
    print(&record)
}

/// The same for a table.
fn row(job: &Job, source: Option<&JobSource>) -> Vec<String> {
    let time = |time: SystemTime| utc(since_1970(time));
    let parent = || match job.parent() {
        Some(parent) => format!("{}, job {}", named(&parent.queue), parent.id),
        None => "a job whose queue is gone or hidden".to_owned(),
    };
    let details = [
        match source {
            Some(_) => ("now in", Some(format!("{}, job {}", named(&job.queue), job.id))),
            None => ("from", job.source().map(|it| format!("{}, job {}", named(&it.queue), it.id))),
        },
        ("task", job.task().map(shown_apart)),
        ("topic", job.topic().map(shown_apart)),
        ("group", job.group().map(shown_apart)),
        ("key", job.key().map(shown_apart)),
        ("key scope", job.key_scope().map(shown_apart)),
        ("priority", (job.priority() != 0).then(|| job.priority().to_string())),
        ("due", job.due_time().map(time)),
        ("expires", job.expire_time().map(time)),
        ("removed", job.remove_time().map(time)),
        ("worker", job.worker().map(shown_apart)),
        ("child of", job.is_child().then(parent)),
        ("progress", job.progress().map(|it| it.to_string())),
        ("waits for", job.waits_for().map(|id| format!("job {id}"))),
        ("failure handler", job.handler().map(|it| handler_name(it).to_owned())),
        ("outdated:", job.is_outdated().then(|| "a later job with its key has run".to_owned())),
    ];
    let line = |(name, value): (&str, Option<String>)| Some(format!("{name} {}", value?));
    let details: Vec<_> = details
        .into_iter()
        .filter_map(line)
        .chain(flows::children_line(job))
        .chain(flows::other_lines(job))
        .collect();
    let body = match job.is_body_lost() {
        true => "(lost)".to_owned(),
        false => set_apart(beginning(&job.body, BODY)),
    };
    let (id, state, attempts) = source
        .map_or((job.id, job.state, job.attempts), |it| (it.id, ItemState::Dead, it.attempts));
    let is_suspended = job.signal_wait().is_some() || flows::waits_for_children(job);
    vec![
        id.to_string(),
        if is_suspended { "suspended".to_owned() } else { state.to_string() },
        attempts.to_string(),
        body,
        details.join("\n"),
        shown(&job.last_error),
    ]
}

/// Hands the jobs to `show`, page by page. Gives whether there are more.
async fn list(
    caller: &Caller,
    arguments: &PeekArguments,
    mut show: impl FnMut(&Job) -> io::Result<()>,
) -> io::Result<Result<bool, CallError>> {
    let PeekArguments { queue, limit, item_id, filter, .. } = arguments;
    if let Some(id) = arguments.parent {
        return children(caller, arguments, id, show).await;
    }
    let one = match (item_id, filter.simple()) {
        (Some(id), _) => Some(caller.client.get_job(queue, *id).await),
        (None, Some(Simple::Key(key))) => {
            Some(caller.client.get_job(queue, Target::Key(key)).await)
        }
        (None, _) => None,
    };
    let missing = match one {
        Some(Ok(found)) if item_id.is_some() => return show(&found.answer).map(|()| Ok(false)),
        Some(Err(error)) if error.reason() == "ITEM_NOT_FOUND" => Some(error),
        Some(Err(error)) => return Ok(Err(error)),
        Some(Ok(_)) | None => None,
    };
    let (mut left, mut wanted) = (*limit, filter.for_items(&[]));
    if missing.is_none() {
        let more = pages(caller, queue, &wanted, &mut left, &mut show).await?;
        if !filter.includes_letters() || !matches!(more, Ok(false)) {
            return Ok(more);
        }
    }
    let places = match Places::beyond(caller, queue, filter.state().is_some()).await {
        Ok(places) => places,
        Err(error) => return Ok(Err(error)),
    };
    wanted.0.source_ids.extend(item_id);
    for (place, wanted) in places.searches(&wanted) {
        // A queue that was deleted and made again gives out the same ids.
        if item_id.is_some() {
            let mut newest = None;
            let keep = |job: &Job| newest = Some(job.clone());
            if let Err(error) = visit_all(&caller.client, &place.queue, &wanted, keep).await {
                return Ok(Err(error));
            }
            match newest {
                Some(job) => return show(&job).map(|()| Ok(false)),
                None => continue,
            }
        }
        let more = pages(caller, &place.queue, &wanted, &mut left, &mut show).await?;
        if !matches!(more, Ok(false)) {
            return Ok(more);
        }
    }
    Ok(missing.filter(|_| left == *limit).map_or(Ok(false), Err))
}

/// The same for the children of a job.
async fn children(
    caller: &Caller,
    PeekArguments { queue, limit, filter, .. }: &PeekArguments,
    id: u64,
    mut show: impl FnMut(&Job) -> io::Result<()>,
) -> io::Result<Result<bool, CallError>> {
    let queues = match caller.client.get_job(queue, id).await {
        // A parent that is done can have left children.
        Err(error) if error.reason() != "ITEM_NOT_FOUND" => Err(error),
        _ => caller.client.queues_with_children().await,
    };
    let (mut left, wanted) = (*limit, filter.for_items(&[]).parent(queue, id));
    for queue in queues.iter().flatten() {
        match pages(caller, queue, &wanted, &mut left, &mut show).await? {
            Ok(false) => {}
            Err(error) if error.reason() == "QUEUE_NOT_FOUND" => {}
            Err(error) if error.reason() == "RIGHT_MISSING" => {
                caller
                    .hint(&format!("{} is left out: you lack the permission `read`", named(queue)));
            }
            ended => return Ok(ended),
        }
    }
    Ok(queues.map(|_| false))
}

/// The same for up to `left` jobs of one queue.
async fn pages(
    caller: &Caller,
    queue: &str,
    filter: &Filter,
    left: &mut u32,
    mut show: impl FnMut(&Job) -> io::Result<()>,
) -> io::Result<Result<bool, CallError>> {
    let mut next = None;
    loop {
        let size = (*left).clamp(1, PAGE);
        let page = match caller.client.find_jobs(queue, filter, size, next.as_deref()).await {
            Ok(page) => page.answer,
            Err(error) => return Ok(Err(error)),
        };
        for job in &page.entries {
            let Some(rest) = left.checked_sub(1) else { return Ok(Ok(true)) };
            *left = rest;
            show(job)?;
        }
        next = page.next;
        if next.is_none() || *left == 0 {
            return Ok(Ok(next.is_some()));
        }
    }
}
