//! The dead jobs of the model that stay, because their keys were used since, and those that wait for a handler.

use std::collections::BTreeSet;
use std::iter::successors;

use ftqueue::testing::QueueId;
use ftqueue::testing::work::State;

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
        for (died_as, id) in jobs.into_iter().rev() {
            let job = &self.queues[&from].items[&id];
            let options = job.options();
            let once = key_of(&options).filter(|_| line.keeps_keys() && options.replace.is_none());
            let has_rival =
                once.is_some_and(|key| chosen.iter().any(|it| meet(key_of(it).unwrap(), key)));
            let is_done = from != to
                && once.is_some_and(|key| self.queues[&from].has_superseded_letter_after(job, key));
            if has_rival
                || is_done
                || line.has_used_key_of(died_as, job)
                || self.has_duplicate_above(job)
            {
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
        let is_handler = |it: &Known| it.flow.failure.is_some();
        let (mut handlers, jobs): (Vec<u64>, Vec<u64>) =
            ids.iter().partition(|id| self.is_or_descends_from(queue, **id, is_handler));
        let mut count = self.retry_some(queue, &jobs, &retry);
        handlers.sort_unstable();
        for id in handlers {
            if !self.is_or_descends_from(queue, id, Known::is_outdated_handler) {
                count += self.retry_some(queue, &[id], &retry);
            }
        }
        count
    }

    fn is_or_descends_from(&self, queue: QueueId, id: u64, is: fn(&Known) -> bool) -> bool {
        let job = self.queues[&queue].items.get(&id);
        job.is_some_and(|own| is(own) || self.ancestors(None, own).any(|(.., it)| is(it)))
    }

    pub(super) fn outdate_handlers(&mut self, queue: QueueId, died_as: u64) {
        let source = &self.queues[&queue];
        let letters = source.texts.dead_queue.as_ref().and_then(|name| self.find(name));
        let name = source.name.to_string();
        for place in [Some(queue), letters].into_iter().flatten() {
            let mut is_any = false;
            for it in self.at(place).items.values_mut().filter(|it| !it.is_outdated_handler()) {
                if it.flow.failure.as_ref().is_some_and(|it| it.id == died_as && *it.queue == name)
                    && (it.state == State::Dead || place != queue && it.state == State::Ready)
                {
                    it.outdate_handler();
                    is_any = true;
                }
            }
            self.hit("handler_outdated", is_any);
        }
    }

    fn retry_some(
        &mut self,
        queue: QueueId,
        ids: &[u64],
        retry: impl Fn(&mut Line, u64) -> bool,
    ) -> u32 {
        let line = &self.queues[&queue];
        let must_wait = |id: &&u64| {
            let job = line.items.get(id).filter(|it| it.state == State::Dead);
            job.is_some_and(|job| self.has_live_handler((queue, line), **id, job))
        };
        let (held, clock, mut count) =
            (Vec::from_iter(ids.iter().filter(must_wait)), self.clock, 0);
        for id in ids {
            if retry(self.at(queue), *id) {
                if held.contains(&id) {
                    let is_own = self.queues[&queue].live_handlers(*id).next().is_some();
                    self.hit(
                        if is_own { "behind_handler" } else { "behind_ancestors_handler" },
                        true,
                    );
                    if !self.queues[&queue].items[id].awaits_stop() {
                        self.at(queue).hold_behind_handler([*id, *id], clock);
                    }
                } else {
                    self.at(queue).hold_behind_flow(*id, clock);
                    self.outdate_handlers(queue, *id);
                }
                count += 1;
            }
        }
        count
    }

    /// For a job of this line or one of its ancestors. The model lacks the line while that is swept.
    pub(super) fn has_live_handler(
        &self,
        own: (QueueId, &Line),
        died_as: u64,
        job: &Known,
    ) -> bool {
        let above = self.ancestors(Some(own), job).filter_map(|(.., it)| it.flow.parent);
        let line_of = |queue| if queue == own.0 { Some(own.1) } else { self.queues.get(&queue) };
        let has_one =
            |queue, id| line_of(queue).is_some_and(|it| it.live_handlers(id).next().is_some());
        has_one(own.0, died_as) || above.chain(job.flow.parent).any(|it| has_one(it.queue, it.id))
    }

    fn has_duplicate_above(&self, job: &Known) -> bool {
        self.ancestors(None, job)
            .any(|(line, id, it)| it.state == State::Dead && line.has_used_key_of(id, it))
    }

    fn ancestors<'a>(
        &'a self,
        own: Option<(QueueId, &'a Line)>,
        job: &Known,
    ) -> impl Iterator<Item = (&'a Line, u64, &'a Known)> {
        let parent_of = move |child: &Known| {
            let link = child.flow.parent?;
            let own = own.filter(|(id, _)| *id == link.queue).map(|(_, line)| line);
            let line = own.or_else(|| self.queues.get(&link.queue))?;
            Some((line, link.id, line.items.get(&link.id)?))
        };
        successors(parent_of(job), move |(.., it)| parent_of(it)).take(16)
    }
}
