//! Today's admission.
//!
//! ```text
//! lines    the rule
//! mod      the limits that follow from the replicas' memory M, and which work each question is about
//! commits  the same for a call with several batches
//! turns    which parent goes first
//! leases   the share of running jobs
//! ```

mod commits;
mod leases;
mod lines;
mod turns;

use self::lines::{Change, SHARE_OF_LARGE, percent};
use super::questions::{Commit, HandOutRoom, Leeway, Load, Questions, Work};
use super::{Budget, Contents};
use crate::core::jobs::queue::limits::Limits;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, Resource, is_internal, most_for_all, prefix_of};

/// The part of M that queues and items can take. A copy needs a second state.
const FOR_ITEMS: u64 = 3;
/// A small queue holds at most this part of it.
const SMALL: u64 = 100;
/// The part of M that leases always have, so that workers can drain full queues.
const FOR_LEASES: u64 = 32;
/// The part of M that notes always have. They can take more until the state has this part.
const FOR_NOTES: u64 = 32;
const WITH_NOTES: u64 = 4;
/// The answers of named requests have this part.
const FOR_ANSWERS: u64 = 16;
/// By how many jobs and bytes work that cannot wait can exceed a queue's own limits.
const BEYOND: [u64; 2] = [1_000, 16 << 20];

/// The most that a state takes whose limits follow from this memory, in bytes. The overdraft and the runs that removals
/// cut come on top: a replica's slack covers them.
pub(crate) fn largest_state(memory: u64) -> u64 {
    [FOR_ITEMS, FOR_LEASES, FOR_NOTES, FOR_ANSWERS].iter().map(|part| memory / part).sum()
}

pub(in crate::core::jobs::queue) struct Rules<'a> {
    budget: &'a Budget,
    limits: &'a Limits,
    contents: Contents<'a>,
}

impl<'a> Rules<'a> {
    pub(super) fn new(budget: &'a Budget, limits: &'a Limits, contents: Contents<'a>) -> Self {
        Self { budget, limits, contents }
    }

    /// M, for all but the kept answers. Callers rely on those, however full the disks are.
    fn memory(&self) -> u64 {
        self.budget.memory.unwrap_or_default().min(self.budget.disk_limit.unwrap_or(u64::MAX))
    }

    /// What all queues together can take, in bytes.
    fn all(&self) -> u64 {
        self.memory() / FOR_ITEMS
    }

    /// What they take of that. Leases within their own share take nothing.
    fn taken(&self) -> u64 {
        self.used() - self.contents.size.leases.min(self.memory() / FOR_LEASES)
    }

    /// The most that a small queue holds, in bytes.
    pub(in crate::core::jobs::queue) fn small(&self) -> u64 {
        self.all() / SMALL
    }

    fn size_of(&self, queue: QueueId) -> Size {
        self.contents.queues.get(&queue).map(|queue| queue.size()).unwrap_or_default()
    }

    fn prefix_of(&self, queue: QueueId) -> &str {
        self.contents.queues.get(&queue).map_or("", |queue| queue.name.prefix())
    }

    /// One that adds nothing yet.
    fn change(&self, queue: QueueId) -> Change<'_> {
        Change { prefix: self.prefix_of(queue), queue: Some(queue), ..Change::default() }
    }

    /// So much more that is passed on to a queue.
    fn passed_on(&self, queue: QueueId, comes: Size) -> Change<'_> {
        Change { comes, of_its_kind: self.backlog_of(queue), ..self.change(queue) }
    }

    /// About what the jobs of a queue take that are not dead. Only those make room by themselves.
    fn backlog_of(&self, queue: QueueId) -> Size {
        let Some(queue) = self.contents.queues.get(&queue) else { return Size::default() };
        let (counts @ [.., dead], size) = (queue.counts(), queue.size());
        let all: u64 = counts.iter().sum();
        let live = |bytes: u64| bytes.checked_div(all).unwrap_or(0) * (all - dead);
        Size { lean: live(size.lean), payload: live(size.payload), ..Size::default() }
    }

    /// What the flows of a queue take. Their payload is not counted apart, so all of it can be theirs.
    fn saved_in(&self, queue: QueueId) -> Size {
        let Size { flows, payload, .. } = self.size_of(queue);
        Size { lean: flows, payload, ..Size::default() }
    }

    /// Refuses more items than all queues together can have. They go to queues with these prefixes.
    fn admit_items<'b>(
        &self,
        more: u64,
        mut prefixes: impl Iterator<Item = &'b str>,
    ) -> Result<(), Rejection> {
        let (total, limit) = (self.contents.items, self.limits.items);
        let fits = more == 0
            || total + more <= limit
            || prefixes.all(|it| self.counts_fit((it, Resource::Jobs), [total, more], limit));
        if fits { Ok(()) } else { Err(Rejection::ItemsFull { limit }) }
    }

    /// The same for queues.
    fn admit_queues(&self, prefix: &str, more: u64) -> Result<(), Rejection> {
        let (total, limit) = (self.contents.queues.len() as u64, self.limits.queues);
        let fits = self.counts_fit((prefix, Resource::Queues), [total, more], limit);
        if fits { Ok(()) } else { Err(self.no_more_queues()) }
    }

    fn no_more_queues(&self) -> Rejection {
        Rejection::QueuesFull { limit: self.limits.queues.min(self.contents.queues.len() as u64) }
    }

    /// Workers make the queues for their results, so the quota of queues does not refuse those.
    fn admit_queues_to_quota<'b>(
        &self,
        prefix: &str,
        new: impl Iterator<Item = &'b str>,
        batch: u8,
    ) -> Result<(), Rejection> {
        let more = new.filter(|name| !is_internal(name)).count() as u64;
        self.admit_to_quota((prefix, Resource::Queues), more, batch)
    }
}

impl Questions for Rules<'_> {
    fn used(&self) -> u64 {
        self.contents.size.with_leases()
    }

    fn limit(&self) -> u64 {
        percent(self.all(), SHARE_OF_LARGE)
    }

    fn overdrawn(&self) -> u64 {
        self.line_of_all().owed()
    }

    fn most_notes(&self) -> u64 {
        (self.memory() / WITH_NOTES).saturating_sub(self.used()).max(self.memory() / FOR_NOTES)
    }

    fn most_answers(&self) -> Option<u64> {
        // Nothing removes answers, so they alone must never fill a small disk.
        Some((self.budget.memory? / FOR_ANSWERS).min(self.memory()))
    }

    fn room_for_tasks(&self, needed: u64) -> u64 {
        self.limit().saturating_sub(self.used() + needed)
    }

    fn room_for_hand_outs(&self, queue: QueueId) -> Option<HandOutRoom> {
        let (for_leases, for_records) =
            (self.room_for_leases(queue), self.room_for_integers(queue));
        let counted = |size: Size| size.integers;
        (for_leases > 0).then_some(HandOutRoom {
            for_leases,
            for_records,
            counted,
            lets_overtake: true,
        })
    }

    fn admits_small_queues(&self) -> bool {
        self.taken() + Size::QUEUE.lean <= self.all()
    }

    fn has_many_flows(&self, queue: QueueId) -> bool {
        !self.is_roomy(&[self.change(queue)], 2)
    }

    fn counts_fit(&self, held: (&str, Resource), [total, more]: [u64; 2], limit: u64) -> bool {
        let most = || most_for_all(self.contents.holdings.of(held.0).of(held.1) + more, limit);
        total + more <= limit || most().is_some_and(|most| total + more <= most)
    }

    fn admit_to_queue(
        &self,
        queue: QueueId,
        [comes, goes]: [Load; 2],
        (batch, leeway): (u8, Leeway),
    ) -> Result<(), Rejection> {
        let Some(queue) = self.contents.queues.get(&queue) else { return Ok(()) };
        let (items, bytes) = (queue.settings().max_items, queue.settings().max_bytes);
        let dead = queue.work().map_or([0; 2], |it| [it.indexes.dead.len(), it.dead_payload]);
        // A job that waits for its handler must not keep out that handler's follow-ups.
        let [more_items, more_bytes] = match (leeway, [dead[0] + queue.behind_handlers(), dead[1]])
        {
            (Leeway::None, _) => [0; 2],
            (Leeway::ForWork, dead) => dead,
            (Leeway::Beyond, [items, bytes]) => [items + BEYOND[0], bytes + BEYOND[1]],
        };
        let exceeds = |held: u64, [comes, goes]: [u64; 2], most: u64| {
            comes > goes && held + (comes - goes) > most
        };
        let (count, payloads) =
            (|| queue.counts().iter().sum(), [comes.size.payload, goes.size.payload]);
        if items > 0 && exceeds(count(), [comes.items, goes.items], items + more_items) {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: false, limit: items });
        }
        if bytes > 0 && exceeds(queue.size().payload, payloads, bytes + more_bytes) {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: true, limit: bytes });
        }
        Ok(())
    }

    fn admit_to_quota(
        &self,
        (prefix, resource): (&str, Resource),
        more: u64,
        batch: u8,
    ) -> Result<(), Rejection> {
        let held = || self.contents.holdings.of(prefix).of(resource);
        match self.contents.quotas.of(prefix, resource) {
            Some(limit) if more > 0 && held() + more > limit => {
                Err(Rejection::OverQuota { batch, resource, limit })
            }
            _ => Ok(()),
        }
    }

    fn admit_commit(&self, commit: &Commit<'_>) -> Result<(), Rejection> {
        self.admit_sizes(commit)?;
        self.admit_counts(commit)
    }

    fn admit_integer(&self, queue: QueueId) -> Result<(), Rejection> {
        self.admit_items(1, [self.prefix_of(queue)].into_iter())?;
        self.admit(Work::New, &[Change { comes: Size::INTEGER, ..self.change(queue) }])
    }

    fn admit_move(
        &self,
        [from, to]: [QueueId; 2],
        comes: Load,
        goes: Size,
    ) -> Result<(), Rejection> {
        self.admit_to_queue(to, [comes, Load::default()], (0, Leeway::None))?;
        let leaves = Change { goes, ..self.change(from) };
        self.admit(Work::PassedOn, &[self.passed_on(to, comes.size), leaves])
    }

    fn admit_saved(&self, comes: Size, queue: QueueId, work: Work) -> Result<(), Rejection> {
        self.admit(
            work,
            &[Change { comes, of_its_kind: self.saved_in(queue), ..self.change(queue) }],
        )
    }

    fn admit_handler(&self, size: Size, queue: QueueId) -> Result<(), Rejection> {
        self.admit_items(1, [self.prefix_of(queue)].into_iter())?;
        self.admit_saved(size, queue, Work::PassedOn)
    }

    fn admit_queue(&self, name: &str, content: Size) -> Result<(), Rejection> {
        self.admit_queues_to_quota(prefix_of(name), [name].into_iter(), 0)?;
        self.admit_queues(prefix_of(name), 1)?;
        let admitted = match is_internal(name) {
            true => self.admit_settings(Size::QUEUE + content, name),
            false => self.admit_to(Size::QUEUE + content, (None, name)),
        };
        admitted.map_err(|it| if it == self.full() { self.no_more_queues() } else { it })
    }

    /// Draining can need them: a worker's declarations, or an operator's override. But no worker frees them, so they get only half.
    fn admit_settings(&self, comes: Size, name: &str) -> Result<(), Rejection> {
        let (prefix, of_its_kind) = (prefix_of(name), Size::ENDLESS);
        self.admit(Work::Beginning, &[Change { prefix, comes, of_its_kind, ..Change::default() }])
    }

    fn admit_to(
        &self,
        comes: Size,
        (queue, name): (Option<QueueId>, &str),
    ) -> Result<(), Rejection> {
        self.admit(
            Work::New,
            &[Change { prefix: prefix_of(name), queue, comes, ..Change::default() }],
        )
    }

    /// A removal is how a prefix gets back within its lines, so only that of all queues holds.
    fn admit_cuts(&self, size: Size) -> Result<(), Rejection> {
        if size.lean <= self.line_of_all().below() { Ok(()) } else { Err(self.full()) }
    }
}
