//! Whether jobs fit that come by a push, a commit or a move. What the same call removes makes room for them.

use std::collections::BTreeMap;

use super::Frozen;
use super::flows::Stage;
use super::overdraft::Credit;
use crate::core::jobs::queue::admission::questions::{Beside, Leeway, Load};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, Resource, prefix_of};

/// By how many jobs and bytes work that cannot wait can exceed a queue's own limits.
const BEYOND: [u64; 2] = [1_000, 16 << 20];

/// What a push or a commit would change.
pub(super) struct Commit<'a> {
    /// The new items of all queues.
    pub(super) comes: Load,
    /// The bytes that those need, with the new queues and with what queues take for their first jobs.
    pub(super) needed: u64,
    /// The queues that get them and exist, and the names of the others.
    pub(super) targets: &'a [QueueId],
    pub(super) new_queues: &'a [&'a str],
    pub(super) leaving: &'a [(QueueId, Load)],
    pub(super) beside: &'a Beside,
    /// Whether it acks jobs.
    pub(super) finishes: bool,
}

impl Frozen<'_> {
    /// Refuses a change that makes a queue grow beyond its own `max_items` or `max_bytes`. `batch` is for the refusal.
    pub(super) fn admit_to_queue(
        &self,
        queue: QueueId,
        [comes, goes]: [Load; 2],
        (batch, leeway): (u8, Leeway),
    ) -> Result<(), Rejection> {
        let Some(queue) = self.contents.queues.get(&queue) else { return Ok(()) };
        let (items, bytes) = (queue.settings().max_items, queue.settings().max_bytes);
        // A job that waits for its handler must not keep out that handler's follow-ups.
        let dead = queue.work().map_or([0; 2], |it| {
            [it.indexes.dead.len() + queue.behind_handlers(), it.dead_payload]
        });
        let [more_items, more_bytes] = match (leeway, dead) {
            (Leeway::None, _) => [0; 2],
            (Leeway::ForWork, dead) => dead,
            (Leeway::Beyond, [items, bytes]) => [items + BEYOND[0], bytes + BEYOND[1]],
        };
        let count = || queue.counts().iter().sum();
        if items > 0 && grows_beyond(count(), comes.items, goes.items, items + more_items) {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: false, limit: items });
        }
        let (comes, goes) = (comes.size.payload, goes.size.payload);
        if bytes > 0 && grows_beyond(queue.size().payload, comes, goes, bytes + more_bytes) {
            return Err(Rejection::QueueAtLimit { batch, of_bytes: true, limit: bytes });
        }
        Ok(())
    }

    /// Refuses more items than all queues together can have. They go to queues with these prefixes.
    pub(super) fn admit_items<'a>(
        &self,
        more: u64,
        mut prefixes: impl Iterator<Item = &'a str>,
    ) -> Result<(), Rejection> {
        let (total, limit) = (self.contents.items, self.limits.items);
        let fits = more == 0
            || total + more <= limit
            || prefixes
                .all(|prefix| self.counts_fit((prefix, Resource::Jobs), [total, more], limit));
        if fits { Ok(()) } else { Err(Rejection::ItemsFull { limit }) }
    }

    /// Refuses a push or a commit that does not fit the cluster.
    pub(super) fn admit_commit(&self, commit: &Commit<'_>) -> Result<(), Rejection> {
        let Commit { leaving, beside, .. } = *commit;
        let comes = commit.comes.size + beside.more;
        let goes: Load = leaving.iter().map(|(_, load)| *load).sum();
        let prefixes = commit.targets.iter().map(|queue| self.prefix_of(*queue));
        let prefixes = prefixes.chain(commit.new_queues.iter().map(|name| prefix_of(name)));
        self.admit_items(commit.comes.items.saturating_sub(goes.items), prefixes)?;
        match beside.spawner.filter(|_| self.paces_flows()) {
            Some(spawner) => self.admit_children(
                spawner,
                (commit.targets, commit.comes.items),
                comes.beyond(goes.size),
            )?,
            None => self.admit_growth(commit, comes, goes.size)?,
        }
        self.admit_queues(commit.new_queues, Size::default())?;
        if self.has_overdraft() && !self.fits_overdraft(commit) { Err(self.full()) } else { Ok(()) }
    }

    fn admit_growth(&self, commit: &Commit<'_>, comes: Size, goes: Size) -> Result<(), Rejection> {
        let Commit { targets, leaving, beside, .. } = *commit;
        // The flows of a full queue must go on, or it would never drain. A child pays for its result.
        if let Some((queue, _)) = beside.queues.iter().find(|(queue, _)| self.is_large(*queue)) {
            self.admit_saved(comes.beyond(goes), *queue, Stage::Begun)?;
        }
        // Otherwise commits could move the last tenth from small queues into a large one.
        let fills_large = targets.iter().any(|queue| self.is_large(*queue));
        let freed = leaving.iter().filter(|(queue, _)| !fills_large || self.is_large(*queue));
        let more = comes.beyond(freed.map(|(_, load)| load.size).sum());
        // A stage of a pipeline can make more than it takes. The overdraft bounds that.
        if self.has_overdraft() && commit.finishes && !fills_large {
            // Small queues that feed themselves or each other are never idle, and must drain too.
            let only_passes_on = commit.comes.items <= leaving.len() as u64
                && !leaving.iter().any(|(it, _)| self.is_large(*it));
            let fits = more.lean == 0
                || only_passes_on
                || targets.iter().all(|it| self.has_share_for_next_stage(more.lean, *it));
            return if fits { Ok(()) } else { Err(self.full()) };
        }
        self.admit(more, targets)?;
        commit.new_queues.iter().try_for_each(|name| self.admit_as_small(more, name))
    }

    /// Counts what queues take for their first jobs too. Only a call that finishes jobs can add to the overdraft.
    fn fits_overdraft(&self, commit: &Commit<'_>) -> bool {
        let comes = commit.needed + commit.beside.more.lean;
        if comes <= self.room_with(Credit::None) {
            return true;
        }
        let mut sources = BTreeMap::<QueueId, Load>::new();
        commit.leaving.iter().for_each(|(id, load)| *sources.entry(*id).or_default() += *load);
        let freed = |(id, load): (&QueueId, &Load)| {
            let emptied = self.contents.queues.get(id).filter(|queue| {
                queue.counts().iter().sum::<u64>() == load.items && !commit.targets.contains(id)
            });
            load.size.lean + emptied.map_or(0, |queue| queue.freed_by_last().lean)
        };
        let from_large = sources.keys().map(|id| self.is_large(*id)).max();
        let credit = match from_large.filter(|_| commit.finishes) {
            None => Credit::None,
            Some(true) => Credit::Backlog,
            Some(false) => Credit::Full,
        };
        comes.saturating_sub(sources.iter().map(freed).sum()) <= self.room_with(credit)
    }

    /// Refuses items that do not fit the queue to which they move. They free so much in the one that they leave.
    pub(super) fn admit_move(
        &self,
        [from, to]: [QueueId; 2],
        comes: Load,
        freed: Size,
    ) -> Result<(), Rejection> {
        self.admit_to_queue(to, [comes, Load::default()], (0, Leeway::None))?;
        // As in a commit, the last tenth must not go from small queues into a large one.
        let counts_as_freed = self.is_large(from) || !self.is_large(to);
        let more = if counts_as_freed { comes.size.beyond(freed) } else { comes.size };
        // The workers of the other queue may be the only ones that can make room.
        let drains = self.has_overdraft()
            && !self.is_large(to)
            && more.lean <= self.room_with(Credit::Lasting);
        if drains { Ok(()) } else { self.admit(more, &[to]) }
    }
}

fn grows_beyond(total: u64, comes: u64, goes: u64, limit: u64) -> bool {
    comes > goes && total + (comes - goes) > limit
}
