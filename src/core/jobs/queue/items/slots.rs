//! A queue's rate, from [`Level::RATES`](crate::model::types::Level::RATES) on: each hand-out holds a slot for a time.
//!
//! A rate of 2.5 a second has two slots that are held for a second, and one for the fraction, which is held for two seconds.
//! So any k seconds have at most k times the rate, rounded up, wherever they begin.
//!
//! Ticks alone can only tell that a second has passed when two have come. So the replica that answered measures the time, and
//! sends `Refill`. If it fails to, the ticks free the slot a little later.
//!
//! A delivery that never began gives back the slot for the fraction. A whole one is free within a second anyway.

use std::time::Duration;

use super::item_record::end_of;
use crate::core::jobs::packed::{Buffer, Pack};
use crate::model::operation::work::Settings;
use crate::model::operation::{QueueId, RatedGroup, SlotBatch};

/// The slots that are held. The default is none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Slots {
    /// The whole ones by the tick that frees them, even or odd: only the last two ticks hold any.
    even: HeldSlots,
    odd: HeldSlots,
    fraction: HeldSlots,
}

/// All are 0 if none is held.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct HeldSlots {
    count: u64,
    until: u64,
    /// Only for the fraction, from level 5 on: [`RETURNED`], or one more than the lease that holds it.
    holder: u64,
}

/// The slot can be taken again. It keeps its tick, because a `Refill` for that can still come.
const RETURNED: u64 = 1;
/// Ticks are exact enough for a slot that is held longer, so it gets no `Refill`.
pub(crate) const LONGEST_REFILL: Duration = Duration::from_secs(60);

/// Slots that a call took.
#[derive(Clone, Debug)]
pub(crate) struct Taken {
    /// None for those of the whole queue.
    pub group: Option<RatedGroup>,
    pub batch: SlotBatch,
    pub count: u64,
    /// For how long.
    pub time: Duration,
}

/// So many hand-outs in so many seconds. A count of 0 is no limit.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) struct Rate {
    count: u32,
    period: u32,
}

impl Rate {
    pub(in crate::core::jobs::queue) fn of_queue(settings: &Settings) -> Self {
        Self { count: settings.max_per_period, period: settings.rate_period }
    }

    /// None if groups have no limit.
    pub(in crate::core::jobs::queue) fn of_group(settings: &Settings) -> Option<Self> {
        (settings.max_per_group > 0)
            .then_some(Self { count: settings.max_per_group, period: settings.group_period })
    }

    /// How many slots it has of both kinds.
    pub(in crate::core::jobs::queue) fn slots(self) -> u32 {
        self.count.div_ceil(self.period)
    }

    fn whole_slots(self) -> u64 {
        (self.count / self.period).into()
    }

    /// How many milliseconds the slot for the fraction is held, if it has one.
    fn time_of_fraction(self) -> Option<u64> {
        let rest = u64::from(self.count % self.period);
        (rest > 0).then(|| (u64::from(self.period) * 1_000).div_ceil(rest))
    }
}

impl Slots {
    /// How many items can be handed out now.
    pub(in crate::core::jobs::queue) fn allowance(&self, rate: Rate) -> u64 {
        if rate.count == 0 {
            return u64::MAX;
        }
        let is_free = self.fraction.count == 0 || self.fraction.holder == RETURNED;
        let has_fraction = is_free && rate.time_of_fraction().is_some();
        self.free_whole(rate) + u64::from(has_fraction)
    }

    fn free_whole(&self, rate: Rate) -> u64 {
        rate.whole_slots().saturating_sub(self.even.count + self.odd.count)
    }

    /// An item is handed out, as the allowance permits. With a `lease`, it can give its slot back.
    pub(in crate::core::jobs::queue) fn take(
        &mut self,
        rate: Rate,
        clock: u64,
        lease: Option<u64>,
    ) {
        if self.free_whole(rate) > 0 {
            let until = end_of(clock, 1);
            let held = self.held(false, until);
            // Those of an earlier tick are overdue.
            let count = if held.until == until { held.count + 1 } else { 1 };
            *held = HeldSlots { count, until, holder: 0 };
        } else if let Some(time) = rate.time_of_fraction() {
            let mut until = end_of(clock, 0) + time.div_ceil(1_000);
            // The `Refill` of the delivery before must not free this one's slot.
            if self.fraction.holder == RETURNED && Duration::from_millis(time) <= LONGEST_REFILL {
                until = until.max(self.fraction.until + 1);
            }
            self.fraction = HeldSlots { count: 1, until, holder: lease.map_or(0, |it| it + 1) };
        }
    }

    /// The delivery with this lease never began.
    pub(super) fn give_back(&mut self, lease: u64) {
        if self.fraction.holder == lease + 1 {
            self.fraction.holder = RETURNED;
        }
    }

    /// Those that were taken since `before`.
    pub(in crate::core::jobs::queue) fn taken_since(
        self,
        before: Self,
        rate: Rate,
        queue: QueueId,
    ) -> impl Iterator<Item = Taken> {
        self.all().into_iter().zip([false, false, true]).filter_map(move |(held, is_fraction)| {
            let batch = SlotBatch { queue, is_fraction, until: held.until };
            let count = held.count.checked_sub(before.count_of(batch)).filter(|it| *it > 0)?;
            let time = rate.time_of_fraction().filter(|_| is_fraction).unwrap_or(1_000);
            Some(Taken { group: None, batch, count, time: Duration::from_millis(time) })
        })
    }

    /// The rate changes. The last second still counts, but a slow rate does not hold back its successor.
    pub(in crate::core::jobs::queue) fn change_rate(&mut self, new: Rate) {
        self.fraction = HeldSlots::default();
        if new.count == 0 {
            *self = Self::default();
        }
    }

    /// The next tick that frees any.
    pub(in crate::core::jobs::queue) fn next_end(&self) -> Option<u64> {
        self.all().into_iter().filter(|held| held.count > 0).map(|held| held.until).min()
    }

    /// Frees those whose tick has come.
    pub(in crate::core::jobs::queue) fn end(&mut self, tick: u64) {
        for held in [&mut self.even, &mut self.odd, &mut self.fraction] {
            if held.until <= tick {
                *held = HeldSlots::default();
            }
        }
    }

    pub(in crate::core::jobs::queue) fn refill(&mut self, batch: SlotBatch, count: u64) {
        let held = self.held(batch.is_fraction, batch.until);
        if held.until == batch.until {
            *held = match held.count.saturating_sub(count) {
                0 => HeldSlots::default(),
                count => HeldSlots { count, ..*held },
            };
        }
    }

    pub(in crate::core::jobs::queue) fn count_of(mut self, batch: SlotBatch) -> u64 {
        let held = self.held(batch.is_fraction, batch.until);
        if held.until == batch.until { held.count } else { 0 }
    }

    fn held(&mut self, is_fraction: bool, until: u64) -> &mut HeldSlots {
        match until % 2 {
            _ if is_fraction => &mut self.fraction,
            0 => &mut self.even,
            _ => &mut self.odd,
        }
    }

    fn all(&self) -> [HeldSlots; 3] {
        [self.even, self.odd, self.fraction]
    }

    /// For snapshots and digests. None if no slot is held.
    pub(in crate::core::jobs::queue) fn numbers(&self) -> Option<[[u64; 2]; 3]> {
        (*self != Self::default())
            .then(|| self.all().map(|held| [held.count + held.holder, held.until]))
    }

    /// The inverse of [`Self::numbers`].
    pub(in crate::core::jobs::queue) fn restored(numbers: [[u64; 2]; 3]) -> Self {
        let [even, odd, fraction] =
            numbers.map(|[count, until]| HeldSlots { count, until, holder: 0 });
        let (count, holder) = (fraction.count.min(1), fraction.count.saturating_sub(1));
        Self { even, odd, fraction: HeldSlots { count, holder, ..fraction } }
    }
}

impl Pack for Slots {
    fn pack(&self, buffer: &mut Buffer) {
        self.all().into_iter().for_each(|held| (held.count + held.holder, held.until).pack(buffer));
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        Self::restored([(); 3].map(|()| <(u64, u64)>::unpack(bytes).into()))
    }
}
