//! A child whose key is kept does not run. It stands for the job that has that key.
//!
//! If that job has finished, the child is skipped, and leaves a *stand-in* among its parent's results. The called replica
//! replaces that by the job's kept result, so the reader's permissions count. Otherwise the child has failed: its parent must
//! not go on before the work is done, and a wait could deadlock two flows.

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::flows::{Fate, Shift};
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::kept_keys::Keeping;
use crate::core::jobs::queue::items::keys::ROLES;
use crate::core::jobs::queue::items::life::deaths::Canceller;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::operations::new_items::NewBatch;
use crate::core::jobs::queue::operations::results::NewResults;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::core::jobs::queue::state::totals::Shared;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{Handled, Link};

/// At how many jobs with its key a child looks. Kept keys let few of them in.
const MOST_HOLDERS: usize = 16;

impl StoredQueue {
    /// A new child fails without a handler: what that would undo is the holder's work.
    pub(in crate::core::jobs::queue) fn fail_for_key(
        &mut self,
        id: u64,
        holder: u64,
        clock: u64,
        shared: &mut Shared<'_>,
    ) {
        self.with_work(|work, ready| work.end_life(ready, id, clock, Some(Canceller::Parent)));
        self.change_record(id, |record| {
            record.error = Error::KeyHeld(holder);
            record.change_life(|life| life.ended_with_parent = false);
        });
        shared.recorder.of_item(EventKind::Dead, self, id);
    }
}

impl Queues {
    /// The job that has a taken key, unless it has finished. The parent's own live children do not count, because it joins them.
    pub(in crate::core::jobs::queue) fn unfinished_holder(
        &self,
        id: QueueId,
        (key, keeping): (&Key, Keeping),
        parent: Link,
    ) -> Option<u64> {
        let queue = self.queues.get(&id)?;
        let kept = queue.keys()?.kept.of(key);
        let is_foreign =
            |job: &u64| queue.record(*job).is_some_and(|it| it.parent() != Some(parent));
        let live = queue.live_with(key).take(MOST_HOLDERS).find(is_foreign);
        if !keeping.is_window {
            return live.filter(|_| kept.is_empty());
        }
        // The job that has opened the window can be dead, also as a letter, or under a later id.
        let first_id = |job: Link| Some(self.record_of(job)?.first_id(job.id));
        let dead = || self.dead_with(id, key, &ROLES).into_iter().filter_map(first_id);
        live.or_else(|| dead().find(|job| kept.iter().any(|it| it.id == *job)))
    }

    /// If this dead child leaves nothing behind, and its key is taken: the job that has it, unless that has finished.
    pub(super) fn holder_for(&self, job: Link, child: &ItemRecord) -> Option<Option<u64>> {
        let is_handled = !matches!(child.life().handler, Handled::Pending | Handled::Failed);
        let parent = child.parent().filter(|_| is_handled && !child.has_children())?;
        let (queue, key) = self.queues.get(&job.queue).zip(child.scoped_key())?;
        let has_opened = queue.keys()?.kept.of(&key).iter().any(|it| it.id == job.id);
        let keeping = queue.keeping_of(child).filter(|it| !(it.is_window && has_opened))?;
        let is_taken = queue.is_taken(&key, false, Some(keeping));
        is_taken.then(|| self.unfinished_holder(job.queue, (&key, keeping), parent))
    }

    /// Children are about to be removed. A window that one has opened would let its successor pass for done.
    pub(super) fn close_windows(&mut self, id: QueueId, jobs: &[u64]) {
        let Some(queue) = self.queues.get(&id).filter(|it| it.flows().is_some()) else { return };
        let Some(keys) = queue.keys().filter(|it| !it.kept.is_empty()) else {
            return;
        };
        let opened = |job: &u64| {
            let key = queue.record(*job).filter(|it| it.parent().is_some())?.scoped_key()?;
            keys.kept.of(&key).iter().any(|it| it.id == *job).then_some(key)
        };
        for key in Vec::from_iter(jobs.iter().filter_map(opened)) {
            self.change(id, |queue, _| queue.with_work(|work, _| work.indexes.free_key(&key)));
        }
    }

    /// The stand-ins of the skipped children of a call, and the memory that they need.
    pub(in crate::core::jobs::queue::operations) fn plan_stand_ins(
        &self,
        batches: &[NewBatch<'_>],
    ) -> (NewResults, Size) {
        let (mut all, mut size) = (NewResults::new(), Size::default());
        for NewBatch { target, items, .. } in batches {
            let Some(parent) = target.spawner().filter(|_| !self.is_frozen()) else { continue };
            let skipped = items.iter().filter(|it| it.is_skipped());
            for stand_in in
                skipped.filter_map(|it| Some(it.pushed.stand_in(target.name, it.pushed.label()?)))
            {
                size += Size::of_result(&stand_in) + Size::of_parents(all.is_empty().into());
                all.entry(parent).or_default().push((stand_in.clone(), stand_in));
            }
        }
        (all, size)
    }

    /// A child has returned with its parent, but another job has done its work meanwhile. It has paid ahead for its result.
    pub(super) fn skip_returned(&mut self, job: Link, record: &ItemRecord) {
        let (Some(parent), Some(queue)) = (record.parent(), self.queues.get(&job.queue)) else {
            return;
        };
        let content = record.value.content();
        let label = record.life().label.or_else(|| content.label());
        let stand_in = label.map(|it| content.stand_in(&queue.name.to_string(), it));
        self.remove_items(job.queue, &[job.id], EventKind::Removed);
        // As skipped, it would stay among the bad ones, and a join that has allowed its failure would not be judged again.
        self.untold.add(parent, Shift::of(1, Some(Fate::Removed), Fate::Done));
        let is_there = self.record_of(parent).is_some_and(|it| it.children().is_some());
        let results = stand_in.filter(|_| is_there).map(|it| (parent, vec![(it.clone(), it)]));
        self.store_results(results.into_iter().collect());
    }
}
