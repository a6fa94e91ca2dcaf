//! The rate of a queue in the model.

use ftqueue::testing::work::Settings;
use ftqueue::testing::{Level, SlotBatch};

#[derive(Clone, Default)]
pub(super) struct Rate {
    /// What release 0.3.0 counted: 3,600 for a hand-out.
    debt: u64,
    /// For each hand-out that holds a slot: whether it is the fraction's, and the tick that frees it.
    held: Vec<(bool, u64)>,
    /// The lease that took the fraction's slot last, and whether it has given that back.
    holder: Option<(u64, bool)>,
}

impl Rate {
    pub(super) fn set(&mut self, old: &Settings, new: &Settings) {
        if (old.max_per_period, old.rate_period) != (new.max_per_period, new.rate_period) {
            self.debt = 0;
            self.held.retain(|(is_fraction, _)| !is_fraction && new.max_per_period > 0);
        }
    }

    pub(super) fn allows(&self, settings: &Settings) -> bool {
        let count = u64::from(settings.max_per_period);
        count == 0 || self.debt < count && self.free_slot(settings).is_some()
    }

    /// Whether it is the fraction's, and for how many seconds it is held.
    fn free_slot(&self, settings: &Settings) -> Option<(bool, u32)> {
        let (count, period) = (settings.max_per_period, settings.rate_period);
        let held = |kind| self.held.iter().filter(|(of, _)| *of == kind).count() as u32;
        if held(false) < count / period {
            return Some((false, 1));
        }
        let is_free = held(true) == 0 || self.holder.is_some_and(|(_, is_back)| is_back);
        (count % period > 0 && is_free).then(|| (true, period.div_ceil(count % period)))
    }

    pub(super) fn serve(&mut self, settings: &Settings, (clock, level): (u64, Level), lease: u64) {
        if settings.max_per_period > 0 && (level < Level::RATES || self.debt > 0) {
            self.debt += 3_600;
        }
        if let Some((kind, seconds)) = self.free_slot(settings).filter(|_| level >= Level::RATES) {
            let mut until = clock + u64::from(seconds) + 1;
            if kind {
                // A slot that came back gets a later tick, unless no replica measures its time.
                let returned =
                    self.held.iter().position(|it| it.0).map(|at| self.held.remove(at).1);
                until = until.max(returned.filter(|_| seconds <= 60).map_or(0, |tick| tick + 1));
                self.holder = (level >= Level::SIGNALS).then_some((lease, false));
            }
            self.held.push((kind, until));
        }
    }

    /// Gives whether that frees a slot.
    pub(super) fn give_back(&mut self, lease: u64) -> bool {
        let holds = self.holder == Some((lease, false)) && self.held.iter().any(|it| it.0);
        self.holder = if holds { Some((lease, true)) } else { self.holder };
        holds
    }

    pub(super) fn tick(&mut self, settings: &Settings, clock: u64) {
        self.debt = self.debt.saturating_sub(settings.max_per_period.into());
        self.held.retain(|(_, until)| *until > clock);
    }

    pub(super) fn refill(&mut self, batch: SlotBatch, count: u64) {
        for _ in 0..count {
            let at = self.held.iter().position(|it| *it == (batch.is_fraction, batch.until));
            at.map(|at| self.held.remove(at));
        }
    }
}
