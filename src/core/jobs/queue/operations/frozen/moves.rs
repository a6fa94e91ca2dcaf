//! A move. Failure handlers could become dead letters, and a job became one before its handler had ended.

use std::collections::BTreeSet;

use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::operations::manage::changed;
use crate::core::jobs::queue::operations::moves::Moving;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::{JobReply, Link, State};
use crate::model::operation::{QueueId, Rejection};
use crate::model::types::Level;

impl Queues {
    pub(super) fn move_items_frozen(
        &mut self,
        (name, to): (&str, Option<&str>),
        items: &[u64],
        move_time: u64,
        is_trusted: bool,
    ) -> Result<JobReply, Rejection> {
        let Some(ends @ [_, to]) = self.ends_of_move(name, to)? else { return Ok(changed(0)) };
        let (_, queue) = self.named_queue(name)?;
        let skipped = self.duplicate_letters(queue, to, items);
        let mut leaving = self.movable(ends, items, &skipped, is_trusted);
        match self.level >= Level::V0_5 {
            true => leaving = queue.in_order(leaving),
            false => leaving.retain(|(_, it)| it.state() == State::Ready),
        }
        let moving = Vec::from_iter(leaving.iter().filter_map(|(item, record)| {
            let moving = self.moved(ends, (*item, record), move_time, is_trusted)?;
            if self.level >= Level::V0_5 {
                moving.keeping_expiry_of(record, move_time)
            } else {
                Some(moving)
            }
        }));
        self.steps += (items.len() - moving.len()) as u64;
        Ok(changed(self.transfer_frozen(ends, moving)?).except(skipped.len()))
    }

    /// Moves items, and gives how many. At any level, such letters can be among them. A job then waits for its handler, and
    /// outdates the failed ones.
    pub(in crate::core::jobs::queue::operations) fn transfer_frozen(
        &mut self,
        ends @ [from, to]: [QueueId; 2],
        mut moving: Vec<Moving>,
    ) -> Result<usize, Rejection> {
        let record = |it: &Moving| self.record_of(Link { queue: from, id: it.id });
        // The id with which a letter died, and whether it must wait for a handler.
        let returns = |letter: &ItemRecord| {
            let source = letter.source().filter(|it| self.find(&it.queue) == Some(to))?;
            Some((source.id, self.has_live_handler(to, source.id, letter)))
        };
        let mut revived = BTreeSet::new();
        for item in &mut moving {
            match record(item).and_then(|it| returns(&it)) {
                Some((died_as, false)) => drop(revived.insert(died_as)),
                Some((died_as, true)) => {
                    let target = self.queues.get(&to).ok_or(Rejection::NameNotFound)?;
                    item.arriving.hold_behind_handler(died_as, target.next_look(self.clock));
                }
                None => {}
            }
        }
        let is_outdated = |it: &ItemRecord| {
            let failure = it.failure().filter(|it| self.find(&it.queue) == Some(to));
            failure.is_some_and(|its| it.is_outdated_handler() || revived.contains(&its.id))
        };
        moving.retain(|it| {
            it.arriving.failure().is_none() || !record(it).is_some_and(|it| is_outdated(&it))
        });
        let count = moving.len();
        if count > 0 {
            let handlers = moving.iter().filter(|_| !self.is_frozen());
            let handled = Vec::from_iter(handlers.filter_map(|it| Some(it.arriving.failure()?.id)));
            self.transfer(ends, moving)?;
            handled.into_iter().for_each(|job| self.advance(Link { queue: to, id: job }));
            revived.into_iter().for_each(|died_as| self.outdate_handlers(to, died_as));
        }
        Ok(count)
    }
}
