//! The witness check. Each answer gives its position in the order of all operations, so the order is known and can be
//! tested. The calls are replayed in that order against a sequential model. Every answer must match the model's, and the
//! order must not contradict real time. If all of that holds, the history is linearizable, and the order proves it.
//!
//! A call of unknown outcome can be at any position that no other call has. The check draws only conclusions that hold for
//! every such assignment, so a correct history never gives a finding. In an incorrect history with such calls, some
//! violations can go unnoticed. Queues and labels that such a call may have created or destroyed are skipped, and counted.

mod gaps;
mod open;
mod queue;

use std::collections::{BTreeMap, HashMap, HashSet};

use self::gaps::Gaps;
use self::open::Open;
use self::queue::Replayed;
use super::order::{Others, Placed};
use super::tries::Tried;
use super::{Call, Class, Findings, Outcome};
use crate::model::operation::{Answer, IntegerOp, QueueId, Rejection};

/// Checks a history that has all calls since the first of its sequences; with `partial`, some may be missing, and only
/// what holds in spite of that is checked: sequences and real time.
pub fn witness(calls: &[Call], partial: bool) -> Findings {
    witness_beside(calls, &Others::default(), partial)
}

/// The same beside calls of `Queues`, which share the order. Queues that those use too are left out, and counted.
pub fn witness_beside(calls: &[Call], others: &Others, partial: bool) -> Findings {
    let (tried, mut findings) = (Tried::of(calls), Findings::default());
    let order = Placed::in_order(&tried.calls, &others.executed, &mut findings);
    if !partial {
        let begun = tried.begun().chain(others.begun.iter().copied()).collect();
        match Gaps::new(&order, begun, others.waits) {
            Ok(gaps) => Replay::new(&tried.calls, others, &order, gaps, &mut findings).run(&order),
            Err(what) => findings.add(Class::Unexpected, Vec::new(), what),
        }
    }
    findings.rename(|index| tried.origin(index));
    findings
}

/// The model's state, and what is open.
struct Replay<'a> {
    calls: &'a [Call],
    findings: &'a mut Findings,
    gaps: Gaps,
    open: Open,
    labels: BTreeMap<i64, QueueId>,
    queues: BTreeMap<QueueId, Replayed>,
    /// Every queue id there was, with its label.
    made: BTreeMap<QueueId, i64>,
    /// The history begins with the first operation of all, so every queue is known.
    from_start: bool,
    /// The pushes that were not executed, by queue and item.
    refused: HashMap<(QueueId, i64), usize>,
    /// Pops that took an item.
    taken: HashMap<(QueueId, i64), usize>,
    destroyed: HashSet<QueueId>,
}

impl<'a> Replay<'a> {
    fn new(
        calls: &'a [Call],
        others: &Others,
        order: &[Placed],
        gaps: Gaps,
        findings: &'a mut Findings,
    ) -> Self {
        let refused = calls.iter().enumerate().filter_map(|(index, call)| match call.action {
            IntegerOp::Push { queue, item } if call.outcome == Outcome::NotExecuted => {
                Some(((queue, item), index))
            }
            _ => None,
        });
        Self {
            calls,
            gaps,
            open: Open::new(calls, others),
            labels: BTreeMap::new(),
            queues: BTreeMap::new(),
            made: BTreeMap::new(),
            from_start: order.first().is_none_or(|first| first.sequence == 1),
            refused: refused.collect(),
            taken: HashMap::new(),
            destroyed: HashSet::new(),
            findings,
        }
    }

    fn run(mut self, order: &[Placed]) {
        for Placed { sequence, index, .. } in order {
            let Some(call) = self.calls.get(*index) else {
                continue;
            };
            let Outcome::Executed { result, .. } = call.outcome else {
                unreachable!("the order has executed calls only");
            };
            if result != Err(Rejection::RequestReused)
                && self.open.leaves_open(call.action, result.ok())
            {
                self.findings.unchecked += 1;
                continue;
            }
            match (call.action, result) {
                (IntegerOp::Create { label }, Ok(Answer::Queue(id))) => {
                    self.create(*index, label, id)
                }
                (IntegerOp::Id { label }, Ok(Answer::Label(id))) => self.id(*index, label, id),
                // How full the service is cannot be told from a history.
                (_, Err(Rejection::QueuesFull { .. } | Rejection::ItemsFull { .. })) => {}
                // Nor can a history tell which name a call had.
                (_, Err(Rejection::RequestReused)) => {}
                (
                    IntegerOp::Pop { queue } | IntegerOp::Top { queue },
                    Err(Rejection::NotInteger { .. }),
                ) => {
                    if self.queues.contains_key(&queue) {
                        self.unexpected(*index, "the queue has only integers");
                    }
                }
                (
                    IntegerOp::Destroy { queue }
                    | IntegerOp::Push { queue, .. }
                    | IntegerOp::Pop { queue }
                    | IntegerOp::Top { queue }
                    | IntegerOp::Size { queue },
                    result,
                ) => self.on_queue(*sequence, *index, queue, result.ok()),
                _ => self.unexpected(*index, "the answer is one of another operation"),
            }
        }
        for queue in self.queues.values() {
            queue.report_passed_over(self.findings);
        }
    }

    fn unexpected(&mut self, index: usize, what: &str) {
        self.findings.add(Class::Unexpected, vec![index], what.to_owned());
    }

    fn create(&mut self, index: usize, label: i64, id: QueueId) {
        match self.labels.get(&label) {
            Some(known) if *known == id => {}
            Some(_) => self.unexpected(index, "the label has another queue"),
            None => {
                let last = self.made.last_key_value().map_or(0, |(last, _)| *last);
                let exact = self.from_start && !self.open.leaves_queues_open();
                // A queue that was there before the history began may have any id.
                let fresh = if exact { id == last + 1 } else { id > 0 };
                if !fresh || self.made.contains_key(&id) {
                    return self.unexpected(index, "a new queue has no such id");
                }
                self.labels.insert(label, id);
                self.made.insert(id, label);
                self.queues.insert(id, Replayed::default());
            }
        }
    }

    fn id(&mut self, index: usize, label: i64, id: Option<QueueId>) {
        match (self.labels.get(&label), id) {
            (known, answered) if known.copied() == answered => {}
            (None, Some(id)) if !self.from_start && !self.made.contains_key(&id) => {}
            (Some(_), None) | (None, Some(_)) => {
                let what = "the label's queue is said of another time".to_owned();
                self.findings.add(Class::Stale, vec![index], what);
            }
            _ => self.unexpected(index, "the label has another queue"),
        }
    }

    /// A call names a queue; no answer means that it was rejected because there is none.
    fn on_queue(&mut self, sequence: u64, index: usize, id: QueueId, answer: Option<Answer>) {
        let Some(queue) = self.queues.get_mut(&id) else {
            let may_be_there = !self.destroyed.contains(&id)
                && (!self.from_start || self.open.leaves_queues_open());
            match answer {
                None => {}
                Some(_) if may_be_there => self.findings.unchecked += 1,
                Some(_) => self.unexpected(index, "the queue is not there"),
            }
            return;
        };
        let Some(answer) = answer else {
            return self.unexpected(index, "the queue is there");
        };
        let call = &self.calls[index];
        let mut at = queue::At {
            findings: self.findings,
            gaps: &mut self.gaps,
            open: &mut self.open,
            refused: &self.refused,
            taken: &mut self.taken,
            queue: id,
            sequence,
            index,
        };
        match (call.action, answer) {
            (IntegerOp::Push { item, .. }, _) => queue.push(item, sequence, index),
            (IntegerOp::Pop { .. }, Answer::Item(Some(item))) => queue.pop(&mut at, item),
            (IntegerOp::Top { .. }, Answer::Item(Some(item))) => {
                queue.bring_to_front(&mut at, item);
            }
            (IntegerOp::Pop { .. } | IntegerOp::Top { .. }, Answer::Item(None)) => {
                queue.empty(&mut at)
            }
            (IntegerOp::Size { .. }, Answer::Size(size)) => queue.size(&mut at, size),
            (IntegerOp::Destroy { .. }, _) => {
                queue.report_passed_over(self.findings);
                self.queues.remove(&id);
                self.destroyed.insert(id);
                if let Some(label) = self.made.get(&id) {
                    self.labels.remove(label);
                }
            }
            _ => self.unexpected(index, "the answer is one of another operation"),
        }
    }
}
