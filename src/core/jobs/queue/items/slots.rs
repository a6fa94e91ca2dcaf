//! A queue's rate: each hand-out holds a slot for a time.
//!
//! A rate of 2.5 a second has two slots that are held for a second, and one for the fraction, which is held for two seconds.
//! So any k seconds have at most k times the rate, rounded up, wherever they begin.
//!
//! Ticks alone can only tell that a second has passed when two have come. So the replica that answered measures the time, and
//! sends `Refill`. If it fails to, the ticks free the slot a little later.
//!
//! A delivery that never began gives back the slot for the fraction. A whole one is free within a second anyway, so only a job that
//! comes again and again must give that back: see [`Slots::give_back_whole`].
//!
//! A rate with a burst has the slots of `burst.rs` instead.

use std::time::Duration;

use super::Now;
use super::burst::{Burst, MOST_BATCHES};
use super::item_record::end_of;
use super::rate_limit::{LONGEST_REFILL, Rate};
use crate::core::jobs::packed::{Buffer, Pack};
use crate::core::jobs::queue::frozen;
use crate::core::jobs::queue::size::Size;
use crate::model::codec::Malformed;
use crate::model::operation::work::Settings;
use crate::model::operation::{QueueId, RatedGroup, SlotBatch};

/// The slots that are held. The default is none.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Slots {
    /// The whole ones by the tick that frees them, even or odd: only the last two ticks hold any.
    even: HeldSlots,
    odd: HeldSlots,
    fraction: HeldSlots,
    /// A queue or a group keeps these while its rate has no burst, so that turning one off and on gives no second one.
    pub(super) burst: Burst,
}

/// All are 0 if none is held.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
struct HeldSlots {
    count: u64,
    until: u64,
    /// From level 5 on. For the fraction: [`RETURNED`], or one more than the lease that holds it. For whole ones: how many of them
    /// were given back. Those stay in `count`, because their refills still come, and must free no other slot.
    holder: u64,
}

/// The slot can be taken again. It keeps its tick, because a `Refill` for that can still come.
const RETURNED: u64 = 1;
/// How many whole slots of one tick can be given back. A snapshot has that number above the 32 bits of their count.
const MOST_RETURNED: u64 = 1 << 20;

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

impl Rate {
    /// What a queue with these settings counts for more, because its rate has a burst.
    pub(in crate::core::jobs::queue) fn size_of_burst(settings: &Settings) -> Size {
        let has_burst = settings.burst > 0 && Self::of_queue(settings).has_burst();
        if has_burst { Size::BURST } else { Size::default() }
    }

    /// The same for each of its groups.
    pub(in crate::core::jobs::queue) fn size_of_group_burst(settings: &Settings) -> Size {
        let burst = Self::of_group(settings).map_or(0, |rate| rate.burst as usize);
        Size::of_group_burst(burst.min(MOST_BATCHES))
    }
}

/// The tick that frees a slot that is held for `time` milliseconds.
fn end_of_fraction(clock: u64, time: u64) -> u64 {
    end_of(clock, 0) + time.div_ceil(1_000)
}

impl Slots {
    /// How many items can be handed out now.
    pub(in crate::core::jobs::queue) fn allowance(&self, rate: Rate) -> u64 {
        if rate.count == 0 {
            return u64::MAX;
        }
        if rate.has_burst() {
            return self.burst.allowance(rate);
        }
        let is_free = self.fraction.count == 0 || self.fraction.holder == RETURNED;
        let has_fraction = is_free && rate.time_of_fraction().is_some();
        self.free_whole(rate) + u64::from(has_fraction)
    }

    fn free_whole(&self, rate: Rate) -> u64 {
        let held = |it: HeldSlots| it.count.saturating_sub(it.holder);
        rate.whole_slots().saturating_sub(held(self.even) + held(self.odd))
    }

    /// An item is handed out, as the allowance permits. With a `lease`, it can give its slot back.
    pub(in crate::core::jobs::queue) fn take(
        &mut self,
        rate: Rate,
        clock: u64,
        lease: Option<u64>,
    ) {
        if rate.has_burst() {
            self.burst.take(rate, clock, lease);
        } else if self.free_whole(rate) > 0 {
            let until = end_of(clock, 1);
            let held = self.held(false, until);
            // Those of an earlier tick are overdue.
            let before = if held.until == until { *held } else { HeldSlots::default() };
            *held = HeldSlots { count: before.count + 1, until, ..before };
        } else if let Some(time) = rate.time_of_fraction() {
            let mut until = end_of_fraction(clock, time);
            // The `Refill` of the delivery before must not free this one's slot.
            if self.fraction.holder == RETURNED && Duration::from_millis(time) <= LONGEST_REFILL {
                until = until.max(self.fraction.until + 1);
            }
            self.fraction = HeldSlots { count: 1, until, holder: lease.map_or(0, |it| it + 1) };
        }
    }

    /// The delivery with this lease never began.
    pub(super) fn give_back(&mut self, rate: Rate, lease: u64) {
        self.burst.give_back(rate, lease);
        if self.fraction.holder == lease + 1 {
            self.fraction.holder = RETURNED;
        }
    }

    /// A delivery of this tick never began, and its job returns after a delay. A backlog of jobs that no worker can run would
    /// otherwise take the whole rate. After a tick, the delivery's own refill may have come.
    pub(super) fn give_back_whole(&mut self, clock: u64, lease: u64) {
        let (until, had_fraction) = (end_of(clock, 1), self.fraction.holder == lease + 1);
        let held = self.held(false, until);
        if !had_fraction && held.until == until && held.holder < held.count.min(MOST_RETURNED) {
            held.holder += 1;
        }
    }

    /// Those that were taken since `before`.
    pub(in crate::core::jobs::queue) fn taken_since(
        &self,
        before: &Self,
        rate: Rate,
        queue: QueueId,
    ) -> impl Iterator<Item = Taken> {
        self.batches_of(rate.has_burst()).filter_map(move |(is_fraction, until, count)| {
            let batch = SlotBatch { queue, is_fraction, until };
            let held =
                before.batches_of(rate.has_burst()).find(|it| (it.0, it.1) == (is_fraction, until));
            let count = count.checked_sub(held.map_or(0, |it| it.2)).filter(|it| *it > 0)?;
            Some(Taken { group: None, batch, count, time: rate.time_of_slot(is_fraction) })
        })
    }

    /// The rate changes. The last second still counts, but a slow rate does not hold back its successor.
    pub(in crate::core::jobs::queue) fn change_rate(&mut self, new: Rate, clock: u64) {
        self.fraction = HeldSlots::default();
        if new.count == 0 {
            *self = Self::default();
        } else if new.has_burst() {
            (self.even, self.odd) = Default::default();
            self.burst.carry_over(new, clock);
        }
    }

    /// The same for a whole queue. Its `Refill` names no era, so the next slot for the fraction must not get the last one's tick.
    pub(super) fn change_rate_of_queue(&mut self, new: Rate, now: Now) {
        let last = self.fraction;
        self.change_rate(new, now.clock);
        let time = new.time_of_fraction().filter(|_| !new.has_burst());
        if !frozen::reuses_ticks_of_slots(now.level)
            && time.is_some_and(|it| end_of_fraction(now.clock, it) == last.until)
        {
            self.fraction = HeldSlots { holder: RETURNED, ..last };
        }
    }

    /// The next tick that frees any.
    pub(in crate::core::jobs::queue) fn next_end(&self) -> Option<u64> {
        self.batches().map(|(_, until, _)| until).min()
    }

    /// Frees those whose tick has come.
    pub(in crate::core::jobs::queue) fn end(&mut self, tick: u64) {
        self.burst.end(tick);
        for held in [&mut self.even, &mut self.odd, &mut self.fraction] {
            if held.until <= tick {
                *held = HeldSlots::default();
            }
        }
    }

    pub(in crate::core::jobs::queue) fn refill(&mut self, batch: SlotBatch, count: u64) {
        let held = self.held(batch.is_fraction, batch.until);
        if held.until == batch.until {
            let holder = held.holder.saturating_sub(if batch.is_fraction { 0 } else { count });
            *held = match held.count.saturating_sub(count) {
                0 => HeldSlots::default(),
                count => HeldSlots { count, holder, ..*held },
            };
        } else {
            self.burst.refill(batch.is_fraction, batch.until, count);
        }
    }

    /// Whether this rate holds any of these slots. Those of a burst that is only kept do not count.
    pub(in crate::core::jobs::queue) fn holds(&self, rate: Rate, batch: SlotBatch) -> bool {
        self.batches_of(rate.has_burst()).any(|it| (it.0, it.1) == (batch.is_fraction, batch.until))
    }

    fn batches(&self) -> impl Iterator<Item = (bool, u64, u64)> {
        self.batches_of(false).chain(self.batches_of(true))
    }

    /// For those that are held: whether they are the fraction's or short ones, their tick, and how many they are.
    fn batches_of(&self, of_burst: bool) -> impl Iterator<Item = (bool, u64, u64)> {
        let all = self.all().into_iter().zip([false, false, true]);
        let even = all.filter(|(it, _)| it.count > 0).map(|(it, kind)| (kind, it.until, it.count));
        let burst =
            self.burst.batches().iter().map(|it| (it.is_short, it.until, u64::from(it.count)));
        even.filter(move |_| !of_burst).chain(burst.filter(move |_| of_burst))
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

    /// For snapshots and digests. There are none if no slot is held. Those of a burst follow the six others.
    pub(in crate::core::jobs::queue) fn numbers(&self) -> impl Iterator<Item = u64> {
        let even = (*self != Self::default()).then(|| self.even_numbers());
        even.into_iter().flatten().flatten().chain(self.burst.numbers())
    }

    /// The inverse of [`Self::numbers`], if there are any.
    pub(in crate::core::jobs::queue) fn restored(
        mut next: impl FnMut() -> Result<u64, Malformed>,
    ) -> Result<Self, Malformed> {
        let mut numbers = [[0; 2]; 3];
        for number in numbers.as_flattened_mut() {
            *number = next()?;
        }
        let burst = if numbers == [[0; 2]; 3] { Burst::restored(next)? } else { Burst::default() };
        Ok(Self { burst, ..Self::of_even_numbers(numbers) })
    }

    /// Whether it has the slots of a burst beside others.
    pub(in crate::core::jobs::queue) fn has_both(&self) -> bool {
        [false, true].into_iter().all(|of_burst| self.batches_of(of_burst).next().is_some())
    }

    /// Reads the slots of a burst that are kept beside others.
    pub(in crate::core::jobs::queue) fn restore_burst(
        &mut self,
        next: impl FnMut() -> Result<u64, Malformed>,
    ) -> Result<(), Malformed> {
        if !self.burst.batches().is_empty() {
            return Err(Malformed("there are the slots of two bursts"));
        }
        Burst::restored(next).map(|burst| self.burst = burst)
    }

    fn even_numbers(&self) -> [[u64; 2]; 3] {
        let [even, odd] = [self.even, self.odd].map(|it| [it.count + (it.holder << 32), it.until]);
        [even, odd, [self.fraction.count + self.fraction.holder, self.fraction.until]]
    }

    fn of_even_numbers(numbers: [[u64; 2]; 3]) -> Self {
        let [even, odd, [sum, until]] = numbers;
        let [even, odd] = [even, odd].map(|[sum, until]| HeldSlots {
            count: sum & u64::from(u32::MAX),
            until,
            holder: sum >> 32,
        });
        let fraction = HeldSlots { count: sum.min(1), until, holder: sum.saturating_sub(1) };
        Self { even, odd, fraction, burst: Burst::default() }
    }
}

/// It leaves out the slots of a burst, for which a row has no space.
impl Pack for Slots {
    fn pack(&self, buffer: &mut Buffer) {
        self.even_numbers().as_flattened().iter().for_each(|number| number.pack(buffer));
    }

    fn unpack(bytes: &mut &[u8]) -> Self {
        Self::of_even_numbers([(); 3].map(|()| <(u64, u64)>::unpack(bytes).into()))
    }
}
