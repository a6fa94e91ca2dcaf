//! Items of the model go to other queues.

use std::collections::VecDeque;

use ftqueue::testing::work::JobReply;
use ftqueue::testing::{Level, QueueId, Rejection};

use super::Model;
use super::line::{Key, Known, key_of};

impl Model {
    /// What has just died of its attempts or of a release moves to its dead queue, if it can.
    pub(super) fn pass_on_dead(&mut self, from: QueueId) {
        if self.level < Level::V0_7 {
            self.offer_letters(from);
        }
    }

    /// From [`Level::V0_7`] on, that happens at the end of the operation, in the order of the ids.
    pub(super) fn pass_on_all_dead(&mut self) {
        let with_dead = self.queues.iter().filter(|(_, it)| !it.just_died.is_empty());
        for from in
            Vec::from_iter(with_dead.map(|(id, _)| *id).filter(|_| self.level >= Level::V0_7))
        {
            self.at(from).just_died.sort_unstable();
            self.offer_letters(from);
        }
    }

    fn offer_letters(&mut self, from: QueueId) {
        let clock = self.clock;
        self.at(from).send_handlers(clock);
        for id in std::mem::take(&mut self.at(from).just_died) {
            if self.letter(from, id).is_some() && self.queues[&from].holds_letter(id) {
                self.at(from).items.get_mut(&id).unwrap().waits = true;
                self.hit("dead_letter_held", true);
            } else {
                self.send_letter(from, id);
            }
        }
    }

    /// The jobs that are just done supersede their dead letters.
    pub(super) fn supersede_letters(&mut self, from: QueueId) {
        for (id, options) in std::mem::take(&mut self.at(from).succeeded) {
            self.supersede_letter(from, Some(id), key_of(&options).unwrap());
        }
    }

    pub(super) fn supersede_letter(&mut self, from: QueueId, done: Option<u64>, key: Key<'_>) {
        let (name, line) = (self.queues[&from].name.to_string(), &self.queues[&from]);
        if let Some(to) = line.texts.dead_queue.as_ref().and_then(|it| self.find(it)) {
            self.at(to).supersede(done, key, Some(&name));
        }
    }

    /// The queues take turns with their letters that wait. Logs depend on the hash that says which begins.
    pub(super) fn pass_on_waiting(&mut self) {
        let mixed = (0xcbf2_9ce4_8422_2325 ^ self.clock).wrapping_mul(0x0100_0000_01b3);
        let start = ((mixed ^ mixed >> 32) % (self.last_id.cast_unsigned() + 1)).cast_signed();
        let queues = self.queues.range(start..).chain(self.queues.range(..start));
        let mut turns: VecDeque<_> = queues.map(|(id, _)| (*id, 0)).collect();
        while let Some((from, least)) = turns.pop_front() {
            let Some(id) = self.queues[&from].letter_from(least) else { continue };
            if !self.queues[&from].is_behind_lease(id) {
                self.at(from).items.get_mut(&id).unwrap().waits = false;
                self.send_letter(from, id);
            }
            turns.push_back((from, id + 1));
        }
    }

    fn letter(&self, from: QueueId, id: u64) -> Option<(QueueId, Known)> {
        let line = &self.queues[&from];
        let to = line.texts.dead_queue.as_ref().and_then(|name| self.find(name));
        let letter = to.filter(|to| *to != from).zip(line.dead_letter(id, self.leases + 1));
        letter.filter(|(to, item)| line.settings.trusts_dead_queue || !self.is_foreign(item, *to))
    }

    /// Whether it is a failure handler for a death in another queue than this.
    fn is_foreign(&self, item: &Known, queue: QueueId) -> bool {
        item.flow.failure.as_ref().is_some_and(|it| self.find(&it.queue) != Some(queue))
    }

    fn send_letter(&mut self, from: QueueId, id: u64) {
        let Some((to, letter)) = self.letter(from, id) else { return };
        let (is_long, had_source) =
            (letter.is_long(), self.queues[&from].items[&id].source().is_some());
        let has_moved = self
            .transfer([from, to], vec![(id, letter)], self.queues[&from].settings.trusts_dead_queue)
            .is_ok();
        self.leases += u64::from(has_moved);
        self.hit("dead_letter", has_moved);
        self.hit("dead_letter_long", has_moved && is_long);
        self.hit("dead_letter_again", has_moved && had_source);
        self.hit("dead_queue_full", !has_moved);
    }

    pub(super) fn move_items(
        &mut self,
        (from, to): (&str, Option<&str>),
        ids: &[u64],
        time: u64,
        is_trusted: bool,
    ) -> Result<JobReply, Rejection> {
        let find = |name| self.find(name).ok_or(Rejection::NameNotFound);
        let (from, to) = (find(from)?, find(to.unwrap_or(from))?);
        if from == to {
            return Ok(JobReply::Changed(0));
        }
        let mut ids = ids.to_vec();
        let (skipped, line) = (self.skip_duplicates([from, to], &mut ids), &self.queues[&from]);
        let stays =
            |id| !is_trusted && line.items.get(id).is_some_and(|it| self.is_foreign(it, to));
        let mut items =
            line.moved(&Vec::from_iter(ids.iter().filter(|id| !stays(*id)).copied()), time);
        let (mut is_any_held, mut revived) = (false, Vec::new());
        for (id, item) in &mut items {
            let letter = &line.items[id];
            let died_as =
                letter.source_id().filter(|_| self.find(letter.source().unwrap()) == Some(to));
            if let Some(died_as) =
                died_as.filter(|it| self.has_live_handler((to, &self.queues[&to]), *it, letter))
            {
                item.hold_behind_handler(died_as, self.clock);
                is_any_held = true;
            } else {
                revived.extend(died_as);
            }
        }
        items.retain(|(id, it)| {
            let failure = it.flow.failure.as_ref().filter(|it| self.find(&it.queue) == Some(to));
            failure
                .is_none_or(|it| !line.items[id].is_outdated_handler() && !revived.contains(&it.id))
        });
        let count = items.len() as u32;
        let result = self.transfer([from, to], items, is_trusted);
        if result.is_ok() && count > 0 {
            revived.into_iter().for_each(|died_as| self.outdate_handlers(to, died_as));
        }
        self.hit("items_moved", result.is_ok() && count > 0);
        self.hit("letter_behind_handler", result.is_ok() && is_any_held);
        self.hit("move_refused", result.is_err());
        result.map(|()| JobReply::Changed(count).except(skipped))
    }

    /// All or nothing. Each item comes with its old id.
    fn transfer(
        &mut self,
        [from, to]: [QueueId; 2],
        items: Vec<(u64, Known)>,
        is_trusted: bool,
    ) -> Result<(), Rejection> {
        let bytes = items.iter().map(|(_, item)| item.load()).sum();
        self.at(to).admit([items.len() as u64, bytes], [0, 0], (0, None))?;
        for (id, mut item) in items {
            let source = self.queues[&from].items[&id].source().and_then(|name| self.find(name));
            item.vouch(source.unwrap_or(from), to, is_trusted)
                .into_iter()
                .for_each(|it| self.hit(it, true));
            self.hit("checkpoint_moved", item.flow.checkpoint().is_some());
            self.at(from).remove(id);
            self.at(to).arrive(item);
        }
        Ok(())
    }
}
