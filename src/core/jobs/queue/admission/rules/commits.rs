//! What a push, a commit or a save with children does to each queue, and which work it is.

use std::collections::{BTreeMap, BTreeSet};

use super::Rules;
use super::lines::Change;
use crate::core::jobs::queue::admission::questions::{Arrival, Commit, Load, Work};
use crate::core::jobs::queue::size::Size;
use crate::model::operation::{QueueId, Rejection, prefix_of};

impl Rules<'_> {
    pub(super) fn admit_sizes(&self, commit: &Commit<'_>) -> Result<(), Rejection> {
        let Commit { arrivals, leaving, acks, beside } = *commit;
        let comes = arrivals.iter().map(|it| it.load.size + it.first).sum::<Size>() + beside.more;
        if beside.spawner.is_none() && self.is_far_from_lines(comes.lean) {
            return Ok(());
        }
        let mut changes = self.changes_of(commit);
        if let Some(spawner) = beside.spawner {
            let admitted = match arrivals.iter().any(|it| it.is_child) {
                true => self.admit_children(spawner, arrivals, &changes),
                false => self.admit(Work::PassedOn, &changes),
            };
            // The parent is then told how many fit.
            return admitted.map_err(|refusal| match refusal {
                Rejection::BytesFull { .. } => Rejection::FlowsFull { batch: 0 },
                other => other,
            });
        }
        if acks == 0 {
            return self.admit(Work::New, &changes);
        }
        if !arrivals.is_empty() {
            return self.admit(Work::PassedOn, &changes);
        }
        // A child has paid for its result, also if its parent has another prefix.
        if comes.lean <= leaving.iter().map(|(_, load)| load.size.lean).sum() {
            changes.iter_mut().for_each(|it| it.comes.lean = 0);
        }
        self.admit(Work::Begun, &changes)
    }

    fn changes_of<'a>(&'a self, commit: &Commit<'a>) -> Vec<Change<'a>> {
        let Commit { arrivals, leaving, beside, .. } = *commit;
        let backlogs = leaving.iter().map(|(queue, _)| self.backlog_of(*queue));
        let behind = backlogs.max_by_key(|it| it.lean).unwrap_or_default();
        let arrive = |it: &Arrival<'a>| Change {
            prefix: prefix_of(it.name),
            queue: it.queue,
            batch: it.batch,
            comes: it.load.size + it.first,
            goes: Size::default(),
            behind,
            of_its_kind: match it.queue {
                Some(queue) if beside.spawner.is_none() || !it.is_child => self.backlog_of(queue),
                _ => Size::default(),
            },
        };
        let mut changes = Vec::from_iter(arrivals.iter().map(arrive));

        // The first parent also gets what skipped children leave.
        let named: u64 = beside.queues.iter().map(|(_, size)| size.lean).sum();
        let mut rest = Size { lean: beside.more.lean.saturating_sub(named), ..Size::default() };
        for (queue, size) in &beside.queues {
            let comes = *size + std::mem::take(&mut rest);
            let saved = beside.spawner.map(|_| self.saved_in(*queue));
            changes.push(Change {
                comes,
                of_its_kind: saved.unwrap_or_default(),
                ..self.change(*queue)
            });
        }
        changes.extend(beside.less.map(|(queue, goes)| Change { goes, ..self.change(queue) }));

        let mut sources = BTreeMap::<QueueId, Load>::new();
        leaving.iter().for_each(|(id, load)| *sources.entry(*id).or_default() += *load);
        for (id, load) in sources {
            // Its tables go with its last job. That pays for those of the next stage.
            let emptied = self.contents.queues.get(&id).filter(|queue| {
                queue.counts().iter().sum::<u64>() == load.items
                    && arrivals.iter().all(|it| it.queue != Some(id))
            });
            let goes = load.size + emptied.map(|it| it.freed_by_last()).unwrap_or_default();
            changes.push(Change { goes, ..self.change(id) });
        }
        changes
    }

    /// The numbers of jobs and queues.
    pub(super) fn admit_counts(&self, commit: &Commit<'_>) -> Result<(), Rejection> {
        let Commit { arrivals, leaving, acks, beside } = *commit;
        let comes: u64 = arrivals.iter().map(|it| it.load.items).sum();
        let more = comes.saturating_sub(leaving.len() as u64);
        self.admit_items(more, arrivals.iter().map(|it| prefix_of(it.name)))?;
        let mut new = BTreeSet::new();
        for Arrival { name, batch, .. } in arrivals.iter().filter(|it| it.queue.is_none()) {
            new.insert(*name);
            let prefix = prefix_of(name);
            // A job must not wait for a queue that only an operator can make room for.
            let acked = leaving.iter().take(acks).map(|(queue, _)| *queue);
            let mut running = acked.chain(beside.spawner.map(|it| it.job.queue));
            if !running.any(|queue| self.prefix_of(queue) == prefix) {
                let its = new.iter().copied().filter(|it| prefix_of(it) == prefix);
                self.admit_queues_to_quota(prefix, its, *batch)?;
            }
            self.admit_queues(prefix, new.len() as u64)?;
        }
        Ok(())
    }
}
