//! A setting's value as the notes have it: a boolean, a number, a queue's name, or a rate as `[count, period, burst?]`. Times
//! are seconds.

use std::collections::BTreeSet;

use serde_json::{Value as Json, json};

use super::report::quoted;
use crate::core::jobs::queue::Configured;
use crate::model::operation::options::{Options as _, Value};
use crate::model::operation::work::limits::HOUR;
use crate::model::operation::work::{SettingChanges, SettingSet, Settings, TextChanges};
use crate::model::types::Level;

pub(super) const DEAD_QUEUE: &str = "dead_queue";
const RATES: [&str; 2] = ["rate", "rate_per_group"];

/// All settings of a queue.
#[derive(Clone, PartialEq, Default)]
pub(super) struct Values(pub(super) Settings, Option<Box<str>>);

impl Values {
    /// Those that hold. A missing queue has the defaults.
    pub(super) fn in_force(queue: Option<&Configured>) -> Self {
        let Some(Configured { summary, .. }) = queue else { return Self::default() };
        Self(summary.settings, summary.texts.as_ref().and_then(|it| it.dead_queue.clone()))
    }

    /// Those beneath the overrides.
    pub(super) fn beneath(queue: Option<&Configured>) -> Self {
        let beneath =
            queue.and_then(|it| Some(it.summary.texts.as_ref()?.beneath(&it.summary.settings)));
        beneath.map_or_else(|| Self::in_force(queue), |(settings, name)| Self(settings, name))
    }

    pub(super) fn with(&self, changes: &SettingChanges, texts: &TextChanges) -> Self {
        let dead_queue = texts.dead_queue.clone().or_else(|| self.1.clone());
        let settings = self.0.with(&changes.completed(Level::HIGHEST));
        Self(settings, dead_queue.filter(|it| !it.is_empty()))
    }

    /// Whether jobs could run too fast or too often without these.
    pub(super) fn has_limit(&self) -> bool {
        self.0.has_rate() || self.0.max_leased > 0 || self.0.paused || self.0.max_attempts == 1
    }

    /// One setting, by its name in the API.
    pub(super) fn get(&self, name: &str) -> Json {
        let (all, set) = (self.0.values(), SettingSet::named(name).unwrap_or_default());
        let number = |tag| match all.get(tag) {
            Some(Value::Unsigned(number)) => number,
            _ => 0,
        };
        let numbers = Vec::from_iter(set.rows().map(|row| number(row.tag)));
        match numbers[..] {
            _ if name == DEAD_QUEUE => json!(self.1.as_deref().unwrap_or_default()),
            [0, ..] if RATES.contains(&name) => json!([0, HOUR]),
            [count, period, 0] => json!([count, period]),
            [_, _, _] => json!(numbers),
            [first, ..] if set.rows().all(|row| *row.range.end() == 1) => json!(first == 1),
            [first, ..] => json!(first),
            [] => Json::Null,
        }
    }

    /// The same for people.
    pub(super) fn shown(&self, name: &str) -> String {
        match self.get(name) {
            Json::String(name) => quoted(&name),
            Json::Array(rate) => match &rate[..] {
                [count, period, burst] => format!("{count} in {period} s with a burst of {burst}"),
                [count, period] if *count != 0 => format!("{count} in {period} s"),
                _ => "off".to_owned(),
            },
            other => other.to_string(),
        }
    }
}

/// The names in the API of the settings that change.
pub(super) fn names(changes: &SettingChanges) -> BTreeSet<&'static str> {
    SettingSet::given_in(changes).names()
}

/// The name that notes and people use for a setting.
pub(super) fn short(name: &str) -> &str {
    name.trim_end_matches("_duration")
}

/// The name in the API of a note's setting, if there is such a setting.
pub(super) fn long(noted: &str) -> Option<&'static str> {
    SettingSet::named("*")?.names().into_iter().find(|name| short(name) == noted)
}

/// What sets a noted value again. None if that makes no sense. It is not for the dead-letter queue.
pub(super) fn changes_to(name: &str, value: &Json) -> Option<SettingChanges> {
    let number = |it: &Json| {
        let whole = || it.as_f64().filter(|it| *it >= 0.0).map(|it| it.ceil() as u64);
        it.as_bool().map(u64::from).or_else(|| it.as_u64()).or_else(whole)
    };
    let numbers = match (value.as_array().map(Vec::as_slice), RATES.contains(&name)) {
        (Some([count, period, rest @ ..]), true) => {
            let (count, burst) = (number(count)?, rest.first().map_or(Some(0), number)?);
            vec![count, if count == 0 { HOUR.into() } else { number(period)? }, burst.min(count)]
        }
        // A limit of 20 attempts that counted as set would cap those of tasks for good.
        (None, false) => vec![number(value)?, 0],
        _ => return None,
    };
    let mut changes = SettingChanges::default();
    let mut rows = SettingSet::named(name)?.rows().zip(numbers);
    let fits = rows.all(|(row, number)| changes.put(row.tag, Value::Unsigned(number)));
    (fits && changes.out_of_range().next().is_none()).then_some(changes)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn any_noted_value_is_refused_or_reads_back_and_is_in_range() {
        let mut random = Random::new(1);
        let names = SettingSet::named("*").unwrap().names();
        let names = Vec::from_iter(names.into_iter().filter(|it| *it != DEAD_QUEUE));
        let mut accepted = BTreeSet::new();
        for _ in 0..50_000 {
            let mut part = || match random.index(8) {
                0 => json!(random.index(2) == 0),
                1 => json!(-1),
                2 => json!(1e30),
                3 => json!(2.5),
                4 => json!("7"),
                _ => json!(random.of_any_length(40)),
            };
            let parts = [part(), part(), part(), part()];
            let value = match random.index(8) {
                length @ 0..4 => json!(parts[..length]),
                _ => parts[0].clone(),
            };
            let name = names[random.index(names.len())];
            let Some(changes) = changes_to(name, &value) else { continue };
            let values = Values::default().with(&changes, &TextChanges::default());
            assert_eq!(changes_to(name, &values.get(name)), Some(changes), "{name} {value}");
            assert_eq!((self::names(&changes), long(short(name))), ([name].into(), Some(name)));
            accepted.insert(name);
        }
        assert_eq!(Vec::from_iter(accepted), names);
    }
}
