//! What the monitor reads. Nothing here changes the state, and each function takes a bounded time.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::find::BlockedGroup;
use super::lookup::Pattern;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::{ItemState, short};
use crate::core::jobs::queue::items::stall::Stall;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{JobReply, QueueSummary};
use crate::model::operation::{Name, QueueId};

/// How many leases of a queue are looked at to find its workers.
const HOLDERS: usize = 200;

/// A queue at one moment.
#[derive(Debug)]
pub(crate) struct QueueFacts {
    pub summary: QueueSummary,
    /// See [`crate::core::jobs::queue::QueueLength::pushed_at`].
    pub waits_since: Option<u64>,
    pub hindrance: Option<Hindrance>,
    /// Whether its next item has a group, and most groups wait for their rate. Its age then says little about the workers.
    pub is_mostly_throttled: bool,
    pub blocked_group: Option<BlockedGroup>,
    /// With the id of one such job.
    pub stall: Option<(Stall, u64)>,
    /// Whether its next item is a dead letter.
    pub offers_letter: bool,
}

/// Why a queue would hand out none of its ready items.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Hindrance {
    /// Also if no item is ready.
    Paused,
    MaxLeased,
    Rate,
    /// Each of them waits for its group, and some groups wait for their rate.
    RatePerGroup,
    /// Each of them waits for another item of its group.
    Groups,
}

/// An item that a worker holds.
#[derive(Debug)]
pub(crate) struct Holding {
    pub queue: Name,
    pub id: u64,
    pub lease: u64,
    /// Empty if it gave no name.
    pub worker: Arc<str>,
    /// For how long.
    pub seconds: u32,
    pub attempts: u32,
}

impl StoredQueue {
    fn facts(&self, id: QueueId) -> QueueFacts {
        let summary = self.report(id);
        let [throttled, others] = self.groups().map_or([0; 2], |groups| groups.throttled());
        let has_group = |(id, _)| self.record(id).is_some_and(|it| it.group().is_some());
        let hindrance = match summary.counts {
            _ if summary.settings.paused => Some(Hindrance::Paused),
            [0, ..] => None,
            _ if self.free_leases() == 0 => Some(Hindrance::MaxLeased),
            _ if self.allowance() == 0 => Some(Hindrance::Rate),
            _ if self.first().is_some() => None,
            _ if throttled > 0 => Some(Hindrance::RatePerGroup),
            _ => Some(Hindrance::Groups),
        };
        QueueFacts {
            summary,
            waits_since: self.next_pushed_at(),
            hindrance,
            is_mostly_throttled: throttled > others && self.first().is_some_and(has_group),
            blocked_group: self.blocked_group(),
            stall: self.stall(),
            offers_letter: self
                .first()
                .and_then(|(id, _)| self.record(id))
                .is_some_and(|it| it.source().is_some()),
        }
    }
}

impl Queues {
    /// How many queues there are, and how many of all their items are ready, leased, delayed and dead.
    pub(crate) fn totals(&self) -> (u64, [u64; 4]) {
        (self.queues.len() as u64, self.by_state)
    }

    pub(crate) fn facts(&self, name: &Name) -> Option<QueueFacts> {
        let id = self.id_of(name)?;
        Some(self.queues.get(&id)?.facts(id))
    }

    /// Those of the oldest queues, up to `most`.
    pub(crate) fn facts_of_first(&self, most: usize) -> Vec<QueueFacts> {
        self.queues.iter().take(most).map(|(id, queue)| queue.facts(*id)).collect()
    }

    /// Those of a page as [`Self::list_among`] has it, and whether more follow.
    pub(crate) fn facts_among(
        &self,
        patterns: Vec<Pattern<'_>>,
        prefix: &str,
        after: Option<&str>,
        most: u32,
    ) -> (Vec<QueueFacts>, bool) {
        let JobReply::Queues(page, next) =
            self.list_among(patterns.into_iter(), prefix, after, most)
        else {
            unreachable!("it lists queues");
        };
        let facts = page.iter().filter_map(|it| Some(self.queues.get(&it.id)?.facts(it.id)));
        (facts.collect(), next.is_some())
    }

    /// The names of the workers that hold a queue's first leases.
    pub(crate) fn holders(&self, name: &Name) -> BTreeSet<Arc<str>> {
        let Some(work) = self.named(name).and_then(StoredQueue::work) else {
            return BTreeSet::new();
        };
        let records =
            work.indexes.leased.iter().take(HOLDERS).filter_map(|(_, id)| work.records.leased(*id));
        records.map(|record| record.worker().cloned().unwrap_or_default()).collect()
    }

    /// Up to `most` leased items after an item of a queue, and the last of those if more may follow.
    pub(crate) fn holdings_after(
        &self,
        (first, after): (QueueId, u64),
        most: usize,
    ) -> (Vec<Holding>, Option<(QueueId, u64)>) {
        let queues =
            self.rankings.leasing_from(first).filter_map(|id| self.queues.get_key_value(&id));
        let leased = queues.flat_map(|(id, queue)| {
            let after = if *id == first { after } else { 0 };
            let records =
                queue.work().into_iter().flat_map(move |it| it.records.leased_after(after));
            records.map(move |(item, record)| (*id, queue, item, record))
        });
        let (mut holdings, mut last) = (Vec::new(), None);
        for (queue_id, queue, id, record) in leased.take(most) {
            let ItemState::Leased { since, .. } = record.state else { continue };
            last = Some((queue_id, id));
            holdings.push(Holding {
                queue: queue.name.clone(),
                id,
                lease: record.lease,
                worker: record.worker().cloned().unwrap_or_default(),
                seconds: short(self.clock).wrapping_sub(since),
                attempts: record.attempts,
            });
        }
        let next = last.filter(|_| holdings.len() == most);
        (holdings, next)
    }
}
