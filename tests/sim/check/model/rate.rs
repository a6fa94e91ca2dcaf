//! The rate of a queue in the model.

use std::collections::BTreeSet;

use ftqueue::testing::SlotBatch;
use ftqueue::testing::work::Settings;

#[derive(Clone, Default)]
pub(super) struct Rate {
    /// For each hand-out that holds a slot: whether it is the fraction's, and the tick that frees it.
    held: Vec<(bool, u64)>,
    /// The ticks of the whole slots among those that were given back.
    returned: Vec<u64>,
    /// The lease that took the fraction's slot last, and whether it has given that back.
    holder: Option<(u64, bool)>,
    /// With a burst: the kind and the tick of the latest slots, and the first lease that took one of those.
    latest: Option<((bool, u64), u64)>,
    /// The slots of a burst, while the rate has none.
    parked: Vec<(bool, u64)>,
}

/// The burst that has an effect.
pub(super) fn burst_of(settings: &Settings) -> u32 {
    let burst = settings.burst.min(settings.max_per_period);
    if burst > settings.max_per_period.div_ceil(settings.rate_period) { burst } else { 0 }
}

/// How many deliveries of a period one slot of a burst serves.
fn rounds(settings: &Settings, is_short: bool) -> u32 {
    settings.max_per_period / burst_of(settings) + u32::from(is_short)
}

impl Rate {
    pub(super) fn set(&mut self, old: &Settings, new: &Settings, clock: u64) {
        let rate = |it: &Settings| (it.max_per_period, it.rate_period, burst_of(it));
        if rate(old) != rate(new) {
            if burst_of(old) > 0 {
                self.parked = std::mem::take(&mut self.held);
            }
            let stay = new.max_per_period > 0 && burst_of(new) == 0;
            self.latest = None;
            self.held.retain(|(is_fraction, _)| !is_fraction && stay);
            if burst_of(new) > 0 {
                for (kind, _) in &self.parked {
                    let last = self.parked.iter().filter(|it| it.0 == *kind).map(|it| it.1).max();
                    let seconds = new.rate_period.div_ceil(rounds(new, *kind));
                    self.held.push((*kind, last.unwrap().min(clock + 1 + u64::from(seconds))));
                }
            }
            self.parked.retain(|_| stay);
            self.returned.retain(|_| stay);
        }
    }

    /// The slot for the fraction counts as given back, if the next one would get its tick.
    pub(super) fn set_of_queue(&mut self, old: &Settings, new: &Settings, clock: u64) {
        let last = self.held.iter().copied().find(|it| it.0 && burst_of(old) == 0);
        self.set(old, new, clock);
        let rest = new.max_per_period % new.rate_period;
        if rest > 0 && burst_of(new) == 0 {
            let next = (true, clock + 1 + u64::from(new.rate_period.div_ceil(rest)));
            if last == Some(next) && !self.held.contains(&next) {
                self.held.push(next);
                self.holder = Some((0, true));
            }
        }
    }

    pub(super) fn allows(&self, settings: &Settings) -> bool {
        settings.max_per_period == 0 || self.free_slot(settings).is_some()
    }

    /// Whether it is the fraction's, and for how many seconds it is held.
    fn free_slot(&self, settings: &Settings) -> Option<(bool, u32)> {
        let (count, period) = (settings.max_per_period, settings.rate_period);
        let held = |kind| self.held.iter().filter(|(of, _)| *of == kind).count() as u32;
        if let burst @ 1.. = burst_of(settings) {
            if self.held.len() >= burst as usize {
                return None;
            }
            let kinds = [(true, count % burst), (false, burst - count % burst)];
            let (kind, _) = kinds.into_iter().find(|(kind, slots)| held(*kind) < *slots)?;
            return Some((kind, period.div_ceil(rounds(settings, kind))));
        }
        if held(false) - (self.returned.len() as u32) < count / period {
            return Some((false, 1));
        }
        let is_free = held(true) == 0 || self.holder.is_some_and(|(_, is_back)| is_back);
        (count % period > 0 && is_free).then(|| (true, period.div_ceil(count % period)))
    }

    pub(super) fn serve(&mut self, settings: &Settings, clock: u64, lease: u64) {
        if let Some((kind, seconds)) = self.free_slot(settings) {
            let mut until = clock + u64::from(seconds) + 1;
            if burst_of(settings) > 0 {
                let ticks =
                    BTreeSet::from_iter(self.held.iter().filter(|it| it.0 == kind).map(|it| it.1));
                if ticks.len() >= 2 && !ticks.contains(&until) {
                    until = until.next_multiple_of(seconds.div_ceil(10).into());
                }
                let goes_on =
                    |(batch, _): &(_, u64)| *batch == (kind, until) && self.held.contains(batch);
                self.latest = self
                    .latest
                    .filter(goes_on)
                    .or_else(|| (lease > 0).then_some(((kind, until), lease)));
            } else if kind {
                // A slot that came back gets a later tick, unless no replica measures its time.
                let returned =
                    self.held.iter().position(|it| it.0).map(|at| self.held.remove(at).1);
                until = until.max(returned.filter(|_| seconds <= 60).map_or(0, |tick| tick + 1));
                self.holder = Some((lease, false));
            }
            self.held.push((kind, until));
        }
    }

    pub(super) fn pass(&mut self) {
        self.latest = None;
    }

    /// Gives whether that frees a slot.
    pub(super) fn give_back(&mut self, settings: &Settings, lease: u64) -> bool {
        if burst_of(settings) > 0 {
            let is_long = |kind| settings.rate_period > 60 * rounds(settings, kind);
            let its = self.latest.filter(|((kind, _), first)| *first <= lease && is_long(*kind));
            let at = its.and_then(|(batch, _)| self.held.iter().position(|it| *it == batch));
            return at.map(|at| self.held.remove(at)).is_some();
        }
        let holds = self.holder == Some((lease, false)) && self.held.iter().any(|it| it.0);
        self.holder = if holds { Some((lease, true)) } else { self.holder };
        holds
    }

    /// For a hand-out of this tick. Gives whether that frees a slot.
    pub(super) fn give_back_whole(&mut self, settings: &Settings, lease: u64, clock: u64) -> bool {
        let had_fraction = self.holder == Some((lease, false)) && self.held.iter().any(|it| it.0);
        let held = self.held.iter().filter(|it| **it == (false, clock + 2)).count();
        let frees = !had_fraction
            && burst_of(settings) == 0
            && held > self.returned.iter().filter(|it| **it == clock + 2).count();
        self.returned.extend(frees.then_some(clock + 2));
        frees
    }

    pub(super) fn tick(&mut self, clock: u64) {
        self.held.retain(|(_, until)| *until > clock);
        self.parked.retain(|(_, until)| *until > clock);
        self.returned.retain(|until| *until > clock);
    }

    pub(super) fn refill(&mut self, batch: SlotBatch, count: u64) {
        let its = (batch.is_fraction, batch.until);
        let held = if self.held.contains(&its) { &mut self.held } else { &mut self.parked };
        for _ in 0..count {
            held.iter().position(|it| *it == its).map(|at| held.remove(at));
            let returned = self.returned.iter().position(|it| (false, *it) == its);
            returned.map(|at| self.returned.remove(at));
        }
    }
}
