//! A queue's limit on hand-outs in an hour, as release 0.3.0 kept it. Each hand-out makes a debt, and each tick pays some of it.
//!
//! Two ticks' shares can meet in one second, so `slots.rs` has replaced this. It stays for the logs of that release.

use crate::core::jobs::queue::items::Now;
use crate::model::types::Level;

/// What a hand-out adds. A tick pays the limit, so that many hand-outs are paid in an hour.
const HAND_OUT: u64 = 3_600;

/// In all functions, `rate` is the limit; 0 for none.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(in crate::core::jobs::queue) struct Debt {
    /// What was owed at the tick `at`. Both are 0 if that is nothing.
    pub(in crate::core::jobs::queue) owed: u64,
    pub(in crate::core::jobs::queue) at: u64,
}

impl Debt {
    /// How many items can be handed out now.
    pub(in crate::core::jobs::queue) fn allowance(self, rate: u32) -> u64 {
        match rate {
            0 => u64::MAX,
            _ => u64::from(rate).saturating_sub(self.owed).div_ceil(HAND_OUT),
        }
    }

    /// An item is handed out. Gives whether it takes no slot. An upgrade forgives no debt: both rules hold until it is paid.
    pub(in crate::core::jobs::queue) fn serve_frozen(&mut self, rate: u32, now: Now) -> bool {
        if now.level < Level::V0_4 || self.owed > 0 {
            self.charge(rate, now.clock);
        }
        now.level < Level::V0_4
    }

    fn charge(&mut self, rate: u32, clock: u64) {
        if rate > 0 {
            self.pay(rate, clock);
            *self = Self { owed: self.owed + HAND_OUT, at: clock };
        }
    }

    /// The next tick at which the allowance rises. The ticks before it need not touch the queue.
    pub(in crate::core::jobs::queue) fn next_payment(self, rate: u32) -> Option<u64> {
        (self.owed > 0).then(|| self.at + (self.owed / u64::from(rate.max(1))).max(1))
    }

    /// Pays for the ticks up to this one.
    pub(in crate::core::jobs::queue) fn pay(&mut self, rate: u32, clock: u64) {
        let paid = clock.saturating_sub(self.at).saturating_mul(rate.max(1).into());
        let owed = self.owed.saturating_sub(paid);
        *self = Self { owed, at: if owed > 0 { clock } else { 0 } };
    }
}
