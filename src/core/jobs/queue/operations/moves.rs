//! Items go to another queue: when they die, or when an operator moves them.
//!
//! An item keeps its content, so a long body stays where it is. All else that it needs in its new queue is in its [`Past`].

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::manage::changed;
use crate::core::jobs::queue::admission::questions::Load;
use crate::core::jobs::queue::frozen::has_no_homes;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::groups::Groups;
use crate::core::jobs::queue::items::item_record::{ItemRecord, ItemState};
use crate::core::jobs::queue::items::life::news::News;
use crate::core::jobs::queue::items::ready_list::NO_PLACE;
use crate::core::jobs::queue::items::tasks::TaskName;
use crate::core::jobs::queue::items::value::Value;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::{Handled, Home, JobReply, Link, Past, State, StateSet, Way};
use crate::model::operation::{Name, QueueId, Rejection};

/// How many staying items a page of dead letters can pass. That bounds its time on the replication thread.
const MOST_PASSED: usize = 20_000;

/// An item's id and record in the queue that it leaves.
type Leaving<'a> = (u64, Cow<'a, ItemRecord>);

/// An item that is about to move.
pub(super) struct Moving {
    pub(super) id: u64,
    /// What its queue no longer counts afterwards.
    freed: Size,
    /// A stub does not have the name, and its queue can forget it when the item leaves.
    task: TaskName,
    /// Its record in the other queue, without a place.
    pub(super) arriving: ItemRecord,
}

impl Moving {
    /// The item keeps its delay, has no attempts, and never expires. None for an integer, which stays with the seven calls.
    pub(super) fn of(
        queue: &StoredQueue,
        id: u64,
        record: &ItemRecord,
        past: Past,
    ) -> Option<Self> {
        let Value::Content(content) = &record.value else { return None };
        let details = Details::of(content).map(|(it, _)| Box::new(Details { expires: None, ..it }));
        let state = match record.state() {
            State::Delayed if !record.life().is_blocked => record.state,
            _ => ItemState::Ready { claimed: false },
        };
        let mut arriving = ItemRecord::unleased(record.value.clone(), NO_PLACE, state, details);
        arriving.set_past(past);
        record.flow().into_iter().for_each(|flow| arriving.flow_mut().clone_from(flow));
        arriving.change_life(|life| (life.has_turn, life.is_blocked) = (false, false));
        let task = TaskName::new(queue.ready().tasks.name_of(id, &record.value));
        Some(Self {
            id,
            task,
            freed: queue.freed_by_removal(record) + record.saved_size(),
            arriving,
        })
    }

    /// An item that is useless when late is so in any queue. None if it is about to die: a receive that is on its way to the other
    /// queue would not wait for that.
    pub(super) fn keeping_expiry_of(mut self, record: &ItemRecord, now: u64) -> Option<Self> {
        let expires = record.details.as_ref().and_then(|it| it.expires);
        self.arriving.details.iter_mut().for_each(|details| details.expires = expires);
        expires.is_none_or(|time| time > now).then_some(self)
    }
}

impl StoredQueue {
    /// An item's record, or the one that it would have.
    fn any_record(&self, id: u64) -> Option<Cow<'_, ItemRecord>> {
        let ready = ItemState::Ready { claimed: false };
        let plain_runs = || {
            Some(ItemRecord::unleased(self.ready().plain_runs().get(id)?, NO_PLACE, ready, None))
        };
        self.record(id).or_else(|| plain_runs().map(Cow::Owned))
    }

    /// Its groups, if each runs one item at a time, in order.
    pub(in crate::core::jobs::queue) fn ordered_groups(&self) -> Option<&Groups> {
        self.groups().filter(|_| self.settings().max_leased_per_group == 1)
    }

    /// Puts the items of each group into the group's order. Leaves out a group if an item that has begun would stay behind.
    pub(super) fn in_order<'a>(&self, items: Vec<Leaving<'a>>) -> Vec<Leaving<'a>> {
        let Some(groups) = self.ordered_groups() else { return items };
        let (mut lines, mut ordered) =
            (BTreeMap::<_, (Vec<usize>, Vec<Leaving<'a>>)>::new(), BTreeMap::new());
        for (slot, (id, record)) in items.into_iter().enumerate() {
            let has_no_place = record.state() == State::Delayed && record.place == NO_PLACE;
            match record.group().filter(|_| !has_no_place) {
                Some(name) => {
                    lines.entry(Arc::clone(name)).or_default().extend([(slot, (id, record))])
                }
                None => ordered.extend([(slot, (id, record))]),
            }
        }
        for (name, (slots, mut ready)) in lines {
            let retries = ready.iter().filter(|(_, it)| it.state() == State::Delayed);
            if retries.count() == groups.begun_of(&name) {
                ready.sort_by_key(|(_, it)| it.place);
                ordered.extend(slots.into_iter().zip(ready));
            }
        }
        ordered.into_values().collect()
    }

    /// Leaves out the ready items that stand behind one of their group which is not among these rising ids.
    /// Unless all go `to_one` queue, only those of the same source count: an item that cannot go back must not hold up the others.
    fn without_overtakers(&self, ids: &[u64], to_one: bool) -> Vec<u64> {
        let Some(groups) = self.ordered_groups() else { return ids.to_vec() };
        let can_move =
            |id: &u64| self.flows().and_then(|_| self.record(*id)).is_none_or(|it| !it.is_tied());
        let ids = &Vec::from_iter(ids.iter().copied().filter(can_move));
        let (mut lines, mut kept) = (BTreeMap::<_, usize>::new(), Vec::new());
        for id in ids {
            let ready = self.record(*id).filter(|it| it.state() == State::Ready);
            match ready.and_then(|it| Some((Arc::clone(it.group()?), it.rank()))) {
                Some(ready) => *lines.entry(ready).or_default() += 1,
                None => kept.push(*id),
            }
        }
        let mut passes = if to_one { 0 } else { MOST_PASSED };
        for ((name, rank), mut left) in lines {
            let (mut ready, mut held) = (groups.line_of(&name, rank), BTreeSet::new());
            while left > 0
                && let Some(id) = ready.next()
            {
                let source = self.record(id).and_then(|it| Some(Arc::clone(&it.source()?.queue)));
                if ids.binary_search(&id).is_ok() {
                    left -= 1;
                    kept.extend((!held.contains(&source)).then_some(id));
                } else if passes > 0 {
                    passes -= 1;
                    held.insert(source);
                } else {
                    break;
                }
            }
        }
        kept.sort_unstable();
        kept
    }

    /// What these items add to this queue.
    fn load_of(&self, moving: &[Moving]) -> Load {
        let records = || moving.iter().map(|it| &it.arriving);
        let groups: BTreeSet<_> = records().filter_map(ItemRecord::group).collect();
        let new_groups = groups.into_iter().filter(|name| self.items_of_group(name) == 0);
        let mut size: Size = records()
            .map(ItemRecord::size)
            .chain(new_groups.map(|name| self.size_of_group(name)))
            .sum();
        size += self.size_of_first(records().any(ItemRecord::has_options));
        if records().any(|record| record.flow().is_some()) {
            size += self.size_of_first_flow();
        }
        Load { items: moving.len() as u64, size }
    }
}

impl Queues {
    /// See `JobOp::Move`.
    pub(super) fn move_items(
        &mut self,
        (name, to): (&str, Option<&str>),
        items: &[u64],
        move_time: u64,
        (is_trusted, way): (bool, Way),
    ) -> Result<JobReply, Rejection> {
        let Some(ends @ [from, to]) = self.ends_of_move(name, to)? else { return Ok(changed(0)) };
        let (_, queue) = self.named_queue(name)?;
        let verdicts = self.judge_letters(ends, items, way);
        let skipped =
            verdicts.iter().filter(|(_, it)| it.is_err()).map(|(item, _)| *item).collect();
        let leaving = queue.in_order(self.movable(ends, items, &skipped, false));
        let mut moving = Vec::from_iter(leaving.iter().filter_map(|(item, record)| {
            let mut moving = self.moved(ends, (*item, record), move_time, is_trusted)?;
            match verdicts.get(item) {
                Some(Ok(start)) => moving.arriving.return_as(record.first_id(*item), *start, way),
                // That id is one of another queue.
                _ => moving.arriving.change_life(|life| life.first_id = 0),
            }
            moving.keeping_expiry_of(record, move_time)
        }));
        let unhandled = |it: &u64| Some((*it, self.unhandled_job(*it, ends, move_time)?));
        let (handlers, mut dead): (Vec<_>, Vec<_>) =
            items.iter().filter(|_| is_trusted).filter_map(unhandled).unzip();
        // As for a dead letter, an error's text needs a lease of the new queue.
        (self.last_lease + 1..).zip(&mut dead).for_each(|(lease, it)| it.arriving.lease = lease);
        moving.extend(dead);
        self.steps += (items.len() - moving.len()) as u64;
        let count = self.transfer_frozen([from, to], moving)?;
        if !handlers.is_empty() {
            self.last_lease += handlers.len() as u64;
            self.remove_items(from, &handlers, EventKind::Removed);
        }
        Ok(changed(count).except(skipped.len()))
    }

    /// The two queues of a move. None unless it has two.
    pub(super) fn ends_of_move(
        &self,
        from: &str,
        to: Option<&str>,
    ) -> Result<Option<[QueueId; 2]>, Rejection> {
        let find = |name| self.find(name).ok_or(Rejection::NameNotFound);
        let (from, to) = (find(from)?, to.map(find).transpose()?);
        Ok(to.filter(|to| *to != from).map(|to| [from, to]))
    }

    /// Those of these items that nothing keeps in their queue.
    pub(super) fn movable(
        &self,
        [from, to]: [QueueId; 2],
        items: &[u64],
        skipped: &BTreeSet<u64>,
        takes_handlers: bool,
    ) -> Vec<Leaving<'_>> {
        let is_free = |it: &ItemRecord| {
            it.state() != State::Leased
                && !it.is_tied()
                && !it.is_dead()
                && !it.must_stay()
                && self.may_arrive(it, to, takes_handlers)
        };
        let items = items.iter().filter(|item| !skipped.contains(item));
        let records =
            items.filter_map(|item| Some((*item, self.queues.get(&from)?.any_record(*item)?)));
        records.filter(|(_, it)| is_free(it)).collect()
    }

    /// An item that a caller moves at this time.
    pub(super) fn moved(
        &self,
        ends @ [from, _]: [QueueId; 2],
        (id, record): (u64, &ItemRecord),
        move_time: u64,
        is_trusted: bool,
    ) -> Option<Moving> {
        let past = Past { move_time, ..Past::default() };
        let mut moving = Moving::of(self.queues.get(&from)?, id, record, past)?;
        self.vouch_for(&mut moving, record, ends, is_trusted);
        Some(moving)
    }

    /// A handler stays with its job, so its move is that of the job, which then gets its handler in the other queue. Otherwise
    /// nothing would undo a job that was cancelled in a queue without workers.
    fn unhandled_job(&self, handler: u64, [from, to]: [QueueId; 2], time: u64) -> Option<Moving> {
        let (queue, target) = self.queues.get(&from).zip(self.queues.get(&to))?;
        let job = self.job_of_handler(Link { queue: from, id: handler })?.id;
        let waits = |it: &ItemRecord| {
            matches!(it.state, ItemState::Ready { claimed: false } | ItemState::Delayed { .. })
        };
        queue.record(handler).filter(|it| waits(it) && it.saved().is_none())?;
        let record = queue.record(job).filter(|it| {
            it.parent().is_none() && it.children().is_none() && it.source().is_none()
        })?;
        let content = record.value.content();
        let is_known = content.numeric_options().on_failure.is_some()
            || queue.undoing(job, &content, target).0;
        let is_owed = queue.live_handler(job) == Some(handler) && record.stop_end().is_none();
        (is_known && is_owed && record.life().retry.is_none()).then_some(())?;

        let mut moving = self.moved([from, to], (job, &record), time, true)?;
        let dead = &mut moving.arriving;
        (dead.state, dead.error, dead.attempts) =
            (record.state, record.error.clone(), record.attempts);
        dead.flow_mut().owes_handler = true;
        dead.change_life(|life| {
            (life.first_id, life.is_unsettled, life.handler) = (0, true, Handled::Pending)
        });
        Some(moving)
    }

    /// A failure handler tells of a death. With only `push` on a queue, a caller could otherwise make one up.
    pub(super) fn may_arrive(&self, record: &ItemRecord, to: QueueId, is_trusted: bool) -> bool {
        is_trusted || record.failure().is_none_or(|it| self.find(&it.queue) == Some(to))
    }

    /// Decides whether a job's checkpoint and signals count in its new queue. With only `push` there, a caller could otherwise forge its steps.
    /// A later move does not restore trust, because it would pass the forgery on.
    pub(super) fn vouch_for(
        &self,
        moving: &mut Moving,
        record: &ItemRecord,
        [from, to]: [QueueId; 2],
        is_trusted: bool,
    ) {
        let Some(saved) = record.saved().filter(|_| !has_no_homes(self.level)) else { return };
        // What release 0.5.0 has saved in a dead letter is from its source.
        let queue = record.source().and_then(|it| self.find(&it.queue)).unwrap_or(from);
        let home = saved.home.unwrap_or(Home { queue, is_trusted: true });
        let home = Home { is_trusted: home.is_trusted && is_trusted || home.queue == to, ..home };
        moving.arriving.flow_mut().saved.get_or_insert_default().home = Some(home);
    }

    /// Moves all items, or none.
    pub(super) fn transfer(
        &mut self,
        [from, to]: [QueueId; 2],
        moving: Vec<Moving>,
    ) -> Result<(), Rejection> {
        let target = self.queues.get(&to).ok_or(Rejection::NameNotFound)?;
        let comes = target.load_of(&moving);
        self.admission().admit_move([from, to], comes, moving.iter().map(|it| it.freed).sum())?;

        let (first, name) = (target.ready().next_id().max(self.least_id), target.name.to_string());
        let saves_runs = self.admission().saves_runs();
        self.change(from, |queue, shared| {
            for (Moving { id, arriving, .. }, new_id) in moving.iter().zip(first..) {
                // The record that leaves frees what it has saved, so the new one must hold that before.
                for stub in arriving.flow().into_iter().flat_map(|flow| flow.stubs()) {
                    shared.bodies.note_live(stub);
                }
                shared.recorder.moving(queue, *id, (new_id, &name));
                queue.remove(*id, shared.leases);
            }
            moving.iter().filter(|_| saves_runs).for_each(|it| queue.dissolve_runs_beside(it.id));
        });
        self.note(to, |events| events.pushed += comes.items);
        let mut for_tasks = self.admission().room_for_tasks(comes.size.lean);
        self.change(to, |queue, shared| {
            for (Moving { mut arriving, task, .. }, id) in moving.into_iter().zip(first..) {
                let (lease, state) = (arriving.lease, arriving.state());
                if let Value::Content(kept) = &mut arriving.value {
                    queue.tasks_mut().enter((id, state), task.get(), kept, &mut for_tasks);
                }
                let id = queue.push_record(arriving, first);
                if state == State::Dead {
                    queue.report_news(News::Look(id));
                }
                if lease > 0 {
                    shared.leases.insert(lease, (to, id));
                }
                shared.recorder.arrived(queue, id);
            }
        });
        Ok(())
    }

    /// A page of the items in some states after an id, for a move. None if there is no such queue.
    ///
    /// The pages together keep the order of each group. The items go `to_one` queue, or else back to their sources.
    pub(crate) fn page_to_move(
        &self,
        name: &Name,
        states: StateSet,
        (after, most): (u64, usize),
        to_one: bool,
    ) -> Option<MovePage> {
        let queue = self.named(name)?;
        let (mut ids, mut next) = queue.ids_after(after, None);
        // A blocked job was ready, and is so again in its new queue.
        let is_blocked =
            |id: &u64| queue.flows().is_some_and(|flows| flows.blocked.get(id).is_some());
        ids.retain(|id| {
            is_blocked(id) || queue.state_of(*id).is_some_and(|(state, _)| states.allows(state))
        });
        if ids.len() > most {
            ids.truncate(most);
            next = ids.last().copied();
        }
        Some(MovePage { count: ids.len(), ids: queue.without_overtakers(&ids, to_one), next })
    }

    /// Those of these rising ids that can move without passing an earlier item of their group.
    pub(crate) fn first_in_groups(&self, name: &Name, ids: &[u64]) -> Vec<u64> {
        self.named(name).map(|it| it.without_overtakers(ids, false)).unwrap_or_default()
    }

    /// The dead letters among these items, by the names of their sources.
    pub(crate) fn by_source(&self, name: &Name, ids: &[u64]) -> BTreeMap<Box<str>, Vec<u64>> {
        let (queue, mut sources) = (self.named(name), BTreeMap::<Box<str>, Vec<u64>>::new());
        for id in ids {
            if let Some(source) =
                queue.and_then(|it| it.record(*id)).as_deref().and_then(ItemRecord::source)
            {
                sources.entry((*source.queue).into()).or_default().push(*id);
            }
        }
        sources
    }
}

/// A page of a queue's items.
#[derive(Default)]
pub(crate) struct MovePage {
    /// How many it has.
    pub count: usize,
    /// The ids of those that can move, rising.
    pub ids: Vec<u64>,
    /// After which id the next page begins, if more may follow.
    pub next: Option<u64>,
}
