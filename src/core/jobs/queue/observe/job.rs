//! Finds one job by its key or its lease, outside the order of operations. Each function takes a bounded time.

use crate::core::jobs::queue::items::keys::HOLDS;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{Item, KeyStatus, Settings};

impl Queues {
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
