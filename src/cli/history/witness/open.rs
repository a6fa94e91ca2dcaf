//! What the calls of unknown outcome leave open.

use std::collections::{BTreeSet, HashMap, HashSet};

use crate::cli::history::Call;
use crate::cli::history::order::Others;
use crate::model::operation::{Answer, IntegerOp, QueueId};

/// What may have been done and is not known to be.
#[derive(Default)]
pub(super) struct Open {
    /// Pushes, by queue and item: when each began.
    pushes: HashMap<(QueueId, i64), Vec<u64>>,
    pushes_of: HashMap<QueueId, usize>,
    /// How many pops, by queue, and when the first began.
    pops: HashMap<QueueId, (usize, u64)>,
    /// Labels and queues that may have been created or destroyed. The correct answers for them are not known.
    labels: HashSet<i64>,
    queues: HashSet<QueueId>,
    /// Whether the calls of `Queues` may have made any.
    others_make_queues: bool,
}

impl Open {
    /// Queues that calls of `Queues` use are open, too.
    pub(super) fn new(calls: &[Call], others: &Others) -> Self {
        let labels = others.labels.clone();
        let mut open = Self { labels, others_make_queues: others.makes_queues, ..Self::default() };
        for call in calls.iter().filter(|call| call.is_unknown()) {
            match call.action {
                IntegerOp::Create { label } => {
                    open.labels.insert(label);
                }
                IntegerOp::Destroy { queue } => {
                    open.queues.insert(queue);
                }
                IntegerOp::Push { queue, item } => {
                    open.pushes.entry((queue, item)).or_default().push(call.invoked);
                    *open.pushes_of.entry(queue).or_default() += 1;
                }
                IntegerOp::Pop { queue } => {
                    let pops = open.pops.entry(queue).or_insert((0, u64::MAX));
                    *pops = (pops.0 + 1, pops.1.min(call.invoked));
                }
                IntegerOp::Id { .. } | IntegerOp::Top { .. } | IntegerOp::Size { .. } => {}
            }
        }
        open.leave_repeated_items_open(calls);
        open.spread_between_labels_and_queues(calls);
        open
    }

    /// If a label is open, so is its queue, and the other way round.
    fn spread_between_labels_and_queues(&mut self, calls: &[Call]) {
        let named = |call: &Call| match (call.action, call.answer()?) {
            (IntegerOp::Create { label }, Answer::Queue(id))
            | (IntegerOp::Id { label }, Answer::Label(Some(id))) => Some((label, id)),
            _ => None,
        };
        let names: BTreeSet<(i64, QueueId)> = calls.iter().filter_map(named).collect();
        loop {
            let before = (self.labels.len(), self.queues.len());
            for (label, id) in &names {
                if self.labels.contains(label) {
                    self.queues.insert(*id);
                }
                if self.queues.contains(id) {
                    self.labels.insert(*label);
                }
            }
            if before == (self.labels.len(), self.queues.len()) {
                return;
            }
        }
    }

    /// If an item is pushed twice and a call's outcome is unknown, it is not clear which of the two was returned.
    fn leave_repeated_items_open(&mut self, calls: &[Call]) {
        let mut pushed = HashSet::new();
        for call in calls {
            if let IntegerOp::Push { queue, item } = call.action
                && (self.pushes_of.contains_key(&queue) || self.pops.contains_key(&queue))
                && !pushed.insert((queue, item))
            {
                self.queues.insert(queue);
            }
        }
    }

    /// Whether calls of unknown outcome leave a call's correct answer open, whatever their positions.
    pub(super) fn leaves_open(&self, action: IntegerOp, answer: Option<Answer>) -> bool {
        match (action, answer) {
            (IntegerOp::Create { label }, Some(Answer::Queue(id)))
            | (IntegerOp::Id { label }, Some(Answer::Label(Some(id)))) => {
                self.labels.contains(&label) || self.queues.contains(&id)
            }
            (IntegerOp::Create { label } | IntegerOp::Id { label }, _) => {
                self.labels.contains(&label)
            }
            (
                IntegerOp::Destroy { queue }
                | IntegerOp::Push { queue, .. }
                | IntegerOp::Pop { queue }
                | IntegerOp::Top { queue }
                | IntegerOp::Size { queue },
                _,
            ) => self.queues.contains(&queue),
        }
    }

    /// Whether it is open which queues there are.
    pub(super) fn leaves_queues_open(&self) -> bool {
        self.others_make_queues || !self.labels.is_empty() || !self.queues.is_empty()
    }

    /// When the push of this item began, if one is open.
    pub(super) fn push_of(&self, queue: QueueId, item: i64) -> Option<u64> {
        self.pushes.get(&(queue, item))?.iter().min().copied()
    }

    /// The push of this item was executed.
    pub(super) fn settle_push(&mut self, queue: QueueId, item: i64) {
        self.pushes.remove(&(queue, item));
        if let Some(count) = self.pushes_of.get_mut(&queue) {
            *count -= 1;
        }
    }

    /// How many pushes are open.
    pub(super) fn pushes(&self, queue: QueueId) -> usize {
        self.pushes_of.get(&queue).copied().unwrap_or(0)
    }

    /// How many pops are open, and when the first of them began.
    pub(super) fn pops(&self, queue: QueueId) -> (usize, u64) {
        self.pops.get(&queue).copied().unwrap_or((0, u64::MAX))
    }

    /// One of the pops was executed.
    pub(super) fn settle_pop(&mut self, queue: QueueId) {
        if let Some(pops) = self.pops.get_mut(&queue) {
            pops.0 -= 1;
        }
    }
}
