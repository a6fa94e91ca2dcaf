//! `ftqueue schedule`: jobs that the cluster sends by itself, at fixed times.

use std::io::{self, Write as _};
use std::iter::successors;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use clap::{Args, Subcommand};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde::Serialize;
use serde_json::json;
use tokio::task::spawn_blocking;

use super::schedule_body::BodyArguments;
use crate::cli::call::explain;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::queues::common::caller::{AT_ONCE, Caller};
use crate::cli::queues::common::json::{ScheduleRecord, since_1970};
use crate::cli::queues::common::output::{named, print, table, tell};
use crate::cli::queues::flags::options::{ItemArguments, NO_SCOPE, short_text};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::schedules::{all, is_overdue};
use crate::client::{CallError, Client, NewJob, NewSchedule, Schedule};
use crate::core::jobs::cron::{NEVER, Timetable, is_interval, normalize, zone_warning};
use crate::model::operation::work::DECLARED;
use crate::model::text::{shown, shown_apart};
use crate::server::api::offline::scope_of;

/// The arguments of `schedule`.
#[derive(Args, Debug)]
#[command(after_help = "\
The cluster sends a schedule's job once at each of its times, whichever replicas are up. After an outage it sends one job, \
for the latest time that it missed.

Examples:
  ftqueue schedule set reports nightly '30 2 * * *' sales --time-zone Europe/Berlin
  ftqueue schedule list
  ftqueue schedule fire reports nightly
  ftqueue schedule delete reports nightly")]
pub(crate) struct ScheduleArguments {
    #[command(subcommand)]
    command: ScheduleCommand,
}

#[derive(Subcommand, Debug)]
enum ScheduleCommand {
    /// Create or replace a schedule, and print its next three times
    Set(Box<SetArguments>),
    /// List the schedules of a queue, or of all queues
    List(ListArguments),
    /// Send a schedule's job now, and print its id. The schedule's times stay as they are
    Fire(NamedSchedule),
    /// Delete a schedule. Jobs that it has sent stay in the queue
    Delete(NamedSchedule),
}

#[derive(Args, Debug)]
struct ListArguments {
    /// The queue's name; all queues if left out
    #[arg(value_name = "QUEUE", value_parser = queue_name)]
    queue: Option<String>,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

#[derive(Args, Debug)]
struct ScheduledQueue {
    /// The queue's name
    #[arg(value_name = "QUEUE", value_parser = queue_name)]
    queue: String,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    output: OutputArguments,
}

impl ScheduledQueue {
    fn caller(&self) -> Caller {
        Caller::new(&self.connection, self.output)
    }
}

#[derive(Args, Debug)]
struct NamedSchedule {
    #[command(flatten)]
    of: ScheduledQueue,

    /// The schedule's name in that queue
    #[arg(value_name = "NAME", value_parser = short_text)]
    name: String,
}

#[derive(Args, Debug)]
#[command(after_help = "\
Creates the queue if needed. With the same CRON and time zone as before, the next time stays, so every deployment can run this \
again. Use --key so that jobs do not pile up and do not overlap: a firing is then skipped while the one before has not begun.

If neither day field begins with *, a day must match one of them. Otherwise it must match both, as in crontab. L is the last day \
of a month, MON#1 its first Monday, and FRI#L its last Friday.

An interval is written as for --delay, as in '@every 1h30m' or '@every 300d', from 1 s to 366 days. It fires at its multiples since 1970, in any \
time zone.

Examples:
  ftqueue schedule set reports nightly '30 2 * * *' sales --time-zone Europe/Berlin
  ftqueue schedule set sync often '*/5 * * * *' --key sync --group sync
  ftqueue schedule set probes ping '@every 10s' --key ping
  ftqueue schedule set invoices monthly '0 6 L * *' < body.json")]
struct SetArguments {
    #[command(flatten)]
    schedule: NamedSchedule,

    /// Minute, hour, day of month, month and day of week, in quotes: '30 2 * * MON-FRI'. Or @hourly, @daily, @weekly, @monthly or @yearly. Or an interval: '@every 10s'
    #[arg(value_name = "CRON")]
    cron: String,

    #[command(flatten)]
    body: BodyArguments,

    /// The time zone of CRON, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE", value_parser = short_text)]
    time_zone: Option<String>,

    #[command(flatten)]
    item: ItemArguments,
}

/// Runs `schedule`.
pub(crate) async fn run(arguments: ScheduleArguments) -> io::Result<Exit> {
    match arguments.command {
        ScheduleCommand::Set(arguments) => set(*arguments).await,
        ScheduleCommand::List(arguments) => list(&arguments).await,
        ScheduleCommand::Fire(arguments) => fire(&arguments).await,
        ScheduleCommand::Delete(arguments) => delete(&arguments).await,
    }
}

async fn set(arguments: SetArguments) -> io::Result<Exit> {
    let SetArguments { schedule: NamedSchedule { of, name }, cron, body, time_zone, item } =
        arguments;
    item.warn_of_clashes();
    let body = match spawn_blocking(|| body.read()).await?? {
        Ok(body) => body,
        Err(why) => {
            tell(&why);
            return Ok(Exit::Usage);
        }
    };
    let (caller, mut job) = (of.caller(), item.job().with_body(body));
    let time_zone = time_zone.unwrap_or_default();
    // By the task convention, a task then gets its due time in that zone.
    if let Ok((_, zone)) = normalize(&cron, &time_zone)
        && zone != "UTC"
        && item.has_task()
    {
        job = job.header("ftqueue-time-zone", zone);
    }
    let schedule = NewSchedule::new(cron, job).time_zone(time_zone);
    match caller.client.set_schedule(&of.queue, &name, schedule).await {
        Ok(set) => {
            let next = local(set.answer.next_time, &set.answer);
            let text = format!("{} of {}: next {next}", shown_apart(&name), named(&of.queue));
            show_set(&caller, text, &set.answer)
        }
        Err(error) => caller.failed("schedule set", &error),
    }
}

/// Prints `text` and the times after the next one, which show whether the cron means what its user thinks.
fn show_set(caller: &Caller, mut text: String, schedule: &Schedule) -> io::Result<Exit> {
    #[derive(Serialize)]
    struct Record<'a> {
        #[serde(flatten)]
        schedule: ScheduleRecord<'a>,
        next_times_ms: Vec<u64>,
    }

    if let Some(warning) =
        zone_warning(&schedule.time_zone).filter(|_| !is_interval(&schedule.cron))
    {
        tell(&format!("warning: the time zone {} {warning}", shown(&schedule.time_zone)));
    }
    // A newer replica can accept what this program cannot read.
    let table = Timetable::new(&schedule.cron, &schedule.time_zone).ok();
    let after = |time: &u64| {
        Some(table.as_ref()?.first_after(*time)).filter(|next| *next != NEVER).map(|next| next.time)
    };
    let times: Vec<_> = successors(schedule.next_time.map(since_1970), after).take(3).collect();
    for time in times.iter().skip(1) {
        let time = UNIX_EPOCH + Duration::from_millis(*time);
        text += &format!("\n  then {}", local(Some(time), schedule));
    }
    caller.done(&text, &Record { schedule: schedule.into(), next_times_ms: times })
}

async fn list(ListArguments { queue, connection, output }: &ListArguments) -> io::Result<Exit> {
    let caller = Caller::new(connection, *output);
    let listed = match queue {
        Some(queue) => all(&caller.client, queue).await,
        None => of_all_queues(&caller.client).await,
    };
    let schedules = match (listed, queue) {
        (Ok(schedules), _) => schedules,
        (Err(error), None) => return caller.failed("schedule list", &error),
        (Err(error), Some(queue)) => {
            return names::failed(&caller, "schedule list", queue, &error).await;
        }
    };
    if caller.json {
        schedules.iter().try_for_each(|schedule| print(&ScheduleRecord::from(schedule)))?;
    } else if schedules.is_empty() {
        let of_queue = queue.as_ref().map(|queue| format!("{} has no schedules", named(queue)));
        tell(of_queue.as_deref().unwrap_or("there are no schedules"));
    } else {
        let hidden = usize::from(queue.is_some());
        let mut table = table(&["queue", "name", "cron", "next", "last"][hidden..], 0..0);
        for schedule in &schedules {
            let row = [
                named(&schedule.queue),
                shown_apart(&schedule.name),
                format!("{}\n{}", shown(&schedule.cron), shown(&schedule.time_zone)),
                local(schedule.next_time, schedule),
                local(schedule.last_time, schedule),
            ];
            table.add_row(&row[hidden..]);
        }
        writeln!(io::stdout(), "{}", table.trim_fmt())?;
        schedules.iter().for_each(|it| {
            tell_of_skips(it, |time| local(time, it));
            tell_if_overdue(it);
        });
    }
    Ok(Exit::Ok)
}

async fn fire(NamedSchedule { of, name }: &NamedSchedule) -> io::Result<Exit> {
    let (caller, queue) = (of.caller(), &of.queue);
    let schedules = match all(&caller.client, queue).await {
        Ok(schedules) => schedules,
        Err(error) => return names::failed(&caller, "schedule fire", queue, &error).await,
    };
    let Some(schedule) = schedules.into_iter().find(|schedule| schedule.name == *name) else {
        tell(&format!("{} has no schedule {}", named(queue), shown_apart(name)));
        return Ok(Exit::Refused);
    };
    let Schedule { body, headers, group, priority, key, key_scope, ttl, max_age, .. } = schedule;
    let (key, scope) = (key.unwrap_or_default(), key_scope.unwrap_or_default());
    let job = NewJob::new(body).group(group.unwrap_or_default()).priority(priority).key(&key);
    let job = max_age.into_iter().fold(job.key_scope(scope), NewJob::max_age);
    let job = headers.into_iter().fold(job, |job, (key, value)| job.header(key, value));
    if !key.is_empty() {
        // The last firing's kept key must not skip this one. Without the right for that, the send tells of a skip.
        // An empty scope would free the keys of all tasks.
        let scope = scope_of(&job.0, None);
        caller
            .client
            .free_key(queue, &key, if scope.is_empty() { NO_SCOPE } else { &scope })
            .await
            .ok();
    }
    // A schedule's jobs expect a due time. The shortest delay takes it from the cluster's clock, not from this machine's.
    let job = ttl.into_iter().fold(job, NewJob::ttl).delay(Duration::from_millis(1));
    match caller.client.send_jobs(queue, [job]).await {
        Ok(sent) => {
            let id = sent.answer[0];
            if id == 0 && !caller.json {
                let key = shown_apart(&key);
                tell(&format!("skipped: the key {key} is taken in {}", named(queue)));
            }
            caller.done(&id.to_string(), &json!({ "queue": queue, "fired": name, "id": id }))
        }
        Err(error) if caller.json => caller.failed("schedule fire", &error),
        Err(error) => {
            let unknown =
                "unknown: the job may have been sent; see `ftqueue peek` before you run this again";
            let (why, failure, location) = (error.message(), error.failure(), error.location());
            tell(&explain("schedule fire", why, unknown, failure, location, &caller.client));
            Ok(Exit::of_failure(failure))
        }
    }
}

async fn delete(NamedSchedule { of, name }: &NamedSchedule) -> io::Result<Exit> {
    let caller = of.caller();
    // A misspelt name must not look deleted. The caller may lack the right to list.
    let listed = match all(&caller.client, &of.queue).await {
        Ok(schedules) => Some(schedules),
        Err(error) if error.reason() == "QUEUE_NOT_FOUND" => Some(Vec::new()),
        Err(error) if error.reason() == "RIGHT_MISSING" => None,
        Err(error) => return caller.failed("schedule delete", &error),
    };
    let schedule = listed.iter().flatten().find(|schedule| schedule.name == *name);
    let existed = listed.is_some().then_some(schedule.is_some());
    if let Err(error) = caller.client.delete_schedule(&of.queue, name).await {
        return caller.failed("schedule delete", &error);
    }
    let (shown_name, queue) = (shown_apart(name), named(&of.queue));
    let text = match existed {
        Some(false) => format!("{queue} has no schedule {shown_name}"),
        _ => format!("deleted the schedule {shown_name} of {queue}"),
    };
    let record = json!({ "queue": of.queue, "deleted": name, "existed": existed });
    let exit = caller.done(&text, &record)?;
    if let Some(warning) = schedule.and_then(warning_of_return) {
        caller.hint(&warning);
    }
    Ok(exit)
}

/// None if no app can have declared it. TypeScript marks no schedule, so that of any task can be declared.
fn warning_of_return(schedule: &Schedule) -> Option<String> {
    let returns = if schedule.headers.contains_key(DECLARED) {
        "an app declares it in its code, so it returns when a worker of that app starts"
    } else if schedule.headers.contains_key("task") {
        "if an app declares it in its code, it returns when a worker of that app starts"
    } else {
        return None;
    };
    Some(format!(
        "{returns}\n  to stop it, remove it from the code and deploy. Until then, `ftqueue pause {}` holds back all jobs of the queue",
        quoted_visibly(&schedule.queue)
    ))
}

/// The schedules of all queues that the caller can read.
async fn of_all_queues(client: &Client) -> Result<Vec<Schedule>, CallError> {
    let (mut schedules, mut next, mut unread) = (Vec::new(), None, 0);
    loop {
        let page = client.describe_queues("", 1_000, next.as_deref()).await?.answer;
        for queues in page.entries.chunks(AT_ONCE) {
            let calls = queues.iter().map(|queue| {
                let (client, name) = (client.clone(), queue.name.clone());
                tokio::spawn(async move { all(&client, &name).await })
            });
            for call in calls.collect::<Vec<_>>() {
                match call.await.expect("a call does not panic") {
                    Ok(more) => schedules.extend(more),
                    // It was deleted meanwhile.
                    Err(error) if error.reason() == "QUEUE_NOT_FOUND" => {}
                    Err(error) if error.reason() == "RIGHT_MISSING" => unread += 1,
                    Err(error) => return Err(error),
                }
            }
        }
        next = page.next;
        if next.is_none() {
            break;
        }
    }
    if unread > 0 {
        tell(&format!(
            "some can be missing: the caller lacks the permission `read` on {unread} of its queues"
        ));
    }
    Ok(schedules)
}

/// A time in the schedule's zone, or in UTC if this program does not know that zone.
fn local(time: Option<SystemTime>, schedule: &Schedule) -> String {
    let Some(time) = time.and_then(|time| Timestamp::try_from(time).ok()) else {
        return "never".to_owned();
    };
    let zone = TimeZone::get(&schedule.time_zone).unwrap_or(TimeZone::UTC);
    let form =
        if is_interval(&schedule.cron) { "%Y-%m-%d %H:%M:%S %Z" } else { "%Y-%m-%d %H:%M %Z" };
    time.to_zoned_datetime(zone).strftime(form).to_string()
}

/// Tells how often a schedule was skipped, if it was. `local` writes a time.
fn tell_of_skips(schedule: &Schedule, local: impl Fn(Option<SystemTime>) -> String) {
    let times = match schedule.skipped {
        0 => return,
        1 => "once".to_owned(),
        count => format!("{count} times"),
    };
    let (name, last) = (shown_apart(&schedule.name), local(schedule.last_skipped_time));
    let queue = named(&schedule.queue);
    tell(&format!(
        "{name} of {queue} was skipped {times} because its key was taken, last at {last}"
    ));
    if let Some(key) =
        schedule.key.as_ref().filter(|_| schedule.last_skipped_time > schedule.last_time)
    {
        let [queue, key] = [&schedule.queue, key].map(|it| quoted_visibly(it));
        tell(&format!("  `ftqueue events {queue} --key {key}` shows which jobs had it"));
    }
}

fn tell_if_overdue(schedule: &Schedule) {
    if is_overdue(schedule) {
        tell(&format!(
            "{} of {} is overdue: `ftqueue status` shows if its queue or the cluster is full, or the clocks differ",
            shown_apart(&schedule.name),
            named(&schedule.queue)
        ));
    }
}
