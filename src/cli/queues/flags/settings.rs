//! The flags of `ftqueue set` that change settings. Each row of the table gives one, and a companion for some kinds.

use bytesize::ByteSize;
use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, value_parser};

use super::queue::queue_name;
use super::rate::{self, Rate};
use super::values::value_of;
use crate::cli::flags::arguments::{duration, positive_duration};
use crate::client::{Policy, QueueUpdate};
use crate::net::proto::{self, SetQueueRequest};
use crate::server::queue_settings::{Kind, SETTINGS, Setting, Value};

/// The settings that were given.
#[derive(Debug)]
pub(crate) struct SettingArguments {
    request: SetQueueRequest,
    /// The names of the rates that were given without their bursts.
    without_burst: Vec<&'static str>,
}

fn with_flags() -> impl Iterator<Item = &'static Setting> {
    SETTINGS.iter().filter(|it| !it.help.is_empty())
}

/// The flag that turns a setting off, or that gives a rate its burst. It is its own id.
fn companion(setting: &Setting) -> Option<String> {
    match setting.kind {
        Kind::Switch | Kind::Queue => Some(format!("no-{}", setting.flag())),
        Kind::Rate => Some(setting.flag().replacen("rate", "burst", 1)),
        _ => None,
    }
}

/// clap keeps names for good, and a process builds its commands once.
fn flags(setting: &'static Setting) -> impl Iterator<Item = Arg> {
    let name: &str = setting.flag().leak();
    let flag = Arg::new(setting.name).long(name).help(setting.help);
    let of_value = |flag: Arg, what| {
        flag.value_name(what).value_parser(move |text: &str| parse(setting, text))
    };
    let flag = match setting.kind {
        Kind::Switch => flag.action(ArgAction::SetTrue),
        Kind::Count => of_value(flag, "N"),
        Kind::Size => of_value(flag, "SIZE"),
        Kind::Time | Kind::Delay => of_value(flag, "TIME"),
        Kind::Rate => of_value(flag, "RATE"),
        Kind::Queue => of_value(flag, "QUEUE"),
    };
    let companion = companion(setting).map(|id| {
        let id: &str = id.leak();
        let flag = Arg::new(id).long(id);
        match setting.kind {
            Kind::Rate => flag.value_name("N").value_parser(value_parser!(u32)).requires(setting.name).help(format!(
                "With --{name}: after enough idle time, this many jobs can start at once. 0 spreads them evenly, as in a new queue. \
                 Without it, the burst stays, up to the rate's count"
            )),
            _ => flag.action(ArgAction::SetTrue).conflicts_with(setting.name).help(format!("Turn --{name} off")),
        }
    });
    std::iter::once(flag).chain(companion)
}

fn parse(setting: &Setting, text: &str) -> Result<Value, String> {
    let value = match setting.kind {
        Kind::Switch => unreachable!("its flag takes no value"),
        Kind::Count => Value::Number(text.parse().map_err(|_| "expected a whole number")?),
        Kind::Size => Value::Number(size(text)?),
        Kind::Time => Value::Time(duration(text)?),
        Kind::Delay => Value::Time(positive_duration(text)?),
        Kind::Rate => Value::Rate(text.parse::<Rate>()?.into()),
        Kind::Queue => Value::Queue(queue_name(text)?),
    };
    let fits = (setting.set)(&mut SetQueueRequest::default(), value.clone());
    if fits { Ok(value) } else { Err("the number is too great".to_owned()) }
}

pub(crate) fn size(text: &str) -> Result<u64, String> {
    let size = text.parse::<ByteSize>().map(|size| size.0);
    size.map_err(|_| "expected a number with a unit, such as 500MB or 2GiB".to_owned())
}

impl Args for SettingArguments {
    fn augment_args(command: Command) -> Command {
        command.args(with_flags().flat_map(flags))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl FromArgMatches for SettingArguments {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let mut all = Self { request: SetQueueRequest::default(), without_burst: Vec::new() };
        for setting in with_flags() {
            let companion = companion(setting).unwrap_or_default();
            let mut value = match setting.kind {
                Kind::Switch if matches.get_flag(&companion) => Some(Value::Switch(false)),
                Kind::Switch => matches.get_flag(setting.name).then_some(Value::Switch(true)),
                Kind::Queue if matches.get_flag(&companion) => Some(Value::Queue(String::new())),
                _ => matches.get_one(setting.name).cloned(),
            };
            if let Some(Value::Rate(rate)) = &mut value {
                match matches.get_one(&companion) {
                    Some(burst) => rate.burst = *burst,
                    None => all.without_burst.extend((rate.count > 0).then_some(setting.name)),
                }
            }
            if let Some(value) = value {
                (setting.set)(&mut all.request, value);
            }
        }
        Ok(all)
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        Self::from_arg_matches(matches).map(|all| *self = all)
    }
}

impl SettingArguments {
    pub(crate) fn given(&self) -> impl Iterator<Item = &'static Setting> {
        SETTINGS.iter().filter(|it| (it.get)(&self.request).is_some())
    }

    /// The dead-letter queue that it turns on.
    pub(crate) fn dead_queue(&self) -> Option<&str> {
        self.request.policy.as_ref()?.dead_queue.as_deref().filter(|name| !name.is_empty())
    }

    /// Whether it sets a rate without saying what becomes of its burst.
    pub(crate) fn omits_burst(&self) -> bool {
        !self.without_burst.is_empty()
    }

    /// In the API, a rate and its burst are one setting. Here they are two flags, and a flag that is not given changes nothing.
    pub(crate) fn keep_bursts(&mut self, present: &SetQueueRequest) {
        for setting in SETTINGS.iter().filter(|it| self.without_burst.contains(&it.name)) {
            if let [Some(Value::Rate(new)), Some(Value::Rate(old))] =
                [&self.request, present].map(|it| value_of(setting, it))
            {
                (setting.set)(
                    &mut self.request,
                    Value::Rate(proto::Rate { burst: old.burst.min(new.count), ..new }),
                );
            }
        }
    }

    /// What these flags do to the groups of a queue with this policy, if that can surprise.
    pub(crate) fn note_on_groups(&self, policy: &Policy) -> Option<&'static str> {
        let (given, is_ordered) = (self.request.policy.as_ref()?, policy.max_leased_per_group == 1);
        if !is_ordered && given.max_leased_per_group.is_some_and(|most| most != 1) {
            return Some("groups now lose their order: only --max-leased-per-group 1 keeps it");
        }
        let is_unaware = given.max_leased_per_group.is_none() && is_ordered;
        (is_unaware && given.rate_per_group.is_some_and(|it| it.count > 0)).then_some(
            "a group runs one job at a time, so slow jobs can miss this rate: raise --max-leased-per-group if their order does not matter",
        )
    }

    /// An update with the flags that were given.
    pub(crate) fn update(&self) -> QueueUpdate {
        let mut request = self.request.clone();
        request.policy.iter_mut().for_each(rate::prefer_hourly);
        QueueUpdate(request)
    }
}
