//! How much memory the state takes, and what keeps its budget up to date. `admission` has the rules.

use super::Queues;
use crate::core::jobs::queue::admission::{Admission, Contents};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::limits::MAX_TOUCHED;

/// How many notes an operation drops at most. That makes space for all that it can add.
const DROPPED_AT_ONCE: usize = 4 * MAX_TOUCHED;

impl Queues {
    /// Whether something fits now.
    pub(in crate::core::jobs::queue) fn admission(&self) -> Admission<'_> {
        let contents = Contents {
            queues: &self.queues,
            holdings: &self.holdings,
            overdrafts: &self.overdrafts,
            quotas: &self.quotas,
            leasing: self.rankings.leasing(),
            items: self.items,
            size: self.total_size(),
            records: self.records,
        };
        Admission::new(&self.budget, &self.limits, self.level, contents)
    }

    /// An operation begins. Far from all lines, no prefix can overdraw, and measuring would only cost time.
    pub(in crate::core::jobs::queue) fn begin_measuring(&mut self) {
        self.budget.overdraft.size_before = self.total_size().lean;
        let admission = self.admission();
        let is_far = admission.used() <= admission.limit() / 2 && self.quotas.is_empty();
        if let Admission::Today(rules) = admission
            && !(is_far && self.overdrafts.is_empty())
        {
            self.overdrafts.begin(rules.small());
        }
    }

    /// It has ended: what has grown beyond a line is owed, and what has shrunk pays that back.
    pub(in crate::core::jobs::queue) fn end_measuring(&mut self) {
        let (admission, mut owed) = (self.admission(), Vec::new());
        if let Admission::Today(rules) = &admission {
            owed.extend(
                self.overdrafts.changed().map(|it| (it.clone(), rules.owed_by(it.as_str()))),
            );
        }
        self.budget.overdraft.taken = admission.overdrawn();
        self.overdrafts.end(owed);
    }

    /// The memory from which the limits follow, in bytes; none until the replicas have told it.
    pub fn memory_limit(&self) -> Option<u64> {
        self.budget.memory
    }

    /// The lower M that the disks allow, in bytes; none while they have room for all that fits the memory.
    pub(crate) fn disk_limit(&self) -> Option<u64> {
        self.budget.disk_limit
    }

    /// The disks' limit and the overdraft, as snapshots and the digest have them. None while both are 0.
    pub(in crate::core::jobs::queue) fn room_numbers(&self) -> Option<[u64; 2]> {
        Some([self.budget.disk_limit.unwrap_or(0), self.budget.overdraft.taken])
            .filter(|it| *it != [0; 2])
    }

    /// The queues, with their schedules and subscriptions.
    pub(in crate::core::jobs::queue) fn total_size(&self) -> Size {
        self.size + self.schedules.size() + self.subscriptions.size()
    }

    /// What queues and items count for, and from where on large queues take no pushes, in bytes.
    pub(crate) fn fill(&self) -> (u64, u64) {
        let admission = self.admission();
        (admission.used(), admission.limit())
    }

    /// About how much memory the queues take, with all that they hold, in bytes. Long bodies are no part of it.
    pub fn items_memory(&self) -> u64 {
        self.admission().memory_of(self.total_size())
    }

    /// The same for the whole state.
    pub fn state_memory(&self) -> u64 {
        self.items_memory() + self.requests.memory()
    }

    /// The budget or the level has changed.
    pub(in crate::core::jobs::queue) fn limit_answers(&mut self) {
        let admission = self.admission();
        if let Some(most) = admission.most_answers() {
            let limit = admission.limit();
            self.requests.set_budget(most, limit);
        }
    }

    /// Drops the oldest notes of the queue that has the most, until all fit. So no queue loses its errors to another's outage.
    pub(in crate::core::jobs::queue) fn trim_notes(&mut self) {
        if self.size.notes == 0 {
            return;
        }
        let most = self.admission().most_notes();
        for _ in 0..DROPPED_AT_ONCE {
            let Some(id) = self.rankings.most_notes().filter(|_| self.size.notes > most) else {
                return;
            };
            self.change(id, |queue, _| {
                queue.with_work(|work, ready| work.drop_oldest_notes(ready))
            });
        }
    }
}
