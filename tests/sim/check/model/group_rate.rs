//! `rate_per_group` in the model: each group has what a queue with that rate would have.

use std::collections::BTreeMap;
use std::sync::Arc;

use ftqueue::testing::work::Settings;
use ftqueue::testing::{RatedGroup, SlotBatch};

use super::rate::{Rate, burst_of};

#[derive(Clone, Default)]
pub(super) struct GroupRates {
    /// Those of that queue.
    settings: Settings,
    era: u64,
    rates: BTreeMap<Arc<str>, Rate>,
}

impl GroupRates {
    pub(super) fn set(&mut self, new: &Settings, clock: u64) {
        let mut settings = Settings::default();
        if new.max_per_group > 0 {
            settings = Settings {
                max_per_period: new.max_per_group,
                rate_period: new.group_period,
                burst: new.group_burst,
                ..settings
            };
            settings.burst = burst_of(&settings);
        }
        if settings != self.settings {
            self.rates.values_mut().for_each(|rate| rate.set(&self.settings, &settings, clock));
            (self.settings, self.era) = (settings, self.era + 1);
        }
    }

    /// A job of this group is delivered without a slot.
    pub(super) fn pass(&mut self, group: Option<&Arc<str>>) {
        group.and_then(|name| self.rates.get_mut(name)).into_iter().for_each(Rate::pass);
    }

    pub(super) fn allows(&self, group: Option<&Arc<str>>) -> bool {
        group.and_then(|name| self.rates.get(name)).is_none_or(|rate| rate.allows(&self.settings))
    }

    pub(super) fn serve(&mut self, group: Option<Arc<str>>, clock: u64, lease: u64) {
        if let Some(name) = group {
            self.rates.entry(name).or_default().serve(&self.settings, clock, lease);
        }
    }

    pub(super) fn give_back(&mut self, group: Option<&Arc<str>>, lease: u64) -> bool {
        let rate = group.and_then(|name| self.rates.get_mut(name));
        rate.is_some_and(|rate| rate.give_back(&self.settings, lease))
    }

    pub(super) fn tick(&mut self, clock: u64) {
        self.rates.values_mut().for_each(|rate| rate.tick(clock));
    }

    pub(super) fn refill(&mut self, group: &RatedGroup, batch: SlotBatch, count: u64) {
        if let Some(rate) = self.rates.get_mut(&group.name).filter(|_| group.era == self.era) {
            rate.refill(batch, count);
        }
    }
}
