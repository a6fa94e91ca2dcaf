//! A push or a commit: all of it is planned and checked before anything changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::new_items::NewBatch;
use crate::operation::work::job_event::EventKind;
use crate::operation::work::{Content, JobReply, NewIds};
use crate::operation::{Name, QueueId, Rejection};
use crate::queue::bodies::Bodies;
use crate::queue::memory::size::Size;
use crate::queue::{Queues, StoredQueue};

/// A number of items, and what they count for.
#[derive(Clone, Copy, Default)]
pub(in crate::queue) struct Load {
    pub(in crate::queue) items: u64,
    pub(in crate::queue) size: Size,
}

impl Load {
    fn add(&mut self, other: Self) {
        self.items += other.items;
        self.size += other.size;
    }
}

/// What a batch will store.
struct Planned<'a> {
    new: NewBatch<'a>,
    /// What the state keeps of each item that is not skipped.
    kept: Vec<Content>,
    load: Load,
}

impl Queues {
    /// Acks the leases, then stores the items that are not skipped. Makes the queues.
    pub(in crate::queue) fn store<'a>(
        &mut self,
        acks: &[u64],
        batches: impl Iterator<Item = (&'a str, &'a [Content])>,
    ) -> Result<JobReply, Rejection> {
        let mut leaving = self.plan_acks(acks)?;
        let batches = self.judge_keys(batches);
        let replaced: Vec<_> = batches.iter().flat_map(NewBatch::replaced).collect();
        leaving.extend(replaced.iter().filter_map(|(id, item)| {
            let queue = self.queues.get(id)?;
            Some((*id, Load { items: 1, size: queue.freed_by_removal(&*queue.record(*item)?) }))
        }));
        let plan = self.plan_batches(batches, !leaving.is_empty());
        self.check_queues(&plan, &leaving)?;
        self.check_cluster(&plan, &leaving)?;

        self.ack(acks);
        for (queue, item) in replaced {
            self.remove_items(queue, &[item], EventKind::Replaced);
        }
        let (mut ids, batches) = (NewIds::default(), plan.len());
        let mut skipped = Vec::new();
        let items = plan.iter().flat_map(|it| it.new.items.iter().map(|item| (it.new.name, item)));
        for (place, (name, item)) in items.enumerate().filter(|(_, (_, it))| it.is_skipped()) {
            ids.skipped |= 1 << place;
            skipped.push((name, item.pushed));
        }
        for (first, batch) in ids.firsts.iter_mut().zip(plan) {
            *first = self.store_batch(batch);
        }
        skipped.into_iter().for_each(|(name, pushed)| self.note_skipped(name, pushed));
        let [first, ..] = ids.firsts;
        let is_simple = batches <= 1 && ids.skipped == 0;
        Ok(if is_simple { JobReply::Pushed { first } } else { JobReply::Stored(Box::new(ids)) })
    }

    fn note_skipped(&mut self, name: &str, pushed: &Content) {
        // This call may have made the queue.
        let Some((id, queue)) = self.find(name).and_then(|id| self.queues.get_key_value(&id))
        else {
            return;
        };
        self.recorder.aim(self.sequence, *id);
        self.recorder.skipped(queue, pushed);
        self.note(*id, |events| events.skipped += 1);
    }

    /// What leaves its queue with each ack.
    fn plan_acks(&self, acks: &[u64]) -> Result<Vec<(QueueId, Load)>, Rejection> {
        let mut seen = BTreeSet::new();
        let plan = |(place, lease): (u8, &u64)| {
            let item = self.leases.get(*lease).filter(|_| seen.insert(*lease));
            let freed = item.and_then(|(queue, id)| {
                let size = self.queues.get(&queue)?.freed_by_ack(id, *lease)?;
                Some((queue, Load { items: 1, size }))
            });
            freed.ok_or(Rejection::LeaseLost { place })
        };
        (0..).zip(acks).map(plan).collect()
    }

    /// What each batch will store. `some_leave` says whether the call also acks or replaces items.
    fn plan_batches<'a>(&self, batches: Vec<NewBatch<'a>>, some_leave: bool) -> Vec<Planned<'a>> {
        let mut last_body = self.bodies.last();
        let plan = |new: NewBatch<'a>| {
            let (mut all, mut load) = (Vec::with_capacity(new.items.len()), Load::default());
            for item in new.items.iter().filter(|item| !item.is_skipped()) {
                // Stubs begin with the first limit.
                let kept = match self.memory {
                    Some(_) => Bodies::reduce(item.pushed, last_body + 1),
                    None => item.pushed.clone(),
                };
                last_body += u64::from(kept.stub().is_some());
                let mut size = Size::of(&kept);
                if let Some((details, _)) = &item.options {
                    size += details.options_size();
                    size += self.size_of_new_group(new.queue, details.group.as_ref(), some_leave);
                }
                load.add(Load { items: 1, size });
                all.push(kept);
            }
            Planned { new, kept: all, load }
        };
        batches.into_iter().map(plan).collect()
    }

    /// What a group adds that no item of the queue names yet. If a group's only item leaves, that counts as freeing the group.
    fn size_of_new_group(
        &self,
        queue: Option<QueueId>,
        group: Option<&Arc<str>>,
        some_leave: bool,
    ) -> Size {
        let queue = queue.and_then(|id| self.queues.get(&id));
        let is_new = |name: &&Arc<str>| {
            queue.is_none_or(|it| it.items_of_group(name) <= u32::from(some_leave))
        };
        group.filter(is_new).map(|name| Size::of_group(name)).unwrap_or_default()
    }

    fn check_queues(
        &mut self,
        plan: &[Planned<'_>],
        leaving: &[(QueueId, Load)],
    ) -> Result<(), Rejection> {
        for (place, batch) in (0..).zip(plan) {
            let Some((id, queue)) = batch.new.queue.and_then(|id| self.queues.get_key_value(&id))
            else {
                continue;
            };
            let comes =
                sum(plan.iter().filter(|it| it.new.queue == batch.new.queue).map(|it| it.load));
            let goes = sum(leaving.iter().filter(|(of, _)| of == id).map(|(_, load)| *load));
            if let Err(refusal) = queue.admit(comes, goes, place) {
                self.note(*id, |events| events.refused += comes.items);
                return Err(refusal);
            }
        }
        Ok(())
    }

    fn check_cluster(
        &self,
        plan: &[Planned<'_>],
        leaving: &[(QueueId, Load)],
    ) -> Result<(), Rejection> {
        let comes = sum(plan.iter().map(|batch| batch.load));
        let goes = sum(leaving.iter().map(|(_, load)| *load));
        if grows_beyond(self.items, comes.items, goes.items, self.limits.items) {
            return Err(Rejection::ItemsFull { limit: self.limits.items });
        }
        let targets = || plan.iter().filter_map(|batch| batch.new.queue);
        // Otherwise commits could move the last tenth from small queues into a large one.
        let fills_large = targets().any(|queue| self.is_large(queue));
        let freed = leaving.iter().filter(|(queue, _)| !fills_large || self.is_large(*queue));
        self.admit(comes.size.beyond(freed.map(|(_, load)| load.size).sum()), targets())?;
        let new: BTreeSet<_> =
            plan.iter().filter(|it| it.new.queue.is_none()).map(|it| it.new.name).collect();
        self.admit_queues(new.len() as u64, Size::default())
    }

    /// Gives the id of the first item; 0 if there is none.
    fn store_batch(&mut self, Planned { new, kept, load }: Planned<'_>) -> u64 {
        let id = new.queue.or_else(|| self.find(new.name));
        let id = id.unwrap_or_else(|| self.make(Name::from(new.name)));
        self.note(id, |events| events.pushed += load.items);
        let how = (self.least_id, self.is_lean());
        let first = self.change(id, |queue, shared| {
            let items = new.items.into_iter().filter(|item| !item.is_skipped());
            let ids = items.zip(kept).map(|(item, kept)| {
                if let Some(stub) = kept.stub() {
                    shared.bodies.add(stub, item.pushed.clone());
                }
                let id = queue.line().next_id().max(how.0);
                shared.recorder.pushed(&queue.name, id, item.pushed, item.options.as_ref());
                queue.push_content(kept, item.options, how)
            });
            ids.min()
        });
        first.flatten().unwrap_or(0)
    }
}

impl StoredQueue {
    /// Refuses a change that makes the queue grow beyond one of its limits. `batch` is for the refusal.
    pub(in crate::queue) fn admit(
        &self,
        comes: Load,
        goes: Load,
        batch: u8,
    ) -> Result<(), Rejection> {
        let (items, bytes) = (self.settings().max_items, self.settings().max_bytes);
        if items > 0 && grows_beyond(self.counts().iter().sum(), comes.items, goes.items, items) {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: false, limit: items });
        }
        if bytes > 0
            && grows_beyond(self.size().payload, comes.size.payload, goes.size.payload, bytes)
        {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: true, limit: bytes });
        }
        Ok(())
    }
}

fn grows_beyond(total: u64, comes: u64, goes: u64, limit: u64) -> bool {
    comes > goes && total + (comes - goes) > limit
}

fn sum(loads: impl Iterator<Item = Load>) -> Load {
    let mut all = Load::default();
    loads.for_each(|load| all.add(load));
    all
}
