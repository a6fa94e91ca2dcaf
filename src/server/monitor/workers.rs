//! The workers: those that hold items, and those that wait for some.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::history::{milliseconds, wall_clock};
use super::viewer::Viewer;
use super::watch::Watch;
use crate::core::jobs::queue::Holding;
use crate::model::operation::Name;
use crate::net::proto::{HeldItem, ListWorkersResponse, WorkerStatus};
use crate::server::callers::Right;
use crate::server::runtime::Refusal;

/// How many leases are looked at: in one turn of the event loop, and in all.
const LEASES: (usize, usize) = (500, 20_000);
/// How many workers an answer has, and how many queues of each.
const WORKERS: usize = 1_000;
const QUEUES: usize = 16;
/// How many items it has: of each worker, and in all besides each worker's first.
const ITEMS: (usize, usize) = (10, 1_000);

#[derive(Default)]
struct Worker {
    status: WorkerStatus,
    queues: BTreeSet<Name>,
    /// By their leases. Those rise with each hand-out, so the items that are held longest come first.
    items: BTreeMap<u64, HeldItem>,
}

/// The answer so far.
#[derive(Default)]
struct Table {
    workers: BTreeMap<Arc<str>, Worker>,
    items: usize,
    is_partial: bool,
}

impl Table {
    /// A worker of this queue, if there is room for it.
    fn worker(&mut self, name: &Arc<str>, queue: &Name) -> Option<&mut Worker> {
        if self.workers.len() == WORKERS && !self.workers.contains_key(name) {
            self.is_partial = true;
            return None;
        }
        let worker = self.workers.entry(Arc::clone(name)).or_default();
        worker.queues.extend((worker.queues.len() < QUEUES).then(|| queue.clone()));
        Some(worker)
    }

    fn add(&mut self, Holding { queue, id, lease, worker, seconds, attempts }: Holding) {
        let most = if self.items < ITEMS.1 { ITEMS.0 } else { 1 };
        let Some(worker) = self.worker(&worker, &queue) else { return };
        let (held_ms, has_capacity) = (u64::from(seconds) * 1_000, worker.items.len() < most);
        worker.status.leased += 1;
        worker.items.insert(lease, HeldItem { queue: queue.to_string(), id, held_ms, attempts });
        match has_capacity {
            true => self.items += 1,
            false => drop(worker.items.pop_last()),
        }
    }
}

impl Watch {
    /// The workers of one queue, or of all that the viewer may read.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn workers(
        &self,
        viewer: &Viewer,
        only: Option<&Name>,
    ) -> Result<ListWorkersResponse, Refusal> {
        let wanted =
            |queue: &Name| only.is_none_or(|it| it == queue) && viewer.has(Right::Read, queue);
        let (mut table, mut next) = (Table::default(), Some((0, 0)));
        for _ in 0..LEASES.1 / LEASES.0 {
            let Some(after) = next else { break };
            let holdings;
            (holdings, next) =
                self.replica.read(move |it| it.holdings_after(after, LEASES.0)).await?;
            holdings.into_iter().filter(|it| wanted(&it.queue)).for_each(|it| table.add(it));
        }
        for (queue, name, asked) in self.askers.all().filter(|(queue, ..)| wanted(queue)) {
            if let Some(Worker { status: worker, .. }) = table.worker(name, queue) {
                let ago = milliseconds(asked.elapsed());
                worker.asked_ms = Some(worker.asked_ms.map_or(ago, |other| other.min(ago)));
            }
        }
        let named = |(name, Worker { status, queues, items }): (Arc<str>, Worker)| WorkerStatus {
            name: name.to_string(),
            queues: queues.iter().map(Name::to_string).collect(),
            items: items.into_values().collect(),
            ..status
        };
        Ok(ListWorkersResponse {
            time_ms: wall_clock(),
            serving: self.serves_since.is_some(),
            partial: table.is_partial || next.is_some(),
            workers: table.workers.into_iter().map(named).collect(),
        })
    }
}
