//! Finds one job by its id, its key or its lease, outside the order of operations. Each function takes a bounded time.

use std::cmp::Reverse;

use crate::core::jobs::queue::items::keys::HOLDS;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Archive, By, Cause, Item, KeyStatus, Link, Settings, State};

/// A job that a caller names by an id or a key.
pub(crate) struct Named {
    pub link: Link,
    /// As its present queue has it. For a dead letter, that is not the one that the caller has named.
    pub item: Item,
}

impl Queues {
    /// The jobs with this id or key, also as dead letters, the newest first. Of the dead ones, a cancel means only those that
    /// a plain retry would take.
    pub(crate) fn named_jobs(&self, name: &Name, by: &By, to_cancel: bool) -> Vec<Named> {
        let Some((id, queue)) = self.id_of(name).zip(self.named(name)) else { return Vec::new() };
        let live =
            if let By::Id(job) = by { vec![queue.present_id(*job)] } else { queue.live_by(by) };
        let lives = |job: &u64| queue.state_of(*job).is_some_and(|(state, _)| state != State::Dead);
        let live = live.into_iter().filter(lives).map(|job| Link { queue: id, id: job });
        let mut dead = self.dead_jobs(id, by);
        dead.retain(|job| self.record_of(*job).is_some_and(|it| it.life().retry.is_none()));
        let newest = dead.first().copied();
        let has_failed = |job: &Link| {
            self.record_of(*job)
                .is_some_and(|it| it.cause() == Some(Cause::Failed) && !it.is_superseded())
        };
        dead.retain(|job| !to_cancel || has_failed(job));
        let mut all = Vec::from_iter(live.chain(dead));
        all.extend(newest.filter(|_| all.is_empty()));
        all.sort_by_cached_key(|job| {
            Reverse(self.record_of(*job).map_or(job.id, |it| it.first_id(job.id)))
        });
        let named = |link: Link| {
            Some(Named { link, item: self.queues.get(&link.queue)?.item(link.id, self.clock)? })
        };
        all.into_iter().filter_map(named).collect()
    }

    /// The job of a queue that has this id, or was sent with it.
    pub(crate) fn job_by_id(&self, name: &Name, id: u64) -> Option<Item> {
        let queue = self.named(name)?;
        queue.item(queue.present_id(id), self.clock)
    }

    /// The dead letter in a queue that died in `source` with this id.
    pub(crate) fn letter(&self, name: &Name, source: &Name, died_as: u64) -> Option<Item> {
        let queue = self.named(name)?;
        queue.item(queue.letter_of(source, died_as)?, self.clock)
    }

    /// The newest wanted item with a key whose scope meets this one. A superseded item hides the dead ones before it.
    pub(crate) fn newest_with_key(
        &self,
        name: &Name,
        (key, scope): (&str, Option<&str>),
        is_wanted: impl Fn(&Item) -> bool,
    ) -> Option<Item> {
        let (queue, key) = (self.named(name)?, Key::new(key, scope));
        let keys = queue.keys()?;
        let newest = HOLDS.into_iter().filter_map(|hold| {
            let ids = keys.newest_first(&key, hold).take(MAX_TOUCHED);
            ids.filter_map(|id| queue.item(id, self.clock)).find(&is_wanted)
        });
        let counts = |item: &Item| queue.record(item.id).is_some_and(|it| !it.is_superseded());
        newest.filter(counts).max_by_key(|item| item.id)
    }

    /// What `GetKey` would answer.
    pub(crate) fn status_of_key(&self, name: &Name, key: &str, scope: Option<&str>) -> KeyStatus {
        let status = self.named(name).map(|it| it.key_status(&Key::new(key, scope), self.clock));
        status.unwrap_or_default()
    }

    /// The job whose last lease this is.
    pub(crate) fn job_of_lease(&self, lease: u64) -> Option<Item> {
        let (queue, id) = self.leases.get(lease)?;
        self.queues.get(&queue)?.item(id, self.clock)
    }

    /// The archive of the job whose lease counts, or of the dead job that it handles.
    pub(crate) fn archive_of(&self, lease: u64, of_failure: bool) -> Option<Archive> {
        let (queue, id) = self.leases.get(lease)?;
        let queue = self.queues.get(&queue)?;
        queue.record(id).filter(|it| it.is_claimed_by(lease))?;
        let own = || Some(queue.item(id, self.clock)?.flow?.saved?.archive);
        Some(
            if of_failure { queue.dead_steps(id).map(|it| it.1) } else { own() }
                .unwrap_or_default(),
        )
    }

    /// Whether the job with this lease was cancelled, and its worker has not said that it has stopped.
    pub(crate) fn is_stopping(&self, lease: u64) -> bool {
        let job = self.leases.get(lease);
        job.and_then(|(queue, id)| self.queues.get(&queue)?.stop_of(id)).is_some()
    }

    /// Where a queue's dead jobs go.
    pub(crate) fn dead_queue_of(&self, name: &Name) -> Option<Name> {
        self.named(name)?.texts()?.dead_queue.as_deref().map(Name::from)
    }

    /// A queue's settings as they would be without its overrides.
    pub(crate) fn settings_beneath(&self, name: &Name) -> Option<Settings> {
        let queue = self.named(name)?;
        let settings = queue.settings();
        Some(queue.texts().map_or(*settings, |it| it.beneath(settings).0))
    }
}
