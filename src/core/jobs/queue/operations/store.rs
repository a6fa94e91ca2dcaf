//! A push or a commit: all of it is planned and checked before anything changes.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::acks::Acked;
use super::new_items::{NewBatch, Target, Verdict};
use super::results::NewResults;
use super::test_server::follow_test_clock;
use crate::core::jobs::queue::admission::questions::{Arrival, Beside, Commit, Leeway, Load};
use crate::core::jobs::queue::bodies::Bodies;
use crate::core::jobs::queue::frozen::{marks_no_versions, prepays_nothing};
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::flows::{Fate, Shift};
use crate::core::jobs::queue::items::kept_keys::Kept;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::work::job_event::EventKind;
use crate::model::operation::work::limits::MAX_NAMES;
use crate::model::operation::work::{Content, JobReply, Link, NewIds, State};
use crate::model::operation::{Name, QueueId, Rejection};
use crate::model::types::Level;

/// What a batch will store.
struct Planned<'a> {
    new: NewBatch<'a>,
    /// What the state keeps of each item that is not skipped.
    kept: Vec<Content>,
    load: Load,
}

/// A call that has passed all checks.
pub(super) struct Plan<'a> {
    batches: Vec<Planned<'a>>,
    replaced: Vec<(QueueId, u64)>,
    /// What the skipped children leave to their parent.
    stand_ins: NewResults,
    /// The bytes that the batches need.
    needed: u64,
}

/// Why a call is refused, and what the figures of its queues count for that.
pub(super) struct Refusal {
    rejection: Rejection,
    /// Whether a queue's limit or a quota holds up the jobs that it acks.
    holds_up: bool,
    /// The queue that is at its limit, and how many jobs were for it.
    refused: Option<(QueueId, u64)>,
}

impl From<Rejection> for Refusal {
    fn from(rejection: Rejection) -> Self {
        Self { rejection, holds_up: false, refused: None }
    }
}

/// What a call has stored.
#[derive(Default)]
pub(super) struct Outcome {
    /// Of the items that were pushed.
    pub(super) ids: NewIds,
    /// How many items of each batch or publication the queues have.
    pub(super) stored: [u32; MAX_NAMES],
}

impl Queues {
    /// Acks the leases, then stores the items that are not skipped. Makes the queues.
    pub(super) fn store<'a>(
        &mut self,
        acks: &[u64],
        batches: impl Iterator<Item = (&'a str, &'a [Content])> + Clone,
        leeway: Leeway,
    ) -> Result<JobReply, Rejection> {
        let count = batches.clone().count();
        let targets = (0..)
            .zip(batches)
            .map(|(place, (name, items))| Target { leeway, ..Target::of(place, name, items) });
        let Outcome { ids, .. } = self.store_all(acks, targets, self.bodies.last())?;
        Ok(JobReply::of_ids(ids, count))
    }

    /// The same for items that can be published too. Those come last, and have the bodies up to the number `last_body`.
    pub(super) fn store_all<'a>(
        &mut self,
        acks: &[u64],
        targets: impl Iterator<Item = Target<'a>>,
        last_body: u64,
    ) -> Result<Outcome, Rejection> {
        let plan = self.plan(&self.plan_acks(acks)?, targets, last_body, &Beside::default())?;
        Ok(self.carry_out(acks, plan))
    }

    /// Checks such a call. It changes nothing of the state.
    pub(super) fn plan<'a>(
        &mut self,
        acks: &[Acked],
        targets: impl Iterator<Item = Target<'a>>,
        last_body: u64,
        beside: &Beside,
    ) -> Result<Plan<'a>, Rejection> {
        self.try_plan(acks, targets, last_body, beside).map_err(|it| self.note_refusal(it, acks))
    }

    pub(super) fn note_refusal(&mut self, refusal: Refusal, acks: &[Acked]) -> Rejection {
        let Refusal { rejection, holds_up, refused } = refusal;
        refused.into_iter().for_each(|(id, count)| self.note(id, |it| it.refused += count));
        acks.iter().filter(|_| holds_up).for_each(|it| self.note(it.queue, |it| it.held_up += 1));
        rejection
    }

    /// The same as a dry run, whose refusal counts in no figure.
    pub(super) fn try_plan<'a>(
        &self,
        acks: &[Acked],
        targets: impl Iterator<Item = Target<'a>>,
        last_body: u64,
        beside: &Beside,
    ) -> Result<Plan<'a>, Refusal> {
        let mut leaving =
            Vec::from_iter(acks.iter().map(|it| (it.queue, Load { items: 1, size: it.freed })));
        let batches = self.judge_keys(targets, acks);
        // A pushed item and a published one can replace the same one.
        let mut seen = BTreeSet::new();
        let replaced: Vec<_> =
            batches.iter().flat_map(NewBatch::replaced).filter(|it| seen.insert(*it)).collect();
        leaving.extend(replaced.iter().filter_map(|(id, item)| {
            let queue = self.queues.get(id)?;
            Some((*id, Load { items: 1, size: queue.freed_by_removal(&*queue.record(*item)?) }))
        }));
        let (stand_ins, more) = self.plan_stand_ins(&batches);
        let with_stand_ins;
        let beside = if stand_ins.is_empty() {
            beside
        } else {
            with_stand_ins = Beside { more: beside.more + more, ..beside.clone() };
            &with_stand_ins
        };
        let plan = self.plan_batches(batches, !leaving.is_empty(), last_body);
        self.check_queues(&plan, &leaving).map_err(|it| Refusal { holds_up: true, ..it })?;
        let arrivals = Vec::from_iter(plan.iter().map(|it| self.arrival(it)));
        let commit = Commit { arrivals: &arrivals, leaving: &leaving, acks: acks.len(), beside };
        self.admission().admit_commit(&commit).map_err(|it| Refusal {
            holds_up: matches!(it, Rejection::OverQuota { .. }),
            ..it.into()
        })?;
        let needed = arrivals.iter().map(|it| it.load.size.lean + it.first.lean).sum();
        Ok(Plan { batches: plan, replaced, stand_ins, needed })
    }

    pub(super) fn carry_out(&mut self, acks: &[u64], plan: Plan<'_>) -> Outcome {
        let Plan { batches: plan, replaced, stand_ins, needed } = plan;
        self.ack(acks);
        self.store_results(stand_ins);
        for (id, key) in plan.iter().flat_map(|batch| batch.new.keys_taken_over()) {
            self.change(id, |queue, _| queue.with_work(|work, _| work.indexes.free_key(&key)));
        }
        let versions = plan.iter().flat_map(|batch| batch.new.versions());
        if self.is_frozen() {
            self.end_versions_frozen(&replaced, versions);
        } else {
            for (queue, item) in replaced {
                self.remove_items(queue, &[item], EventKind::Replaced);
            }
            versions.for_each(|(queue, version)| self.end_versions(queue, version));
        }
        let (mut outcome, mut skipped) = (Outcome::default(), Vec::new());
        let items =
            plan.iter().flat_map(|it| it.new.items.iter().map(|item| (it.new.target, item)));
        for (index, (target, item)) in items.enumerate().filter(|(_, (_, it))| it.is_skipped()) {
            if target.shared.is_none() {
                outcome.ids.skipped |= 1 << index;
            }
            if let Some(parent) = target.parent {
                self.untold.add(parent, Shift::of(1, None, Fate::Skipped));
            }
            skipped.push((target.name, item.pushed));
        }
        let mut for_tasks = self.admission().room_for_tasks(needed);
        for batch in plan {
            let place = usize::from(batch.new.target.place);
            let stored = u32::try_from(batch.kept.len()).unwrap_or(u32::MAX);
            let first = self.store_batch(batch, &mut for_tasks);
            if let Some(its) = outcome.ids.firsts.get_mut(place).zip(outcome.stored.get_mut(place))
            {
                (*its.0, *its.1) = (first, *its.1 + stored);
            }
        }
        skipped.into_iter().for_each(|(name, pushed)| self.note_skipped(name, pushed));
        outcome
    }

    /// What the state keeps of a new item. A long one takes the number after `last_body`.
    pub(super) fn reduce(&self, pushed: &Content, last_body: &mut u64) -> Content {
        // A test server lists its jobs with their bodies, long after they have left.
        if !self.admission().keeps_stubs() || self.is_test() {
            return pushed.clone();
        }
        let kept = self.reduce_frozen(pushed, *last_body + 1);
        let kept = kept.unwrap_or_else(|| Bodies::reduce(pushed, *last_body + 1));
        *last_body += u64::from(kept.stub().is_some());
        kept
    }

    fn note_skipped(&mut self, name: &str, pushed: &Content) {
        // This call may have made the queue.
        let Some((id, queue)) = self.find(name).and_then(|id| self.queues.get_key_value(&id))
        else {
            return;
        };
        self.recorder.aim(self.sequence, *id);
        self.recorder.skipped(queue, pushed);
        self.note(*id, |events| events.skipped += 1);
    }

    /// What each batch will store. `some_leave` says whether the call also acks or replaces items.
    fn plan_batches<'a>(
        &self,
        batches: Vec<NewBatch<'a>>,
        some_leave: bool,
        mut last_body: u64,
    ) -> Vec<Planned<'a>> {
        let plan = |new: NewBatch<'a>| {
            let (mut all, mut load) = (Vec::with_capacity(new.items.len()), Load::default());
            let queue = new.queue.and_then(|id| self.queues.get(&id));
            for (index, item) in new.items.iter().enumerate().filter(|(_, it)| !it.is_skipped()) {
                let shared = new.target.shared.and_then(|all| all.get(index)).cloned();
                let kept = shared.unwrap_or_else(|| self.reduce(item.pushed, &mut last_body));
                let mut size = Size::of(&kept);
                if let Some((details, _)) = &item.options {
                    size += details.options_size();
                    size += self.size_of_new_group(new.queue, details.group.as_ref(), some_leave);
                    let key =
                        item.keeping.filter(|it| it.is_window).and_then(|_| details.scoped_key());
                    size += key.map(|key| key.kept_size(true)).unwrap_or_default();
                }
                load += Load { items: 1, size };
                all.push(kept);
            }
            // For a push, only the overdraft of 0.6.0 counted these few bytes. But a publication can reach thousands of empty queues.
            if let Some(queue) = new.target.shared.and(queue)
                && load.items > 0
            {
                load.size += queue.size_of_first(true);
            }
            if let Some(parent) = new.target.parent.filter(|_| load.items > 0) {
                load.size += size_of_links(queue, parent, load.items, self.level);
            }
            Planned { new, kept: all, load }
        };
        batches.into_iter().map(plan).collect()
    }

    /// What a group adds that no item of the queue names yet. If a group's only item leaves, that counts as freeing the group.
    fn size_of_new_group(
        &self,
        queue: Option<QueueId>,
        group: Option<&Arc<str>>,
        some_leave: bool,
    ) -> Size {
        let queue = queue.and_then(|id| self.queues.get(&id));
        let is_new = |name: &&Arc<str>| {
            queue.is_none_or(|it| it.items_of_group(name) <= u32::from(some_leave))
        };
        let size = |name: &Arc<str>| {
            queue.map_or_else(|| Size::of_group(name), |it| it.size_of_group(name))
        };
        group.filter(is_new).map(size).unwrap_or_default()
    }

    fn check_queues(
        &self,
        plan: &[Planned<'_>],
        leaving: &[(QueueId, Load)],
    ) -> Result<(), Refusal> {
        let limited = |batch: &Planned<'_>| {
            let found = self.queues.get_key_value(&batch.new.queue?);
            found.filter(|(_, it)| it.settings().max_items > 0 || it.settings().max_bytes > 0)
        };
        // What comes to each queue that has a limit, and what goes.
        let mut loads = BTreeMap::<QueueId, [Load; 2]>::new();
        for (batch, (id, _)) in plan.iter().filter_map(|it| Some((it, limited(it)?))) {
            let [comes, _] = loads.entry(*id).or_default();
            *comes += batch.load;
        }
        for (id, load) in leaving {
            loads.get_mut(id).into_iter().for_each(|[_, goes]| *goes += *load);
        }
        let refused = plan.iter().filter(|_| !loads.is_empty()).find_map(|batch| {
            let (id, _) = limited(batch)?;
            let [comes, goes] = *loads.get(id)?;
            let Target { place, leeway, .. } = batch.new.target;
            let admitted = self.admission().admit_to_queue(*id, [comes, goes], (place, leeway));
            Some((*id, comes, admitted.err()?))
        });
        let Some((id, comes, refusal)) = refused else { return Ok(()) };
        let is_lossy = plan.iter().any(|batch| batch.new.target.is_lossy);
        Err(Refusal { refused: (!is_lossy).then_some((id, comes.items)), ..refusal.into() })
    }

    fn arrival<'a>(&self, planned: &Planned<'a>) -> Arrival<'a> {
        let Planned { new: NewBatch { target, queue, .. }, load, .. } = *planned;
        let (is_child, first) = (target.parent.is_some(), self.size_of_first(planned));
        Arrival { name: target.name, queue, batch: target.place, is_child, load, first }
    }

    /// What a batch's queue takes more besides the items: all of it if it is new, or its tables for the first jobs.
    fn size_of_first(&self, Planned { new, load, .. }: &Planned<'_>) -> Size {
        let has_options = new.items.iter().any(|it| it.options.is_some() && !it.is_skipped());
        match new.queue.and_then(|id| self.queues.get(&id)) {
            Some(_) if load.items == 0 || new.target.shared.is_some() => Size::default(),
            Some(queue) => queue.size_of_first(has_options),
            None => {
                let queue = StoredQueue::new(Name::from(new.target.name), 1);
                queue.size() + queue.size_of_first(has_options)
            }
        }
    }

    /// Gives the id of the first item; 0 if there is none.
    fn store_batch(
        &mut self,
        Planned { new, kept, load }: Planned<'_>,
        for_tasks: &mut u64,
    ) -> u64 {
        let id = new.queue.or_else(|| self.find(new.target.name));
        let id = id.unwrap_or_else(|| self.make(Name::from(new.target.name)));
        self.note(id, |events| events.pushed += load.items);
        let (how, now) = ((self.least_id, self.admission().saves_runs()), self.now());
        let parent = new.target.parent;
        let first = self.change(id, |queue, shared| {
            let items = new.items.into_iter().filter(|item| !item.is_skipped());
            let ids = items.zip(kept).map(|(mut item, mut kept)| {
                if let Some(stub) = kept.stub() {
                    shared.bodies.add(stub, item.pushed.clone());
                }
                if let Some(ledger) = &shared.recorder.ledger {
                    follow_test_clock(ledger, &mut kept, &mut item.options);
                }
                let id = queue.ready().next_id().max(how.0);
                let (state, details) = match &item.options {
                    Some((details, Some(_))) => (State::Delayed, Some(&**details)),
                    options => (State::Ready, options.as_ref().map(|(details, _)| &**details)),
                };
                let task = item.pushed.task();
                queue.tasks_mut().enter((id, state), task, &mut kept, for_tasks);
                shared.recorder.pushed(&queue.name, (id, state), (item.pushed, task), details);
                if let Some(window) = item.keeping.filter(|it| it.is_window)
                    && let Some((key, replaces)) = item.key()
                {
                    let replaces = replaces && !marks_no_versions(now.level);
                    queue.keep(Kept { key, tick: window.tick(now.clock), id, replaces });
                }
                if let Some(parent) = new.target.parent {
                    let (details, _) = item.options.get_or_insert_default();
                    let flow = details.flow.get_or_insert_default();
                    (flow.parent, flow.is_prepaid) = (Some(parent), !prepays_nothing(now.level));
                }
                let can_follow = item.options.as_ref().is_some_and(|(it, _)| it.key.is_some());
                let id = queue.push_content(kept, item.options, how);
                if can_follow && now.is_frozen() {
                    queue.note_push_frozen(id, now);
                }
                if let Verdict::Fails(holder) = item.verdict {
                    queue.fail_for_key(id, holder, now.clock, shared);
                }
                id
            });
            ids.min()
        });
        if let Some((parent, first)) = parent.zip(first.flatten()) {
            self.meet_parent(parent, id, first..first + load.items);
        }
        first.flatten().unwrap_or(0)
    }
}

/// What so many new items of a queue take more as children.
fn size_of_links(queue: Option<&StoredQueue>, parent: Link, count: u64, level: Level) -> Size {
    let prepaid = if prepays_nothing(level) { Size::default() } else { Size::PREPAID };
    let is_first = queue.is_none_or(|queue| !queue.has_child_of(parent));
    (0..count).map(|_| Size::of_link(parent) + prepaid).sum::<Size>()
        + Size::of_parents(is_first.into())
        + queue.map_or(Size::FLOWS, StoredQueue::size_of_first_flow)
}
