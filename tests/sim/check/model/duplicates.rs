//! The dead jobs of the model that stay, because their keys were used since.

use std::collections::BTreeSet;
use std::iter::successors;

use ftqueue::testing::work::State;
use ftqueue::testing::{Level, QueueId};

use super::Model;
use super::line::{Known, Line, key_of, meet};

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

    /// Gives how many jobs `retry` has changed.
    pub(super) fn retry_each(
        &mut self,
        queue: QueueId,
        ids: &[u64],
        retry: impl Fn(&mut Line, u64) -> bool,
    ) -> u32 {
        let line = &self.queues[&queue];
        let handler_wait = |id: &u64| {
            let job = line.items.get(id).filter(|it| it.state == State::Dead)?;
            let above = self.ancestors(job).filter_map(|(line, id, _)| line.handler_wait(id)).max();
            Some((*id, above.max(line.handler_wait(*id))?, above.is_some()))
        };
        let (mut waits, mut count) = (Vec::from_iter(ids.iter().filter_map(handler_wait)), 0);
        for id in ids {
            if retry(self.at(queue), *id) {
                let (clock, wait) = (self.clock, waits.iter().find(|it| it.0 == *id).copied());
                waits.retain(|it| it.0 != *id);
                self.hit("child_retried_during_stop", wait.is_some_and(|it| it.2));
                self.at(queue).hold_retried(*id, wait.map(|it| it.1), clock);
                count += 1;
            }
        }
        count
    }

    fn has_duplicate_above(&self, job: &Known) -> bool {
        self.ancestors(job)
            .any(|(line, id, it)| it.state == State::Dead && line.has_used_key_of(id, it))
    }

    fn ancestors(&self, job: &Known) -> impl Iterator<Item = (&Line, u64, &Known)> {
        let parent_of = move |child: &Known| {
            let link = child.flow.parent?;
            let line = self.queues.get(&link.queue)?;
            Some((line, link.id, line.items.get(&link.id)?))
        };
        successors(parent_of(job), move |(.., it)| parent_of(it)).take(16)
    }
}
