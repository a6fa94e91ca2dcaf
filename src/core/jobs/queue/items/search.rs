//! Finds items of a queue: by state, by key, and page by page. One operation looks at [`MAX_TOUCHED`] items at most.

use super::StoredQueue;
use super::scopes::Key;
use crate::model::operation::QueueId;
use crate::model::operation::work::QueueSummary;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{By, Item, State};

impl StoredQueue {
    /// The queue as callers see it.
    pub(in crate::core::jobs::queue) fn report(&self, id: QueueId) -> QueueSummary {
        let (name, settings, counts) = (self.name.clone(), *self.settings(), self.counts());
        let texts = self.texts().cloned();
        let (children, waiting, waiting_for_signals) = self
            .flows()
            .map_or((0, 0, 0), |it| (it.children.len(), it.waiting.len(), it.timeouts.len()));
        let waiting_parents = waiting - waiting_for_signals;
        let bytes = self.size().payload;
        QueueSummary {
            name,
            id,
            settings,
            texts,
            counts,
            bytes,
            children,
            waiting_parents,
            waiting_for_signals,
        }
    }

    /// The ids of the first items in a state: of ready ones those that stand first in the line, of leased and delayed ones
    /// those that are due first, of dead ones the lowest. Items with a group or a due time come after the others, and
    /// those that wait for other jobs last. Dead ones that are being removed are left out.
    pub(in crate::core::jobs::queue) fn first_in(&self, state: State) -> Vec<u64> {
        let indexes = self.work().map(|work| &work.indexes);
        let of_options = indexes.and_then(|indexes| indexes.of_options.as_deref());
        let first = |ids: &mut dyn Iterator<Item = u64>| ids.take(MAX_TOUCHED).collect();
        match state {
            State::Ready => {
                let grouped = of_options.into_iter().flat_map(|of_options| of_options.groups.ids());
                first(&mut self.ready().ids().map(|(_, id)| id).chain(grouped))
            }
            State::Leased => {
                first(&mut indexes.into_iter().flat_map(|it| it.leased.iter()).map(|(_, id)| *id))
            }
            State::Delayed => {
                let not_due =
                    of_options.into_iter().flat_map(|of_options| of_options.due_times.keys());
                let delayed = indexes.into_iter().flat_map(|indexes| indexes.delayed.keys());
                let waiting =
                    self.flows().into_iter().flat_map(|flows| [&flows.waiting, &flows.blocked]);
                let waiting = waiting
                    .chain(indexes.and_then(|it| it.dead.returning()))
                    .flat_map(|it| it.keys());
                first(&mut delayed.chain(not_due).map(|(_, id)| id).chain(waiting))
            }
            State::Dead => {
                first(&mut indexes.into_iter().flat_map(|indexes| indexes.dead.ids_from(0, false)))
            }
        }
    }

    /// The ids of the first items with this key.
    pub(in crate::core::jobs::queue) fn with_key(&self, key: &str) -> Vec<u64> {
        let keys = self.work().and_then(|work| work.indexes.keys());
        keys.map(|keys| keys.ids(&Key::new(key, None)).take(MAX_TOUCHED).collect())
            .unwrap_or_default()
    }

    /// Whether a caller means this job, which has the key.
    pub(in crate::core::jobs::queue) fn is_heard(&self, id: u64, by: &By) -> bool {
        by.hears(|| self.record(id).map(|it| it.value.content().options()).unwrap_or_default())
    }

    /// The live jobs that a key means, as many as one operation touches.
    pub(in crate::core::jobs::queue) fn live_by(&self, by: &By) -> Vec<u64> {
        let Some(key) = Key::of(by) else { return Vec::new() };
        self.live_with(&key).take(MAX_TOUCHED).filter(|id| self.is_heard(*id, by)).collect()
    }

    /// One item as callers see it.
    pub(in crate::core::jobs::queue) fn find(&self, by: &By, clock: u64) -> Option<Item> {
        let id = match by {
            By::Id(id) => *id,
            By::Key(_) => self.keys()?.newest(&Key::of(by)?).max()?,
            By::ScopedKey { .. } | By::Heard { .. } => {
                let counts = |id: &u64| self.record(*id).is_some_and(|it| !it.is_superseded());
                self.keys()?.newest(&Key::of(by)?).filter(counts).max()?
            }
        };
        self.item(id, clock)
    }

    /// The ids above `after` of items in a state, or in any, as far as one operation looks; and whether that was to the end.
    pub(in crate::core::jobs::queue) fn ids_after(
        &self,
        after: u64,
        state: Option<State>,
    ) -> (Vec<u64>, Option<u64>) {
        let from = after.saturating_add(1);
        let work = self.work();
        let records = work.into_iter().flat_map(|work| work.records.states_from(from));
        let plain_runs = self.ready().plain_runs().after(after).map(|(id, _)| (id, State::Ready));
        let mut seen: Vec<(u64, State)> = match state {
            // There may be many others before the next dead one.
            Some(State::Dead) => {
                let dead = work.into_iter().flat_map(|work| work.indexes.dead.ids_from(from, true));
                dead.map(|id| (id, State::Dead)).collect()
            }
            Some(State::Leased | State::Delayed) => records.take(MAX_TOUCHED + 1).collect(),
            Some(State::Ready) | None => {
                let records = records.take(MAX_TOUCHED + 1);
                let mut both: Vec<_> = records.chain(plain_runs.take(MAX_TOUCHED + 1)).collect();
                both.sort_unstable_by_key(|(id, _)| *id);
                both
            }
        };
        let is_more = seen.len() > MAX_TOUCHED;
        seen.truncate(MAX_TOUCHED);
        let looked_through = seen.last().map(|(id, _)| *id).filter(|_| is_more);
        seen.retain(|(_, its)| state.is_none_or(|state| state == *its));
        (seen.into_iter().map(|(id, _)| id).collect(), looked_through)
    }

    /// An item as callers see it.
    pub(in crate::core::jobs::queue) fn item(&self, id: u64, clock: u64) -> Option<Item> {
        let queue = self.name.clone();
        let Some(record) = self.record(id) else {
            return Some(Item::untried(queue, id, self.ready().plain_runs().get(id)?.content()));
        };
        Some(self.with_blocker(record.item(queue, id, clock), &record))
    }
}
