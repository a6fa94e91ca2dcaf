//! What the API reads only while an upgrade from 0.6.0 is held. The called replica then walks a flow itself.

use std::collections::{BTreeMap, BTreeSet};

use super::tree::Slice;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::{Key, Scope};
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{By, Link, State};

impl Queues {
    /// The root of a flow, with its state. One that has left has none, and counts while it has children. With `cancels_after`, a key
    /// gives the jobs that a cancel changes one by one, by rising id.
    pub(crate) fn root_of(
        &self,
        name: &Name,
        by: &By,
        cancels_after: Option<u64>,
    ) -> Option<(Link, Option<State>)> {
        let (queue, its) = (self.id_of(name)?, self.named(name)?);
        let id = match (by, cancels_after) {
            (By::Id(id), _) => *id,
            (_, None) => its.find(by, self.clock)?.id,
            (_, Some(after)) => {
                let key = Key::of(by)?;
                let dead = its.keys()?.newest_first(&key, Hold::Dead).take(MAX_TOUCHED);
                let failed = dead
                    .take_while(|id| *id > after)
                    .filter_map(|id| Some((id, its.record(id)?)))
                    .take_while(|(_, it)| key.scope == Scope::NONE || !it.is_superseded())
                    .filter_map(|(id, it)| it.is_dead_of_failure().then_some(id));
                its.live_with(&key)
                    .take(MAX_TOUCHED)
                    .filter(|id| *id > after)
                    .chain(failed)
                    .min()?
            }
        };
        let (root, state) = (Link { queue, id }, its.state_of(id).map(|(state, _)| state));
        (state.is_some() || self.children_after(root, Link::FIRST).next().is_some())
            .then_some((root, state))
    }

    /// Whether a job is dead, and has not run since this lease.
    pub(crate) fn is_dead_before(&self, job: Link, lease: u64) -> bool {
        let state = self.queues.get(&job.queue).and_then(|it| it.state_of(job.id));
        state.is_some_and(|(state, its)| state == State::Dead && its < lease)
    }

    /// The first failure handler of these jobs that is not done, outdated or removed.
    pub(crate) fn unfinished_handler_among(&self, slice: &Slice) -> Option<(Name, u64)> {
        slice.jobs.iter().find_map(|(_, name, id)| {
            let (handler, _) = self.handlers_of(self.id_of(name)?, *id).pop()?;
            Some((self.queues.get(&handler.queue)?.name.clone(), handler.id))
        })
    }

    /// Takes the ancestors of duplicates out of a retry's slice, and gives whether the flow has any duplicate. If an earlier slice
    /// `had_one`, it takes out all parents, because a walk does not remember where that was. Duplicates stay, so that the retry counts them.
    pub(crate) fn spare_parents(&self, slice: &mut Slice, had_one: bool) -> bool {
        let link = |name: &Name, id: u64| Some(Link { queue: self.id_of(name)?, id });
        let mut by_queue = BTreeMap::<_, Vec<u64>>::new();
        for job in slice.jobs.iter().filter_map(|(_, name, id)| link(name, *id)) {
            by_queue.entry(job.queue).or_default().push(job.id);
        }
        let (mut duplicates, mut above) = (BTreeSet::new(), BTreeSet::new());
        for (queue, ids) in by_queue {
            for job in self.dead_duplicates(queue, &ids).into_iter().map(|id| Link { queue, id }) {
                let record = self.record_of(job);
                above.extend(record.iter().flat_map(|it| self.ancestors(it)).map(|(it, _)| it));
                duplicates.insert(job);
            }
        }
        let is_spared =
            |job: &Link| above.contains(job) || had_one && self.children_of(*job).is_some();
        slice.jobs.retain(|(_, name, id)| {
            link(name, *id).is_some_and(|job| duplicates.contains(&job) || !is_spared(&job))
        });
        had_one || !duplicates.is_empty()
    }

    /// Whether a further restart would change such a job.
    pub(crate) fn is_restarting(&self, job: Link, before_lease: u64) -> bool {
        self.is_dead_before(job, before_lease)
            && !self.is_outdated(job)
            && self.children_of(job).is_some_and(|it| it.live + it.dead == 0)
    }

    /// Whether a queue lets only its readers start children in it. 0.6.0 has that setting, and it holds until results are private.
    pub(crate) fn has_private_results(&self, name: &str) -> bool {
        self.is_frozen()
            && self.named_queue(name).is_ok_and(|(_, queue)| queue.settings().private_results)
    }
}
