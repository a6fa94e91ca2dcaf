//! Overrides: settings that hold whatever is set beneath them, until they are cleared.
//!
//! A queue's [`Settings`] are always those that hold. So only this file reads the values beneath.
//!
//! ```text
//! overrides  the values beneath, as in `SetQueue` | the dead queue beneath, empty for none
//! ```

use std::collections::BTreeSet;

use super::encoding::{read_text, text};
use super::limits::MAX_NAME;
use super::{SettingChanges, Settings, TextChanges, Texts};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::options::{Options as _, Row};

const DEAD_QUEUE: &str = "dead_queue";

/// Some settings, as one bit for the tag of each row. The rows of one field of the API come and go together.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct SettingSet(u64);

/// What returns when a queue's overrides are cleared.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Overrides {
    /// It has a value exactly for the rows that are overridden: at least one.
    pub beneath: SettingChanges,
    /// None also if that is not overridden.
    pub dead_queue: Option<Box<str>>,
}

/// The name of a row's setting in the API.
fn name_of(row: &Row) -> &'static str {
    match row.field.trim_start_matches("policy.").split('.').next() {
        Some("max_per_hour") => "rate",
        name => name.unwrap_or_default(),
    }
}

impl SettingSet {
    /// The setting with this name in the API, or all for `*`. None if there is no such setting.
    pub fn named(name: &str) -> Option<Self> {
        let name = if name == "max_per_hour" { "rate" } else { name };
        Some(Self::of_names(|its| name == "*" || its == name)).filter(|it| !it.is_empty())
    }

    /// Their names in the API.
    pub fn names(self) -> BTreeSet<&'static str> {
        self.rows().map(name_of).collect()
    }

    /// Whether it has none.
    pub fn is_empty(self) -> bool {
        self.0 == 0
    }

    /// Those of both.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    fn of_names(is_meant: impl Fn(&str) -> bool) -> Self {
        let rows = SettingChanges::ROWS.iter().filter(|row| is_meant(name_of(row)));
        Self(rows.fold(0, |bits, row| bits | 1 << row.tag))
    }

    /// Those of which the changes have any part.
    pub(crate) fn given_in(changes: &SettingChanges) -> Self {
        Self::of_names(|name| changes.given().any(|(row, _)| name_of(row) == name))
    }

    fn has(self, name: &str) -> bool {
        self.rows().any(|row| name_of(row) == name)
    }

    /// Their rows, by tag.
    pub(crate) fn rows(self) -> impl Iterator<Item = &'static Row> {
        SettingChanges::ROWS.iter().filter(move |row| self.0 >> row.tag & 1 == 1)
    }

    /// The values that these settings have there.
    fn pick(self, settings: &Settings) -> SettingChanges {
        self.part_of(&settings.values())
    }

    /// The changes to these settings.
    pub(crate) fn part_of(self, all: &SettingChanges) -> SettingChanges {
        let mut picked = SettingChanges::default();
        for (tag, value) in self.rows().filter_map(|row| Some((row.tag, all.get(row.tag)?))) {
            picked.put(tag, value);
        }
        picked
    }

    pub(super) fn encode(self, writer: &mut Writer<'_>) {
        writer.varint(self.0);
    }

    /// Reads a set that is not empty.
    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let set = Self(reader.varint()?);
        let is_whole = !set.is_empty() && set == Self::of_names(|name| set.has(name));
        is_whole.then_some(set).ok_or(Malformed("a set of settings is empty, or has parts of one"))
    }
}

impl Overrides {
    /// Which settings are overridden.
    pub fn settings(&self) -> SettingSet {
        SettingSet::given_in(&self.beneath)
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.bool(self.beneath.needs_tags());
        self.beneath.encode(writer);
        text(self.dead_queue.as_deref().unwrap_or_default(), writer);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let beneath = SettingChanges::decode(reader.bool()?, reader)?;
        let dead_queue = Some(read_text(reader, MAX_NAME)?).filter(|name| !name.is_empty());
        let set = SettingSet::given_in(&beneath);
        let is_whole = !set.is_empty()
            && set.pick(&Settings::DEFAULT.with(&beneath)) == beneath
            && (dead_queue.is_none() || set.has(DEAD_QUEUE));
        is_whole
            .then_some(Self { beneath, dead_queue })
            .ok_or(Malformed("an override lacks a part"))
    }
}

impl Texts {
    /// The settings and the dead queue that a queue with these texts and settings would have without its overrides.
    pub fn beneath(&self, settings: &Settings) -> (Settings, Option<Box<str>>) {
        let Some(overrides) = &self.overrides else { return (*settings, self.dead_queue.clone()) };
        let is_overridden = overrides.settings().has(DEAD_QUEUE);
        let dead_queue = if is_overridden { &overrides.dead_queue } else { &self.dead_queue };
        (settings.with(&overrides.beneath), dead_queue.clone())
    }

    /// What such a queue has after a `SetQueue`. None if its texts would exceed their limits.
    pub(crate) fn after_set(
        &self,
        settings: &Settings,
        changes: &SettingChanges,
        texts: &TextChanges,
    ) -> Option<(Settings, Self)> {
        let mut after = self.with(texts)?;
        let before = self.overrides.as_ref().map(|it| it.settings()).unwrap_or_default();
        let mut set = SettingSet(before.0 & !texts.clear.0);
        // Each of these is settings and a dead queue.
        let cover =
            |set: SettingSet, above: &(Settings, Option<Box<str>>), below: &(Settings, _)| {
                let dead_queue = if set.has(DEAD_QUEUE) { &above.1 } else { &below.1 };
                (below.0.with(&set.pick(&above.0)), dead_queue.clone())
            };
        let mut beneath = self.beneath(settings);
        let mut above = cover(set, &(*settings, self.dead_queue.clone()), &beneath);
        let changed = if texts.as_override { &mut above } else { &mut beneath };
        changed.0 = changed.0.with(changes);
        if texts.dead_queue.is_some() {
            changed.1 = after.dead_queue.take();
        }
        if texts.as_override {
            let named = texts.dead_queue.as_ref().and_then(|_| SettingSet::named(DEAD_QUEUE));
            set = set.and(SettingSet::given_in(changes)).and(named.unwrap_or_default());
        }
        let settings;
        (settings, after.dead_queue) = cover(set, &above, &beneath);
        let dead_queue = beneath.1.filter(|_| set.has(DEAD_QUEUE));
        let overrides = Overrides { beneath: set.pick(&beneath.0), dead_queue };
        after.overrides = (!set.is_empty()).then(|| Box::new(overrides));
        Some((settings, after))
    }
}
