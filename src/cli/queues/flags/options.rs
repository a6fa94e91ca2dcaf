//! The flags that `send` and `schedule set` give to their jobs.

use std::time::{Duration, SystemTime};

use clap::Args;
use humantime::format_duration;
use jiff::Timestamp;

use super::variables;
use crate::cli::flags::arguments::{duration, positive_duration};
use crate::cli::output::paste::quoted;
use crate::cli::queues::common::output::tell;
use crate::client::NewJob;
use crate::model::operation::work::limits::MAX_NAME;

/// A scope that no task has. With it, a call sees only the keys without a scope.
pub(crate) const NO_SCOPE: &str = "(no task)";

/// What a job has besides its body and its due time.
#[derive(Args, Debug)]
pub(crate) struct ItemArguments {
    /// A header for each job, such as type=text/plain; can be repeated
    #[arg(long = "header", value_name = "KEY=VALUE", value_parser = header)]
    headers: Vec<(String, String)>,

    /// The job's group, such as a customer. Groups take turns, and by default each runs one job at a time, in order
    #[arg(long, value_name = "NAME", value_parser = short_text)]
    group: Option<String>,

    /// Deduplication key: skip the job if one of its task or topic with this key waits in the queue. If that one has begun, this one waits for its end. See also `ftqueue set --keep-keys`
    #[arg(long, value_name = "KEY", value_parser = short_text)]
    pub(crate) key: Option<String>,

    /// The scope of --key. Jobs of two different scopes neither skip nor replace each other [default: the topic, or else the header `task`]
    #[arg(long, value_name = "SCOPE", value_parser = short_text, requires = "key")]
    key_scope: Option<String>,

    /// Debounce: remove the job that waits with this key, if it was sent with --replace too
    #[arg(long, requires = "key")]
    pub(crate) replace: bool,

    /// From -9 to 9; higher ones are delivered first [default: 0]
    #[arg(
        long,
        value_name = "N",
        allow_negative_numbers = true,
        value_parser = clap::value_parser!(i32).range(-9..=9)
    )]
    priority: Option<i32>,

    /// Time to live: the job expires and is dead if no worker has it this long after it is due
    #[arg(long, value_name = "TIME", value_parser = positive_duration)]
    ttl: Option<Duration>,
}

impl ItemArguments {
    /// A job without a body.
    pub(crate) fn job(&self) -> NewJob {
        let job = NewJob::default()
            .group(self.group.clone().unwrap_or_default())
            .key(self.key.clone().unwrap_or_default())
            .key_scope(self.key_scope.clone().unwrap_or_default())
            .replace(self.replace)
            .priority(self.priority.unwrap_or_default());
        let job = self.headers.iter().fold(job, |job, (key, value)| job.header(key, value));
        self.ttl.into_iter().fold(job, NewJob::ttl)
    }

    /// Whether the job is for a library's task.
    pub(crate) fn has_task(&self) -> bool {
        self.headers.iter().any(|(key, _)| key == "task")
    }

    /// The flags as they can be typed again, each followed by a space.
    pub(crate) fn flags(&self) -> String {
        let headers = self.headers.iter().map(|(key, value)| format!("{key}={value}"));
        let headers: String =
            headers.map(|header| format!("--header {} ", quoted(&header))).collect();
        let others = [
            flag("group", self.group.as_ref()),
            flag("key", self.key.as_ref()),
            flag("key-scope", self.key_scope.as_ref()),
            if self.replace { "--replace ".to_owned() } else { String::new() },
            flag("priority", self.priority),
            flag("ttl", self.ttl.map(format_length)),
        ];
        headers + &others.concat()
    }

    pub(crate) fn warn_of_clashes(&self) {
        let mut keys: Vec<_> = self.headers.iter().map(|(key, _)| key).collect();
        keys.sort();
        variables::clashes(keys).iter().for_each(|warning| tell(warning));
    }
}

/// When a job is due, and when it is removed.
#[derive(Args, Debug)]
pub(crate) struct DueArguments {
    /// Delay the job by this time, such as 90s, 5m or 1d
    #[arg(long, value_name = "TIME", value_parser = duration)]
    delay: Option<Duration>,

    /// Delay the job until this time, such as 2027-03-01T09:00:00+01:00 or '2027-03-01 08:00:00 UTC'
    #[arg(long, value_name = "DATE", value_parser = time, conflicts_with = "delay")]
    at: Option<SystemTime>,

    /// Remove the job this long after it is sent, unless a worker has it then: from 1s to 365d
    #[arg(long, value_name = "TIME", value_parser = positive_duration, conflicts_with = "ttl")]
    pub(crate) max_age: Option<Duration>,
}

impl DueArguments {
    pub(crate) fn apply(&self, job: NewJob) -> NewJob {
        let job = self.delay.into_iter().fold(job, NewJob::delay);
        let job = self.max_age.into_iter().fold(job, NewJob::max_age);
        self.at.into_iter().fold(job, NewJob::due_time)
    }

    /// How long from now the job is delayed, if it is.
    pub(crate) fn wait(&self) -> Option<Duration> {
        self.delay.or_else(|| self.at?.duration_since(SystemTime::now()).ok())
    }

    /// As [`ItemArguments::flags`].
    pub(crate) fn flags(&self) -> String {
        let at = self.at.and_then(|at| Timestamp::try_from(at).ok());
        flag("delay", self.delay.map(format_length))
            + &flag("at", at)
            + &flag("max-age", self.max_age.map(format_length))
    }
}

/// With `=`, a value can begin with a hyphen.
pub(crate) fn flag(name: &str, value: Option<impl ToString>) -> String {
    value.map(|value| format!("--{name}={} ", quoted(&value.to_string()))).unwrap_or_default()
}

/// A length of time as it can be typed, exactly: `90s`, `5m`, `2h`, `7d`.
pub(crate) fn format_length(time: Duration) -> String {
    let seconds = time.as_secs();
    if time.subsec_nanos() > 0 {
        return format_duration(time).to_string().replace(' ', "");
    }
    let units = [(86_400, 'd'), (3_600, 'h'), (60, 'm')];
    let fits = |(unit, _): &(u64, char)| seconds > 0 && seconds.is_multiple_of(*unit);
    let (unit, letter) = units.into_iter().find(fits).unwrap_or((1, 's'));
    format!("{}{letter}", seconds / unit)
}

/// Reads a key, or the name of a group, a worker or a schedule. An empty one is most likely a shell variable that is not set.
pub(crate) fn short_text(text: &str) -> Result<String, String> {
    if (1..=MAX_NAME).contains(&text.len()) {
        return Ok(text.to_owned());
    }
    Err(format!("expected 1 to {MAX_NAME} bytes"))
}

pub(crate) fn header(text: &str) -> Result<(String, String), String> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    if key.is_empty() {
        return Err("the key is empty".to_owned());
    }
    Ok((key.to_owned(), value.to_owned()))
}

pub(crate) fn time(text: &str) -> Result<SystemTime, String> {
    // `peek` and other programs print a blank before the zone.
    let text = match text.rsplit_once(' ') {
        Some((time, "UTC")) => format!("{time}Z"),
        Some((time, offset)) if offset.starts_with(['+', '-']) => format!("{time}{offset}"),
        _ => text.to_owned(),
    };
    let time = text.parse::<Timestamp>().ok().and_then(|time| time.try_into().ok());
    let expected = "expected a date, a time and an offset, such as 2027-03-01T09:00:00+01:00 or '2027-03-01 08:00:00 UTC'";
    time.ok_or_else(|| expected.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_length_is_shown_as_it_can_be_typed() {
        for text in ["0s", "1s", "90s", "1m", "5m", "1h", "36h", "365d", "1s500ms"] {
            assert_eq!(format_length(duration(text).unwrap()), text);
        }
    }

    #[test]
    fn a_time_needs_its_offset() {
        for same in ["08:00:00Z", "08:00:00 UTC", "08:00 UTC", "03:00:00 -0500"] {
            let expected = time("2027-03-01T09:00:00+01:00").unwrap();
            assert_eq!(time(&format!("2027-03-01 {same}")), Ok(expected), "{same}");
        }
        assert!(time("2027-03-01 09:00 CST").is_err() && time("2027-03-01 UTC").is_err());
        for wrong in ["", "2027-03-01", "2027-03-01T09:00:00", "2027-02-30T09:00:00Z", "tomorrow"] {
            assert!(time(wrong).is_err(), "{wrong}");
        }
    }
}
