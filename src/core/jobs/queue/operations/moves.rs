//! Items go to another queue: when they die, or when an operator moves them.
//!
//! An item keeps its content, so a long body stays where it is. All else that it needs in its new queue is in its [`Past`].

use std::borrow::Cow;
use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound::Included;
use std::sync::Arc;

use super::manage::changed;
use super::store::Load;
use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::fresh::Value;
use crate::core::jobs::queue::items::line::NO_PLACE;
use crate::core::jobs::queue::items::record::{ItemState, Record};
use crate::core::jobs::queue::memory::overdraft::Credit;
use crate::core::jobs::queue::memory::size::Size;
use crate::core::jobs::queue::{Queues, StoredQueue};
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{JobReply, Past, Source, State};
use crate::model::operation::{Name, QueueId, Rejection};

/// An item that is about to move.
struct Moving {
    id: u64,
    /// What its queue no longer counts afterwards.
    freed: Size,
    /// Its record in the other queue, without a place.
    arriving: Record,
}

impl Moving {
    /// The item arrives ready, without attempts, and never expires. None for an integer, which stays with the seven calls.
    fn of(queue: &StoredQueue, id: u64, record: &Record, past: Past) -> Option<Self> {
        let Value::Content(content) = &record.value else { return None };
        let details = Details::of(content).map(|(it, _)| Box::new(Details { expires: None, ..it }));
        let ready = ItemState::Ready { claimed: false };
        let mut arriving = Record::unleased(record.value.clone(), NO_PLACE, ready, details);
        arriving.set_past(past);
        Some(Self { id, freed: queue.freed_by_removal(record), arriving })
    }
}

impl StoredQueue {
    /// The first dead item that waits to move to the dead queue.
    pub(in crate::core::jobs::queue) fn first_letter(&self) -> Option<u64> {
        self.records()?.lists.dead.first_letter()
    }

    /// A ready item's record, or the one that it would have.
    fn ready_record(&self, id: u64) -> Option<Cow<'_, Record>> {
        let ready = ItemState::Ready { claimed: false };
        let fresh = || Some(Record::unleased(self.line().fresh().get(id)?, NO_PLACE, ready, None));
        self.record(id).or_else(|| fresh().map(Cow::Owned)).filter(|it| it.state() == State::Ready)
    }

    /// What these items add to this queue.
    fn load_of(&self, moving: &[Moving]) -> Load {
        let records = || moving.iter().map(|it| &it.arriving);
        let groups: BTreeSet<_> = records().filter_map(Record::group).collect();
        let new_groups = groups.into_iter().filter(|name| self.items_of_group(name) == 0);
        let mut size: Size =
            records().map(Record::size).chain(new_groups.map(|name| Size::of_group(name))).sum();
        size += self.size_of_first(records().any(Record::has_options));
        Load { items: moving.len() as u64, size }
    }
}

impl Queues {
    /// An attempt has failed. If the item died of that, it moves to its queue's dead queue. Without memory for that, it waits.
    pub(in crate::core::jobs::queue) fn pass_on_dead(&mut self, id: QueueId, item: u64) {
        let sent = self.send_letter(id, item);
        if matches!(sent, Some(Err(Rejection::BytesFull { .. }))) && self.is_bounded() {
            self.set_waiting(id, item, true);
        }
    }

    /// Moves dead letters that wait, with each tick. Each tick begins at another queue, so that none holds up the others.
    pub(in crate::core::jobs::queue) fn pass_on_waiting(&mut self) {
        let mut hash = Digest::new();
        hash.add(self.clock);
        let start = (0, (hash.finish() % (self.last_id.cast_unsigned() + 1)).cast_signed());
        let before = self.letters.iter().take_while(|it| **it < start);
        let all = self.letters.iter_from(Included(&start)).chain(before);
        let mut turns: VecDeque<_> = all.take(MAX_TOUCHED).map(|(_, id)| *id).collect();
        for _ in 0..MAX_TOUCHED {
            let Some(id) = turns.pop_front() else { return };
            let Some(item) = self.queues.get(&id).and_then(StoredQueue::first_letter) else {
                continue;
            };
            self.steps += 1;
            match self.send_letter(id, item) {
                Some(Ok(())) => {}
                Some(Err(_)) => continue,
                None => self.set_waiting(id, item, false),
            }
            turns.push_back(id);
        }
    }

    /// None if the item is no dead letter, or has no dead queue.
    fn send_letter(&mut self, id: QueueId, item: u64) -> Option<Result<(), Rejection>> {
        let (to, letter) = self.dead_letter(id, item)?;
        let lease = letter.arriving.lease;
        Some(self.transfer([id, to], vec![letter]).map(|()| self.last_lease = lease))
    }

    fn set_waiting(&mut self, id: QueueId, item: u64, waits: bool) {
        let set = |record: &mut Record| {
            if let ItemState::Dead { since, .. } = record.state {
                record.state = ItemState::Dead { since, waits };
            }
        };
        self.change(id, |queue, _| queue.with_records(|work, line| work.change(line, item, set)));
    }

    fn dead_letter(&self, id: QueueId, item: u64) -> Option<(QueueId, Moving)> {
        let queue = self.queues.get(&id)?;
        let to = self.find(queue.texts()?.dead_queue.as_deref()?).filter(|to| *to != id)?;
        let record =
            queue.record(item).filter(|it| it.state() == State::Dead && !it.has_expired())?;
        let mut past = record.past().cloned().unwrap_or_default();
        let here = || Source { queue: queue.name.to_string().into(), id: item, attempts: 0 };
        let source = past.source.get_or_insert_with(here);
        source.attempts = source.attempts.saturating_add(record.attempts);
        let mut letter = Moving::of(queue, item, &record, past)?;
        // Notes are dropped in the order of their leases. The old one cannot serve: rights rely on it to keep its queue.
        (letter.arriving.lease, letter.arriving.error) =
            (self.last_lease + 1, record.error.clone());
        letter.arriving.set_worker(record.worker().cloned());
        Some((to, letter))
    }

    /// See `JobOp::Move`.
    pub(in crate::core::jobs::queue) fn move_items(
        &mut self,
        (name, to): (&str, Option<&str>),
        items: &[u64],
        move_time: u64,
    ) -> Result<JobReply, Rejection> {
        let (id, queue) = self.named_queue(name)?;
        let to = to.map(|to| self.find(to).ok_or(Rejection::NameNotFound)).transpose()?;
        let Some(to) = to.filter(|to| *to != id) else { return Ok(changed(0)) };
        let past = || Past { move_time, ..Past::default() };
        let moving = |item: &u64| Moving::of(queue, *item, &*queue.ready_record(*item)?, past());
        let moving: Vec<_> = items.iter().filter_map(moving).collect();
        let count = moving.len();
        self.steps += (items.len() - count) as u64;
        if count > 0 {
            self.transfer([id, to], moving)?;
        }
        Ok(changed(count))
    }

    /// Moves all items, or none.
    fn transfer(&mut self, [from, to]: [QueueId; 2], moving: Vec<Moving>) -> Result<(), Rejection> {
        let target = self.queues.get(&to).ok_or(Rejection::NameNotFound)?;
        let comes = target.load_of(&moving);
        target.admit(comes, Load::default(), 0)?;
        // As in a commit, the last tenth must not go from small queues into a large one.
        let counts_as_freed = self.is_large(from) || !self.is_large(to);
        let freed = moving.iter().filter(|_| counts_as_freed).map(|it| it.freed).sum();
        let more = comes.size.beyond(freed);
        // The workers of the other queue may be the only ones that can make room.
        if !self.is_bounded() || self.is_large(to) || more.lean > self.room_with(Credit::Lasting) {
            self.admit(more, [to])?;
        }

        let (first, name) = (target.line().next_id().max(self.least_id), target.name.to_string());
        let saves_runs = self.is_lean();
        self.change(from, |queue, shared| {
            for (Moving { id, .. }, new_id) in moving.iter().zip(first..) {
                shared.recorder.moving(queue, *id, (new_id, &name));
                queue.remove(*id, shared.leases);
            }
            moving.iter().filter(|_| saves_runs).for_each(|it| queue.dissolve_runs_beside(it.id));
        });
        self.note(to, |events| events.pushed += comes.items);
        self.change(to, |queue, shared| {
            for Moving { arriving, .. } in moving {
                let lease = arriving.lease;
                let id = queue.push_record(arriving, first);
                if lease > 0 {
                    shared.leases.insert(lease, (to, id));
                }
                shared.recorder.arrived(queue, id);
            }
        });
        Ok(())
    }

    /// A page of a queue's ready items after an id, for a move. None if there is no such queue.
    pub(crate) fn ready_page(&self, name: &Name, after: u64, most: usize) -> Option<ReadyPage> {
        let queue = self.named(name)?;
        let (mut ids, mut next) = queue.ids_after(after, Some(State::Ready));
        if ids.len() > most {
            ids.truncate(most);
            next = ids.last().copied();
        }
        let source = |id| Some(Arc::clone(&queue.record(id)?.past()?.source.as_ref()?.queue));
        Some(ReadyPage { items: ids.into_iter().map(|id| (id, source(id))).collect(), next })
    }
}

/// Ready items of a queue.
#[derive(Default)]
pub(crate) struct ReadyPage {
    /// Their ids, rising, and the names of their sources.
    pub items: Vec<(u64, Option<Arc<str>>)>,
    /// After which id the next page begins, if more may follow.
    pub next: Option<u64>,
}
