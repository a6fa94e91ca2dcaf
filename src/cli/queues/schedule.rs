//! `ftqueue schedule`: items that the cluster sends by itself, at fixed times.

use std::ffi::OsString;
use std::io::{self, Write as _};
use std::os::unix::ffi::OsStringExt as _;
use std::time::SystemTime;

use clap::{Args, Subcommand};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::json;

use super::json::ScheduleRecord;
use super::options::{ItemArguments, short_text};
use super::tables::table;
use super::{Caller, named, names, print, queue_name, tell};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::client::{CallError, Client, NewSchedule, Schedule};
use crate::text::{shown, shown_apart};

/// The arguments of `schedule`.
#[derive(Args, Debug)]
#[command(after_help = "\
The cluster sends a schedule's item once at each of its times, whichever replicas are up. After an outage it sends one item, \
for the latest time that it missed.

Examples:
  ftqueue schedule set reports nightly '30 2 * * *' sales --time-zone Europe/Berlin
  ftqueue schedule list reports
  ftqueue schedule delete reports nightly")]
pub(crate) struct ScheduleArguments {
    #[command(subcommand)]
    command: ScheduleCommand,
}

#[derive(Subcommand, Debug)]
enum ScheduleCommand {
    /// Create or replace a schedule, and print its next time
    Set(SetArguments),
    /// List the schedules of a queue
    List(ScheduledQueue),
    /// Delete a schedule. Items that it has sent stay in the queue
    Delete(NamedSchedule),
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
again. Use --key so that items do not pile up while no worker runs, and --group so that their jobs do not overlap.

Examples:
  ftqueue schedule set reports nightly '30 2 * * *' sales --time-zone Europe/Berlin
  ftqueue schedule set sync often '*/5 * * * *' --key sync --group sync")]
struct SetArguments {
    #[command(flatten)]
    schedule: NamedSchedule,

    /// Minute, hour, day of month, month and day of week, in quotes: '30 2 * * MON-FRI'
    #[arg(value_name = "CRON")]
    cron: String,

    /// The item's body, up to 32 KiB; empty if left out
    #[arg(value_name = "BODY", allow_negative_numbers = true)]
    body: Option<OsString>,

    /// The time zone of CRON, such as Europe/Berlin
    #[arg(long, value_name = "ZONE", default_value = "UTC", value_parser = short_text)]
    time_zone: String,

    #[command(flatten)]
    item: ItemArguments,
}

/// Runs `schedule`.
pub(super) async fn run(arguments: ScheduleArguments) -> io::Result<Exit> {
    match arguments.command {
        ScheduleCommand::Set(arguments) => set(arguments).await,
        ScheduleCommand::List(arguments) => list(&arguments).await,
        ScheduleCommand::Delete(arguments) => delete(&arguments).await,
    }
}

async fn set(arguments: SetArguments) -> io::Result<Exit> {
    let SetArguments { schedule: NamedSchedule { of, name }, cron, body, time_zone, item } =
        arguments;
    item.warn_of_clashes();
    let (caller, job) = (of.caller(), item.job().with_body(body.unwrap_or_default().into_vec()));
    let schedule = NewSchedule::new(cron, job).time_zone(time_zone);
    match caller.client.set_schedule(&of.queue, &name, schedule).await {
        Ok(set) => {
            super::skips::warn_for_schedule(&caller.client, &set.answer).await;
            let next = local(set.answer.next_time, &set.answer);
            let text = format!("{} of {}: next {next}", shown_apart(&name), named(&of.queue));
            caller.done(&text, &ScheduleRecord::from(&set.answer))
        }
        Err(error) => caller.failed("schedule set", &error),
    }
}

async fn list(of: &ScheduledQueue) -> io::Result<Exit> {
    let caller = of.caller();
    let schedules = match all(&caller.client, &of.queue).await {
        Ok(schedules) => schedules,
        Err(error) => return names::failed(&caller, "schedule list", &of.queue, &error).await,
    };
    if caller.json {
        schedules.iter().try_for_each(|schedule| print(&ScheduleRecord::from(schedule)))?;
    } else if schedules.is_empty() {
        tell(&format!("{} has no schedules", named(&of.queue)));
    } else {
        let mut table = table(&["name", "cron", "next", "last"], 0..0);
        for schedule in &schedules {
            table.add_row([
                shown_apart(&schedule.name),
                format!("{}\n{}", shown(&schedule.cron), shown(&schedule.time_zone)),
                local(schedule.next_time, schedule),
                local(schedule.last_time, schedule),
            ]);
        }
        writeln!(io::stdout(), "{}", table.trim_fmt())?;
        schedules.iter().for_each(|it| super::skips::tell_of(it, |time| local(time, it)));
    }
    Ok(Exit::Ok)
}

async fn delete(NamedSchedule { of, name }: &NamedSchedule) -> io::Result<Exit> {
    let caller = of.caller();
    // A misspelt name must not look deleted. The caller may lack the right to list.
    let existed = match all(&caller.client, &of.queue).await {
        Ok(schedules) => Some(schedules.iter().any(|schedule| schedule.name == *name)),
        Err(error) if error.reason() == "QUEUE_NOT_FOUND" => Some(false),
        Err(error) if error.reason() == "RIGHT_MISSING" => None,
        Err(error) => return caller.failed("schedule delete", &error),
    };
    if let Err(error) = caller.client.delete_schedule(&of.queue, name).await {
        return caller.failed("schedule delete", &error);
    }
    let (shown_name, queue) = (shown_apart(name), named(&of.queue));
    let text = match existed {
        Some(false) => format!("{queue} has no schedule {shown_name}"),
        _ => format!("deleted the schedule {shown_name} of {queue}"),
    };
    caller.done(&text, &json!({ "queue": of.queue, "deleted": name, "existed": existed }))
}

/// The schedules of a queue. A cluster has 10,000 at most.
pub(super) async fn all(client: &Client, queue: &str) -> Result<Vec<Schedule>, CallError> {
    let (mut schedules, mut next) = (Vec::new(), None);
    loop {
        let page = client.list_schedules(queue, 1_000, next.as_deref()).await?.answer;
        schedules.extend(page.entries);
        next = page.next;
        if next.is_none() {
            return Ok(schedules);
        }
    }
}

/// A time in the schedule's zone, or in UTC if this program does not know that zone.
fn local(time: Option<SystemTime>, schedule: &Schedule) -> String {
    let Some(time) = time.and_then(|time| Timestamp::try_from(time).ok()) else {
        return "never".to_owned();
    };
    let zone = TimeZone::get(&schedule.time_zone).unwrap_or(TimeZone::UTC);
    time.to_zoned_datetime(zone).strftime("%Y-%m-%d %H:%M %Z").to_string()
}
