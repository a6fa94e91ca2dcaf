//! The flags by which `peek`, `retry`, `cancel`, `move`, `purge` and `events` choose jobs.

use std::time::SystemTime;

use clap::Args;
use clap::builder::{NonEmptyStringValueParser, PossibleValuesParser};

use super::options::{header, short_text, time};
use super::queue::queue_name;
use crate::cli::flags::arguments::duration;
use crate::cli::queues::common::json::{CAUSES, since_1970};
use crate::client::{Filter, ItemState};
use crate::net::proto::ListEventsRequest;

/// The id of all these flags together, for clap's rules.
pub(crate) const FILTER: &str = "filter";

/// A filter. An empty value is most likely a shell variable that is not set, so it is refused and does not mean "all".
#[derive(Args, Debug)]
#[group(id = FILTER, multiple = true)]
#[command(next_help_heading = "Filter")]
pub(crate) struct FilterArguments {
    /// Only jobs in this state
    #[arg(long, value_name = "STATE", value_parser = PossibleValuesParser::new(ItemState::ALL.map(ItemState::name)))]
    state: Option<String>,

    /// Only jobs of this task: their header `task`, or Celery's name for them
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    task: Option<String>,

    /// Only jobs of this group
    #[arg(long, value_name = "NAME", value_parser = short_text)]
    group: Option<String>,

    /// Only jobs with this deduplication key
    #[arg(long, value_name = "KEY", value_parser = short_text)]
    key: Option<String>,

    /// Only jobs whose error contains this text, in the same case
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, value_parser = NonEmptyStringValueParser::new())]
    error: Option<String>,

    /// Only jobs whose body contains this text, in the same case
    #[arg(long, value_name = "TEXT", allow_hyphen_values = true, value_parser = NonEmptyStringValueParser::new())]
    body: Option<String>,

    /// Only dead jobs and dead letters that died of this
    #[arg(long, value_name = "CAUSE", value_parser = PossibleValuesParser::new(CAUSES.map(|(name, _)| name)))]
    cause: Option<String>,

    /// Only dead letters that died in this queue
    #[arg(long, value_name = "QUEUE", value_parser = queue_name)]
    source: Option<String>,

    /// Only jobs with this header; can be repeated
    #[arg(long = "header", value_name = "NAME=VALUE", value_parser = header)]
    headers: Vec<(String, String)>,

    /// Only jobs that were sent since then: a time ago, such as 90m, or a date, such as '2027-03-01 08:00 UTC'
    #[arg(long, value_name = "TIME", value_parser = past)]
    since: Option<SystemTime>,

    /// Only jobs that were sent before then
    #[arg(long, value_name = "TIME", value_parser = past)]
    before: Option<SystemTime>,
}

/// A filter that needs no search, and so not the permission `read`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Simple<'a> {
    All,
    State(ItemState),
    Key(&'a str),
}

impl FilterArguments {
    pub(crate) fn task(&self) -> Option<&str> {
        self.task.as_deref()
    }

    pub(crate) fn key(&self) -> Option<&str> {
        self.key.as_deref()
    }

    /// The key, if nothing but it and a task is given. That names jobs, as ids do.
    pub(crate) fn naming_key(&self) -> Option<&str> {
        self.key().filter(|key| self.simple_besides_task() == Some(Simple::Key(key)))
    }

    pub(crate) fn state(&self) -> Option<ItemState> {
        ItemState::ALL.into_iter().find(|state| Some(state.name()) == self.state.as_deref())
    }

    pub(crate) fn simple(&self) -> Option<Simple<'_>> {
        self.simple_besides_task().filter(|_| self.task.is_none())
    }

    fn simple_besides_task(&self) -> Option<Simple<'_>> {
        let Self {
            state: _,
            task: _,
            body: None,
            group: None,
            key,
            error: None,
            headers,
            since: None,
            before: None,
            cause: None,
            source: None,
        } = self
        else {
            return None;
        };
        match (self.state(), key) {
            _ if !headers.is_empty() => None,
            (None, None) => Some(Simple::All),
            (Some(state), None) => Some(Simple::State(state)),
            (None, Some(key)) => Some(Simple::Key(key)),
            (Some(_), Some(_)) => None,
        }
    }

    /// Whether it means a whole queue, or all its jobs in one state.
    pub(crate) fn is_at_most_state(&self) -> bool {
        matches!(self.simple(), Some(Simple::All | Simple::State(_)))
    }

    pub(crate) fn has_cause(&self) -> bool {
        self.cause.is_some()
    }

    /// Whether it asks why or where jobs died.
    fn is_about_death(&self) -> bool {
        self.cause.is_some() || self.source.is_some()
    }

    /// Whether it also means the dead letters of its queue.
    pub(crate) fn includes_letters(&self) -> bool {
        self.state().map_or_else(|| self.simple() != Some(Simple::All), |it| it == ItemState::Dead)
    }

    /// Why events cannot be chosen by it, if they cannot.
    pub(crate) fn unfit_for_events(&self) -> Option<&'static str> {
        if self.body.is_some() {
            return Some("events have no --body: `ftqueue peek --body` finds stored jobs");
        }
        self.is_about_death().then_some("events have no --cause or --source: use --kind")
    }

    /// Why no job can match, if the flags contradict each other.
    pub(crate) fn contradiction(&self) -> Option<&'static str> {
        let clashes = |(name, value): &(String, String)| {
            self.headers.iter().any(|(other, its)| other == name && its != value)
        };
        match self.since.zip(self.before) {
            Some((since, before)) if since >= before => {
                Some("--since must be earlier than --before, as in --since 2h --before 1h")
            }
            _ => self
                .headers
                .iter()
                .any(clashes)
                .then_some("--header names one header with two values"),
        }
    }

    /// For jobs. Without `--state`, they must be in one of `states`, if that names any.
    pub(crate) fn for_items(&self, states: &[ItemState]) -> Filter {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        let filter = Filter::default()
            .task(text(&self.task))
            .body(text(&self.body))
            .group(text(&self.group))
            .key(text(&self.key))
            .error(text(&self.error));
        let cause = CAUSES.into_iter().filter(|(name, _)| Some(*name) == self.cause.as_deref());
        let filter = cause.map(|(_, cause)| cause).fold(filter, Filter::cause);
        let filter = self.source.iter().fold(filter, Filter::source);
        let states = self.state().map_or_else(|| states.to_vec(), |state| vec![state]);
        let filter = states.into_iter().fold(filter, Filter::state);
        let filter =
            self.headers.iter().fold(filter, |filter, (name, value)| filter.header(name, value));
        self.before
            .into_iter()
            .fold(self.since.into_iter().fold(filter, Filter::since), Filter::before)
    }

    /// For events, whose own times count.
    pub(crate) fn for_events(&self) -> ListEventsRequest {
        let text = |text: &Option<String>| text.clone().unwrap_or_default();
        ListEventsRequest {
            state: text(&self.state),
            task: text(&self.task),
            group: text(&self.group),
            key: text(&self.key),
            error: text(&self.error),
            headers: self.headers.iter().cloned().collect(),
            since_time_ms: self.since.map_or(0, since_1970),
            before_time_ms: self.before.map_or(0, |time| since_1970(time).max(1)),
            ..ListEventsRequest::default()
        }
    }
}

/// Reads a time in the past.
pub(crate) fn past(text: &str) -> Result<SystemTime, String> {
    let ago =
        duration(text.strip_suffix(" ago").unwrap_or(text)).map(|ago| SystemTime::now() - ago);
    ago.or_else(|_| time(text)).map_err(|_| {
        "expected how long ago, such as 90m or 2d, or a date with its zone, such as '2027-03-01 08:00 UTC'"
            .to_owned()
    })
}
