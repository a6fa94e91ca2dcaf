//! The calls in one order. Each position belongs to one call, and none contradicts real time.

use std::collections::HashSet;

use super::{Call, Class, Findings, Outcome};
use crate::model::operation::{IntegerOp, QueueId};

/// What the calls of `Queues` mean for a history: they share its order, and can use its queues. Only tests record such calls.
#[derive(Default)]
pub struct Others {
    /// Those that were executed. Their indexes come after those of the history.
    pub executed: Vec<Placed>,
    /// The start times of those that can fill a gap in the order.
    pub begun: Vec<u64>,
    /// Whether some can have taken any number of positions: those that wait.
    pub waits: bool,
    /// Whether they can have made queues.
    pub makes_queues: bool,
    /// The labels of the queues that they use.
    pub labels: HashSet<i64>,
    /// The ids of the queues that they can use.
    pub queues: HashSet<QueueId>,
}

/// A call that was executed.
#[derive(Clone, Copy)]
pub struct Placed {
    /// Its position in the order.
    pub sequence: u64,
    /// Which call.
    pub index: usize,
    /// When it began.
    pub invoked: u64,
    /// When it ended.
    pub ended: u64,
    /// Whether it changes nothing.
    pub reads: bool,
}

impl Placed {
    /// None unless the call is known to be executed.
    pub fn of<A, R>(index: usize, call: &Call<A, R>, reads: bool) -> Option<Self> {
        let Outcome::Executed { sequence, .. } = call.outcome else {
            return None;
        };
        Some(Self { sequence, index, invoked: call.invoked, ended: call.ended(), reads })
    }

    /// The executed calls and the `others` in one order. If two have the same sequence, that is a finding, and the first counts.
    pub fn in_order(calls: &[Call], others: &[Self], findings: &mut Findings) -> Vec<Self> {
        let executed = calls.iter().enumerate().filter_map(|(index, call)| {
            let reads = matches!(call.action, IntegerOp::Top { .. } | IntegerOp::Size { .. });
            Self::of(index, call, reads)
        });
        let mut order: Vec<Self> = executed.chain(others.iter().copied()).collect();
        order.sort_unstable_by_key(|placed| (placed.sequence, placed.index));
        for pair in order.windows(2).filter(|pair| pair[0].sequence == pair[1].sequence) {
            let what = format!("two calls have sequence {}", pair[0].sequence);
            findings.add(Class::Duplicated, vec![pair[0].index, pair[1].index], what);
        }
        order.dedup_by_key(|placed| placed.sequence);
        check_real_time(&order, findings);
        order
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
