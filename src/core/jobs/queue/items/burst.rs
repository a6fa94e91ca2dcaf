//! A rate with a burst has as many slots as its burst, and shares its count among them. A slot that serves n deliveries in each period
//! is held for an n-th of the period. So no span of the period's length has more than the count, and a backlog gets all of it.
//!
//! If the burst does not divide the count, some slots serve one delivery more. Those are the **short** ones.

use super::item_record::end_of;
use super::rate_limit::{LONGEST_REFILL, Rate};
use crate::model::codec::Malformed;

/// So many batches of one kind end at their own ticks. The ticks of further ones are rounded up to a tenth of their time.
const EXACT: usize = 2;
const STEPS: u64 = 10;
/// That rounding leaves fewer batches of one kind than this, unless some are overdue.
const MOST_OF_KIND: usize = 14;
/// The most batches.
pub(in crate::core::jobs::queue) const MOST_BATCHES: usize = 2 * MOST_OF_KIND;

/// The slots that are held.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Burst(Box<[Batch]>);

/// The slots of one kind that one tick frees: at least one.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Batch {
    pub(super) is_short: bool,
    pub(super) until: u64,
    pub(super) count: u32,
    /// All deliveries from this lease on have their slots here. It is 0 in all batches but one.
    since: u64,
}

impl Burst {
    pub(super) fn batches(&self) -> &[Batch] {
        &self.0
    }

    pub(super) fn allowance(&self, rate: Rate) -> u64 {
        // The slots of an earlier rate can all be of one kind.
        let left = self.0.iter().fold(rate.slots(), |left, it| left.saturating_sub(it.count));
        left.min(self.free(rate, true) + self.free(rate, false)).into()
    }

    fn of_kind(&self, is_short: bool) -> impl Iterator<Item = &Batch> {
        self.0.iter().filter(move |it| it.is_short == is_short)
    }

    fn free(&self, rate: Rate, is_short: bool) -> u32 {
        let (slots, _) = rate.slots_of_burst(is_short);
        let slots = if self.of_kind(is_short).count() < MOST_OF_KIND { slots } else { 0 };
        self.of_kind(is_short).fold(slots, |left, batch| left.saturating_sub(batch.count))
    }

    /// A rate with a burst begins. It is as spent as the burst before, but no slot is held longer than a new one would be.
    pub(super) fn carry_over(&mut self, rate: Rate, clock: u64) {
        let merged = [true, false].into_iter().filter_map(|is_short| {
            let latest = end_of(clock, 0) + rate.slots_of_burst(is_short).1.div_ceil(1_000);
            let until = self.of_kind(is_short).map(|it| it.until).max()?.min(latest);
            let count = self.of_kind(is_short).map(|it| it.count).fold(0, u32::saturating_add);
            Some(Batch { is_short, until, count, since: 0 })
        });
        self.0 = merged.collect();
    }

    /// An item is handed out, as the allowance permits.
    pub(super) fn take(&mut self, rate: Rate, clock: u64, lease: Option<u64>) {
        let Some(is_short) = [true, false].into_iter().find(|it| self.free(rate, *it) > 0) else {
            return;
        };
        let seconds = rate.slots_of_burst(is_short).1.div_ceil(1_000);
        let mut until = end_of(clock, 0) + seconds;
        if self.find(is_short, until).is_none() && self.of_kind(is_short).count() >= EXACT {
            until = until.next_multiple_of(seconds.div_ceil(STEPS));
        }
        if self.find(is_short, until).is_none() {
            let new = Batch { is_short, until, count: 0, since: 0 };
            self.0 = self.0.iter().copied().chain([new]).collect();
        }
        for batch in &mut self.0 {
            let is_its = (batch.is_short, batch.until) == (is_short, until);
            batch.count += u32::from(is_its);
            if !is_its || batch.since == 0 {
                batch.since = lease.filter(|_| is_its).unwrap_or(0);
            }
        }
    }

    /// No delivery so far can give its slot back.
    pub(super) fn forget_leases(&mut self) {
        self.0.iter_mut().for_each(|batch| batch.since = 0);
    }

    pub(super) fn find(&self, is_short: bool, until: u64) -> Option<&Batch> {
        self.of_kind(is_short).find(|it| it.until == until)
    }

    /// The delivery with this lease never began. A slot that gets a `Refill` stays, or that would free the slot of another.
    pub(super) fn give_back(&mut self, rate: Rate, lease: u64) {
        let its = self.0.iter().find(|it| (1..=lease).contains(&it.since)).copied();
        if let Some(Batch { is_short, until, .. }) = its
            && u128::from(rate.slots_of_burst(is_short).1) > LONGEST_REFILL.as_millis()
        {
            self.refill(is_short, until, 1);
        }
    }

    pub(super) fn refill(&mut self, is_short: bool, until: u64, count: u64) {
        let count = u32::try_from(count).unwrap_or(u32::MAX);
        self.free_some(|it| if (it.is_short, it.until) == (is_short, until) { count } else { 0 });
    }

    /// Frees those whose tick has come.
    pub(super) fn end(&mut self, tick: u64) {
        self.free_some(|it| if it.until <= tick { it.count } else { 0 });
    }

    fn free_some(&mut self, count: impl Fn(&Batch) -> u32) {
        let left =
            self.0.iter().map(|it| Batch { count: it.count.saturating_sub(count(it)), ..*it });
        self.0 = left.filter(|it| it.count > 0).collect();
    }

    /// For snapshots and digests. There are none if no slot is held.
    pub(super) fn numbers(&self) -> impl Iterator<Item = u64> {
        let each = |it: &Batch| [it.is_short.into(), it.until, it.count.into(), it.since];
        Some(self.0.len() as u64)
            .filter(|it| *it > 0)
            .into_iter()
            .chain(self.0.iter().flat_map(each))
    }

    /// The inverse of [`Self::numbers`], if there are any.
    pub(super) fn restored(
        mut next: impl FnMut() -> Result<u64, Malformed>,
    ) -> Result<Self, Malformed> {
        const IMPOSSIBLE: Malformed = Malformed("the slots of a burst are impossible");
        let mut burst = Self::default();
        for _ in 0..next()? {
            let (kind, until, count, since) = (next()?, next()?, next()?, next()?);
            let count = u32::try_from(count).ok().filter(|it| *it > 0).ok_or(IMPOSSIBLE)?;
            let is_short = kind == 1;
            if kind > 1
                || burst.find(is_short, until).is_some()
                || burst.of_kind(is_short).count() == MOST_OF_KIND
            {
                return Err(IMPOSSIBLE);
            }
            let new = Batch { is_short, until, count, since };
            burst.0 = burst.0.iter().copied().chain([new]).collect();
        }
        if burst.0.is_empty() { Err(IMPOSSIBLE) } else { Ok(burst) }
    }
}
