//! How many jobs of a queue could be running at once, if workers were no limit. Autoscalers follow this figure.

use std::time::Duration;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::rate_limit::Rate;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// How many attempts run at once if `count` of them begin in `period` seconds. At least one, or no worker would start.
fn sustained(count: u64, period: u32, attempt: Duration) -> u64 {
    let busy = u128::from(count).saturating_mul(attempt.as_millis());
    u64::try_from(busy.div_ceil(u128::from(period) * 1_000)).unwrap_or(u64::MAX).max(1)
}

impl StoredQueue {
    fn demand(&self, attempt: Duration) -> u64 {
        let (settings, [ready, leased, ..]) = (self.settings(), self.counts());
        if settings.paused {
            return leased;
        }
        let mut most = leased + ready.min(self.free_leases());
        if settings.max_per_period > 0 {
            let count = settings.max_per_period.into();
            let bursting = self.work().filter(|_| Rate::of_queue(settings).has_burst());
            let at_once = bursting.map_or(0, |work| leased + work.allowed_by_rate());
            most = most.min(sustained(count, settings.rate_period, attempt).max(at_once));
        }
        most.min(self.allowed_by_groups(leased, attempt)).max(leased)
    }

    /// How many jobs could run if only their groups held them back.
    fn allowed_by_groups(&self, leased: u64, attempt: Duration) -> u64 {
        let Some(groups) = self.groups() else { return u64::MAX };
        let (settings, ungrouped) = (self.settings(), self.ready().len());
        let (limit, rate) = (settings.max_leased_per_group, u64::from(settings.max_per_group));
        if rate == 0 {
            return leased + ungrouped + groups.available(limit, u32::MAX, MAX_TOUCHED as u64);
        }
        let most_leases = if limit == 0 { u32::MAX } else { limit };
        let of_groups = |count: u64| {
            sustained(count.saturating_mul(rate), settings.group_period, attempt)
                .min(count.saturating_mul(most_leases.into()))
        };
        // A group that waits for its rate is using all of it, however few of its jobs run at this moment.
        let [throttled, _] = groups.throttled();
        let each = u32::try_from(of_groups(1)).unwrap_or(u32::MAX);
        let burst = Rate::of_group(settings).filter(|it| it.has_burst());
        let at_once = burst.map_or(0, |it| groups.available(limit, it.slots(), MAX_TOUCHED as u64));
        let more = ungrouped + at_once.max(groups.ready_below(each, limit, MAX_TOUCHED) as u64);
        leased.max(of_groups(throttled)).saturating_add(more)
    }
}

impl Queues {
    /// The jobs of a queue that run, and the ready ones that its limits let run beside them. Those of groups are counted up to 1,000.
    ///
    /// A rate allows as many as begin while one `attempt` lasts. What it allows at this moment changes all the time, so
    /// that counts only if it has a burst.
    pub(crate) fn demand(&self, name: &Name, attempt: Duration) -> u64 {
        self.named(name).map_or(0, |queue| queue.demand(attempt))
    }

    /// How many jobs of a queue run.
    pub(crate) fn leased_in(&self, name: &Name) -> u64 {
        let [_, leased, ..] = self.named(name).map(StoredQueue::counts).unwrap_or_default();
        leased
    }
}
