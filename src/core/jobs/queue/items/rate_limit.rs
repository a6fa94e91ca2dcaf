//! A rate limit, and how many slots it has. `slots.rs` and `burst.rs` count those that are held.

use std::time::Duration;

use crate::model::operation::work::Settings;

/// Ticks are exact enough for a slot that is held longer, so it gets no `Refill`.
pub(crate) const LONGEST_REFILL: Duration = Duration::from_secs(60);

/// So many hand-outs in so many seconds. A count of 0 is no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) struct Rate {
    pub(super) count: u32,
    period: u32,
    /// 0, or more than the share of a second and at most the count.
    pub(super) burst: u32,
}

impl Rate {
    fn new(count: u32, period: u32, burst: u32) -> Self {
        // The share of a second can go at once anyway.
        let burst = Some(burst.min(count)).filter(|it| *it > count.div_ceil(period));
        Self { count, period, burst: burst.unwrap_or(0) }
    }

    pub(in crate::core::jobs::queue) fn of_queue(settings: &Settings) -> Self {
        Self::new(settings.max_per_period, settings.rate_period, settings.burst)
    }

    /// None if groups have no limit.
    pub(in crate::core::jobs::queue) fn of_group(settings: &Settings) -> Option<Self> {
        (settings.max_per_group > 0)
            .then(|| Self::new(settings.max_per_group, settings.group_period, settings.group_burst))
    }

    /// How many slots it has of both kinds.
    pub(in crate::core::jobs::queue) fn slots(self) -> u32 {
        self.count.div_ceil(self.period).max(self.burst)
    }

    pub(in crate::core::jobs::queue) fn has_burst(self) -> bool {
        self.burst > 0
    }

    /// How many slots of a kind its burst has, and for how many milliseconds each is held.
    pub(super) fn slots_of_burst(self, is_short: bool) -> (u32, u64) {
        let Some(rounds) = self.count.checked_div(self.burst) else { return (0, 0) };
        let short = self.count % self.burst;
        let time =
            (u64::from(self.period) * 1_000).div_ceil(u64::from(rounds) + u64::from(is_short));
        (if is_short { short } else { self.burst - short }, time)
    }

    /// For how long a slot is held: a whole or long one, or else the fraction's or a short one.
    pub(in crate::core::jobs::queue) fn time_of_slot(self, is_fraction: bool) -> Duration {
        Duration::from_millis(match self.has_burst() {
            true => self.slots_of_burst(is_fraction).1,
            false => self.time_of_fraction().filter(|_| is_fraction).unwrap_or(1_000),
        })
    }

    pub(super) fn whole_slots(self) -> u64 {
        (self.count / self.period).into()
    }

    /// How many milliseconds the slot for the fraction is held, if it has one.
    pub(super) fn time_of_fraction(self) -> Option<u64> {
        let rest = u64::from(self.count % self.period);
        (rest > 0).then(|| (u64::from(self.period) * 1_000).div_ceil(rest))
    }
}
