//! A push or a commit: all of it is planned and checked before anything changes.

use std::collections::BTreeSet;
use std::sync::Arc;

use crate::operation::work::{Content, JobReply, NewIds};
use crate::operation::{Name, QueueId, Rejection};
use crate::queue::bodies::Bodies;
use crate::queue::items::details::Details;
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
    name: &'a str,
    queue: Option<QueueId>,
    items: Vec<NewItem<'a>>,
    load: Load,
}

struct NewItem<'a> {
    pushed: &'a Content,
    /// What the state keeps of it.
    kept: Content,
    /// If it has options: those, and when it is due.
    options: Option<(Box<Details>, Option<u64>)>,
}

impl Queues {
    /// Acks the leases, then stores the items that are not skipped. Makes the queues.
    pub(in crate::queue) fn store<'a>(
        &mut self,
        acks: &[u64],
        batches: impl Iterator<Item = (&'a str, &'a [Content])>,
    ) -> Result<JobReply, Rejection> {
        let leaving = self.plan_acks(acks)?;
        let (plan, skipped) = self.plan_batches(batches, !acks.is_empty());
        self.check_queues(&plan, &leaving)?;
        self.check_cluster(&plan, &leaving)?;

        self.ack(acks);
        let (mut ids, batches) = (NewIds::default(), plan.len());
        for (first, batch) in ids.firsts.iter_mut().zip(plan) {
            *first = self.store_batch(batch);
        }
        for (place, name) in skipped {
            ids.skipped |= 1 << place;
            // This call may have made the queue.
            if let Some(queue) = self.find(name) {
                self.note(queue, |events| events.skipped += 1);
            }
        }
        let [first, ..] = ids.firsts;
        let is_simple = batches <= 1 && ids.skipped == 0;
        Ok(if is_simple { JobReply::Pushed { first } } else { JobReply::Stored(Box::new(ids)) })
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

    /// What each batch will store; and the skipped items, by their places in the call.
    ///
    /// The acks before it change no key: an item that runs holds its key exactly if its ack would keep it.
    fn plan_batches<'a>(
        &self,
        batches: impl Iterator<Item = (&'a str, &'a [Content])>,
        has_acks: bool,
    ) -> (Vec<Planned<'a>>, Vec<(usize, &'a str)>) {
        let (mut plan, mut skipped, mut keys) = (Vec::new(), Vec::new(), BTreeSet::new());
        let (mut last_body, mut places) = (self.bodies.last(), 0..);
        for (name, contents) in batches {
            let (queue, items) = (self.find(name), Vec::with_capacity(contents.len()));
            let mut batch = Planned { name, queue, items, load: Load::default() };
            for (pushed, place) in contents.iter().zip(&mut places) {
                let options = Details::of(pushed).map(|(details, due)| (Box::new(details), due));
                let details = options.as_ref().map(|(details, _)| details);
                if let Some(key) = details.and_then(|details| details.key.as_ref())
                    && (self.is_taken(queue, key) || !keys.insert((name, Arc::clone(key))))
                {
                    skipped.push((place, name));
                    continue;
                }
                // Stubs begin with the first limit.
                let kept = match self.memory {
                    Some(_) => Bodies::reduce(pushed, last_body + 1),
                    None => pushed.clone(),
                };
                last_body += u64::from(kept.stub().is_some());
                let size =
                    Size::of(&kept) + details.map(|it| it.options_size()).unwrap_or_default();
                let group = details.and_then(|it| it.group.as_ref());
                let size = size + self.size_of_new_group(queue, group, has_acks);
                batch.load.add(Load { items: 1, size });
                batch.items.push(NewItem { pushed, kept, options });
            }
            plan.push(batch);
        }
        (plan, skipped)
    }

    fn is_taken(&self, queue: Option<QueueId>, key: &Arc<str>) -> bool {
        queue.and_then(|id| self.queues.get(&id)).is_some_and(|queue| queue.is_taken(key))
    }

    /// What a group adds that no item of the queue names yet. The ack of a group's only item counts as freeing the group.
    fn size_of_new_group(
        &self,
        queue: Option<QueueId>,
        group: Option<&Arc<str>>,
        has_acks: bool,
    ) -> Size {
        let queue = queue.and_then(|id| self.queues.get(&id));
        let is_new = |name: &&Arc<str>| {
            queue.is_none_or(|it| it.items_of_group(name) <= u32::from(has_acks))
        };
        group.filter(is_new).map(|name| Size::of_group(name)).unwrap_or_default()
    }

    fn check_queues(
        &mut self,
        plan: &[Planned<'_>],
        leaving: &[(QueueId, Load)],
    ) -> Result<(), Rejection> {
        for (place, batch) in (0..).zip(plan) {
            let Some((id, queue)) = batch.queue.and_then(|id| self.queues.get_key_value(&id))
            else {
                continue;
            };
            let comes = sum(plan.iter().filter(|it| it.queue == batch.queue).map(|it| it.load));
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
        let targets = || plan.iter().filter_map(|batch| batch.queue);
        // Otherwise commits could move the last tenth from small queues into a large one.
        let fills_large = targets().any(|queue| self.is_large(queue));
        let freed = leaving.iter().filter(|(queue, _)| !fills_large || self.is_large(*queue));
        self.admit(comes.size.beyond(freed.map(|(_, load)| load.size).sum()), targets())?;
        let new: BTreeSet<_> =
            plan.iter().filter(|it| it.queue.is_none()).map(|it| it.name).collect();
        self.admit_queues(new.len() as u64, Size::default())
    }

    /// Gives the id of the first item; 0 if there is none.
    fn store_batch(&mut self, batch: Planned<'_>) -> u64 {
        let id = batch.queue.or_else(|| self.find(batch.name));
        let id = id.unwrap_or_else(|| self.make(Name::from(batch.name)));
        for item in &batch.items {
            if let Some(stub) = item.kept.stub() {
                self.bodies.add(stub, item.pushed.clone());
            }
        }
        self.note(id, |events| events.pushed += batch.load.items);
        let how = (self.least_id, self.is_lean());
        let first = self.change(id, |queue, _| {
            let items = batch.items.into_iter();
            items.map(|item| queue.push_content(item.kept, item.options, how)).min()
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
