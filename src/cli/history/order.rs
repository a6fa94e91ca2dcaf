//! The calls of both services in one order. Each position belongs to one call, and none contradicts real time.

use super::tries::Tried;
use super::work::{self, Shared};
use super::{Call, Class, Findings, Outcome};
use crate::model::operation::{Answer, IntegerOp, Rejection};

/// A history of both services, in which no two calls are tries of one name.
pub(super) struct Both<'a> {
    pub(super) calls: Tried<'a, IntegerOp, Result<Answer, Rejection>>,
    pub(super) work: Tried<'a, work::Asked, work::Told>,
    pub(super) shared: Shared,
}

/// A call that was executed.
#[derive(Clone, Copy)]
pub(super) struct Placed {
    pub(super) sequence: u64,
    /// Which call: first come those of `FTQueue`, then those of `Queues`.
    pub(super) index: usize,
    pub(super) invoked: u64,
    pub(super) ended: u64,
    /// Whether it changes nothing.
    pub(super) reads: bool,
}

impl Placed {
    fn of<A, R>(index: usize, call: &Call<A, R>, reads: bool) -> Option<Self> {
        let Outcome::Executed { sequence, .. } = call.outcome else {
            return None;
        };
        Some(Self { sequence, index, invoked: call.invoked, ended: call.ended(), reads })
    }
}

impl<'a> Both<'a> {
    pub(super) fn of(calls: &'a [Call], work: &'a [work::Call]) -> Self {
        let shared = Shared::of(calls, work);
        Self { calls: Tried::of(calls), work: Tried::of(work), shared }
    }

    /// All executed calls, in order. If two calls have the same sequence, only the first is included.
    pub(super) fn order(&self) -> Vec<Placed> {
        let mut order = self.executed();
        order.dedup_by_key(|placed| placed.sequence);
        order
    }

    fn executed(&self) -> Vec<Placed> {
        let calls = self.calls.calls.iter().enumerate().filter_map(|(index, call)| {
            let reads = matches!(call.action, IntegerOp::Top { .. } | IntegerOp::Size { .. });
            Placed::of(index, call, reads)
        });
        let first = self.calls.calls.len();
        let work = self.work.calls.iter().enumerate().filter_map(|(index, call)| {
            let reads =
                matches!(call.action, work::Asked::ListQueues | work::Asked::ListItems { .. });
            Placed::of(first + index, call, reads)
        });
        let mut executed: Vec<Placed> = calls.chain(work).collect();
        executed.sort_unstable_by_key(|placed| (placed.sequence, placed.index));
        executed
    }

    /// The order, and what is wrong with it by itself.
    pub(super) fn check_order(&self, findings: &mut Findings) -> Vec<Placed> {
        let mut order = self.executed();
        for pair in order.windows(2).filter(|pair| pair[0].sequence == pair[1].sequence) {
            let what = format!("two calls have sequence {}", pair[0].sequence);
            findings.add(Class::Duplicated, vec![pair[0].index, pair[1].index], what);
        }
        order.dedup_by_key(|placed| placed.sequence);
        check_real_time(&order, findings);
        order
    }

    /// The start times of what can fill a gap in the order: calls of unknown outcome, and retries.
    pub(super) fn begun(&self) -> Vec<u64> {
        let mut begun = self.calls.idle.clone();
        begun.extend(&self.work.idle);
        let unknown = self.calls.calls.iter().filter(|call| call.is_unknown());
        begun.extend(unknown.map(|call| call.invoked));
        let unknown = self.work.calls.iter().filter(|call| call.is_unknown());
        begun.extend(unknown.map(|call| call.invoked));
        begun
    }

    /// Names the calls as the history does: first those of `FTQueue`, then those of `Queues`.
    pub(super) fn name(&self, findings: &mut Findings) {
        let first = self.calls.calls.len();
        findings.rename(|index| match index.checked_sub(first) {
            None => self.calls.origin(index),
            Some(index) => self.calls.count + self.work.origin(index),
        });
    }
}

/// No call may end before the start of a call that is ordered before it.
fn check_real_time(order: &[Placed], findings: &mut Findings) {
    let mut latest: Option<&Placed> = None;
    for placed in order {
        if let Some(latest) = latest
            && placed.ended < latest.invoked
        {
            let class = if latest.reads { Class::Stale } else { Class::Reordered };
            let what = "a call began after another had ended, and is ordered before it".to_owned();
            findings.add(class, vec![placed.index, latest.index], what);
        }
        if latest.is_none_or(|latest| latest.invoked < placed.invoked) {
            latest = Some(placed);
        }
    }
}
