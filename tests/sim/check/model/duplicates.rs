//! The dead jobs of the model that stay, because their keys were used since.

use std::collections::BTreeSet;
use std::iter::successors;

use ftqueue::testing::work::State;
use ftqueue::testing::{Level, QueueId};

use super::Model;
use super::line::{Known, key_of, meet};

impl Model {
    /// Takes the duplicates out of the ids that go from one queue to another, or are retried in one. Gives how many.
    pub(super) fn skip_duplicates(
        &mut self,
        [from, to]: [QueueId; 2],
        ids: &mut Vec<u64>,
    ) -> usize {
        let id_at_death = |id: u64| {
            let job = self.queues[&from].items.get(&id)?;
            match from == to {
                true => (job.state == State::Dead).then_some(id),
                false => job.source_id().filter(|_| self.find(job.source().unwrap()) == Some(to)),
            }
        };
        let jobs = BTreeSet::from_iter(ids.iter().filter_map(|id| Some((id_at_death(*id)?, *id))));
        let (line, mut chosen, mut skipped) = (&self.queues[&to], Vec::new(), Vec::new());
        for (died_as, id) in jobs.into_iter().rev().filter(|_| self.level >= Level::SIGNALS) {
            let job = &self.queues[&from].items[&id];
            let options = job.options();
            let once = key_of(&options).filter(|_| line.keeps_keys() && options.replace.is_none());
            let has_rival =
                once.is_some_and(|key| chosen.iter().any(|it| meet(key_of(it).unwrap(), key)));
            if has_rival || line.has_used_key_of(died_as, job) || self.has_duplicate_above(job) {
                skipped.push(id);
            } else if once.is_some() {
                chosen.push(options);
            }
        }
        ids.retain(|id| !skipped.contains(id));
        self.hit(if from == to { "retry_skipped" } else { "letter_skipped" }, !skipped.is_empty());
        skipped.len()
    }

    fn has_duplicate_above(&self, job: &Known) -> bool {
        let parent_of = |child: &Known| {
            let link = child.flow.parent?;
            let line = self.queues.get(&link.queue)?;
            Some((line, link.id, line.items.get(&link.id)?))
        };
        successors(parent_of(job), |(.., it)| parent_of(it))
            .take(16)
            .any(|(line, id, it)| it.state == State::Dead && line.has_used_key_of(id, it))
    }
}
