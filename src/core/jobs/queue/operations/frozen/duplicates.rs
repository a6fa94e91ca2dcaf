//! With `keep_keys`, a key stands for work that is done once. A dead job has freed its key, so another job can have done that work.
//! From level 5 on, no retry and no move brings back such a *duplicate*.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::iter::successors;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::error::Error;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::Scope;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::{Link, State};
use crate::model::types::Level;

/// How far up a flow a retry looks.
const MOST_ANCESTORS: usize = 16;

/// A job that is about to come back: its id in the queue in which it died, its present id, and its record.
type Returning<'a> = (u64, u64, Cow<'a, ItemRecord>);

impl StoredQueue {
    /// Whether a push of the job that died here with this id would be skipped, or a later job with its key has succeeded or
    /// failed too. A dead job can outlast a kept key.
    fn has_used_key_of(&self, id: u64, record: &ItemRecord) -> bool {
        let key = record.scoped_key().filter(|_| self.settings().keeps_acked_keys());
        let Some(key) = key else { return false };
        if record.replaces() {
            return self.is_taken_frozen(&key, true)
                && self.replaceable(&key).is_none()
                && !self.is_kept_for_versions(&key, false);
        }
        let newest = self.keys().and_then(|it| it.newest_first(&key, Hold::Dead).next());
        let later = newest.filter(|it| *it > id);
        record.is_superseded()
            || self.is_taken_frozen(&key, false)
            || later.and_then(|it| self.record(it)).is_some_and(|it| {
                it.is_dead_of_failure()
                    || it.is_superseded()
                    || matches!(it.error, Error::CancelledAfter(_))
            })
    }
}

impl Queues {
    /// The duplicates among these items of a queue, which a retry names.
    pub(crate) fn dead_duplicates(&self, id: QueueId, items: &[u64]) -> BTreeSet<u64> {
        let can_have = |it: &&StoredQueue| it.settings().keeps_acked_keys() || it.flows().is_some();
        let Some(queue) = self.queues.get(&id).filter(can_have) else { return BTreeSet::new() };
        let jobs = items.iter().filter_map(|item| Some((*item, *item, queue.record(*item)?)));
        self.duplicates(queue, jobs.filter(|(.., it)| it.state() == State::Dead).collect())
    }

    /// The same for a move. Only the dead letters of its target can be any.
    pub(in crate::core::jobs::queue) fn duplicate_letters(
        &self,
        from: &StoredQueue,
        to: QueueId,
        items: &[u64],
    ) -> BTreeSet<u64> {
        let target = self.queues.get(&to).filter(|it| it.settings().keeps_acked_keys());
        let Some(target) = target else { return BTreeSet::new() };
        let letters = items.iter().filter_map(|item| {
            let mut record = from.record(*item)?;
            let died_as = |it: &ItemRecord| {
                Some(it.source().filter(|it| self.find(&it.queue) == Some(to))?.id)
            };
            let id = died_as(&record)?;
            // Only the newest letter with a key has the mark.
            let newest = record
                .scoped_key()
                .and_then(|key| from.record(from.keys()?.newest_first(&key, Hold::Waits).next()?));
            if newest.is_some_and(|it| it.is_superseded() && died_as(&it) > Some(id)) {
                record.to_mut().set_superseded(true);
            }
            Some((id, *item, record))
        });
        self.duplicates(target, letters.collect())
    }

    /// Gives their present ids. Of the jobs that share a key, only the newest comes back.
    fn duplicates(&self, queue: &StoredQueue, mut jobs: Vec<Returning<'_>>) -> BTreeSet<u64> {
        let (mut found, mut chosen) = (BTreeSet::new(), BTreeMap::<_, Vec<Scope>>::new());
        if self.level < Level::V0_6 {
            return found;
        }
        jobs.sort_by_key(|(id, item, _)| (*id, *item));
        jobs.dedup_by_key(|(_, item, _)| *item);
        for (id, item, record) in jobs.into_iter().rev() {
            let is_once = queue.settings().keeps_acked_keys() && !record.replaces();
            if queue.has_used_key_of(id, &record) || self.descends_from_duplicate(&record) {
                found.insert(item);
            } else if let Some(key) = record.scoped_key().filter(|_| is_once) {
                let scopes = chosen.entry(key.name).or_default();
                if scopes.iter().any(|it| it.meets(key.scope)) {
                    found.insert(item);
                } else {
                    scopes.push(key.scope);
                }
            }
        }
        found
    }

    /// A retry of a flow begins with its deepest jobs. Those would repeat the work of the flow that has used the key.
    fn descends_from_duplicate(&self, record: &ItemRecord) -> bool {
        self.ancestors(record).any(|(Link { queue, id }, it)| {
            it.state() == State::Dead
                && self.queues.get(&queue).is_some_and(|queue| queue.has_used_key_of(id, &it))
        })
    }

    /// A job's nearest ancestors, its parent first.
    pub(in crate::core::jobs::queue) fn ancestors(
        &self,
        record: &ItemRecord,
    ) -> impl Iterator<Item = (Link, Cow<'_, ItemRecord>)> {
        let parent_of = move |child: &ItemRecord| {
            let link = child.parent()?;
            Some((link, self.record_of(link)?))
        };
        successors(parent_of(record), move |(_, it)| parent_of(it)).take(MOST_ANCESTORS)
    }
}
