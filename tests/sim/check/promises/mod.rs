//! What limits, groups, keys, commits, schedules and topics promise. The order is replayed on a state machine, and judged only by what
//! that one's lists show before and after an operation. So these checks share no rule with it, or with the model.

mod topics;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ftqueue::testing::work::{Item, ItemOptions, JobOp, JobReply, Settings, State};
use ftqueue::testing::{
    Answer, Command, IntegerOp, InternalOp, Level, Limits, Operation, Queues, Rejection, Reply,
};

use super::judge::deliver;
use crate::jobs::SCHEDULED;
use crate::options::{MILLISECOND, SECOND};
use crate::topics::SUBSCRIBERS as QUEUES;

type Group = Option<Arc<str>>;
/// The items of each queue.
type Lists = [Vec<Listed>; QUEUES.len()];

/// For how many ticks a cancelled job can hold its group: 10 s, and the second that has begun.
const STOP_TICKS: u64 = 11;

/// An item in a list.
#[derive(PartialEq)]
struct Listed {
    item: Item,
    options: ItemOptions,
}

impl Listed {
    fn priority(&self) -> i32 {
        self.options.priority.unwrap_or(0)
    }

    /// Whether it is leased, may wait for a retry, or is dead and its worker has not stopped.
    fn is_busy(&self) -> bool {
        let life = self.item.flow.as_ref().and_then(|it| it.life.as_ref());
        self.item.state == State::Leased
            || self.item.state == State::Delayed && self.item.lease > 0
            || life.is_some_and(|it| it.is_unsettled)
    }

    /// Whether another job has its key's turn. It holds no group meanwhile.
    fn is_blocked(&self) -> bool {
        self.item.state == State::Delayed && self.item.waits_for > 0
    }
}

/// What is remembered of a queue since it was made.
#[derive(Default)]
struct Watched {
    settings: Settings,
    has_kept_keys: bool,
    /// The value of the clock at the last receive or change of settings.
    used_at: u64,
    /// When each hand-out was first executed, since the rate was changed.
    handed_at: Vec<u64>,
    /// The same for each group and `rate_per_group`.
    group_handed_at: BTreeMap<Arc<str>, Vec<u64>>,
    /// Items that have lost their position in the order of ids.
    retried: BTreeSet<u64>,
    /// By group and priority: the items of idle groups that waited when it was last served.
    passed_over: BTreeMap<(Group, i32), Vec<(Group, u64)>>,
    /// The jobs that were cancelled while they ran, and the last value of the clock at which each can hold its group.
    stopping: BTreeMap<u64, u64>,
    /// For each skipped push: the leases that the items with its key had then. One of them must run again.
    owed: Vec<BTreeSet<u64>>,
}

/// See the module.
pub(super) struct Promises {
    state: Queues,
    /// When the present operation was first executed.
    now: u64,
    queues: [Watched; QUEUES.len()],
    /// When each schedule fired last, by queue and name.
    fired: BTreeMap<(usize, Arc<str>), u64>,
    pub(super) seen: BTreeMap<&'static str, u64>,
}

impl Promises {
    pub(super) fn new(limits: Limits) -> Self {
        let (queues, fired, seen) = Default::default();
        Self { state: Queues::new(limits), now: 0, queues, fired, seen }
    }

    fn hit(&mut self, name: &'static str) {
        *self.seen.entry(name).or_default() += 1;
    }

    fn execute(&mut self, operation: &Operation) -> Option<(bool, Result<Reply, Rejection>)> {
        deliver(&mut self.state, operation).map(|it| (it.duplicate, it.result))
    }

    fn ask(&mut self, work: JobOp) -> Option<JobReply> {
        match self.execute(&Operation::new(work, None)) {
            Some((_, Ok(Reply::Job(done)))) => Some(done),
            _ => None,
        }
    }

    fn lists(&mut self) -> Lists {
        QUEUES.map(|queue| {
            let list = JobOp::ListItems { queue: queue.into(), state: None, after: 0, most: 1_000 };
            let Some(JobReply::Items(items, _)) = self.ask(list) else { return Vec::new() };
            items.into_iter().map(|item| Listed { options: item.content.options(), item }).collect()
        })
    }

    /// Takes the next operation of the order.
    pub(super) fn follow(&mut self, operation: &Operation, executed_at: u64) {
        self.now = executed_at;
        match &operation.command {
            Command::Job(work) => self.follow_work(operation, work),
            Command::Internal(internal) if matches!(**internal, InternalOp::Fire { .. }) => {
                self.follow_firing(operation, internal);
            }
            Command::Internal(internal) if matches!(**internal, InternalOp::RefillGroup { .. }) => {
                self.hit("group_refilled");
                self.execute(operation);
            }
            Command::Internal(internal) => self.follow_removals(operation, internal),
            other => {
                let answer = self.execute(operation);
                let has_item =
                    matches!(answer, Some((_, Ok(Reply::Integer(Answer::Item(Some(_)))))));
                // These calls name a queue by its id, so they can reach both.
                match other {
                    // A pop serves a group, and does not say which.
                    Command::Integer(IntegerOp::Pop { .. }) if has_item => {
                        self.queues.iter_mut().for_each(|watched| watched.passed_over.clear());
                    }
                    Command::Integer(IntegerOp::Destroy { .. }) => {
                        (0..QUEUES.len()).for_each(|queue| self.forget_if_gone(queue));
                    }
                    _ => {}
                }
            }
        }
    }

    fn is_gone(&mut self, queue: usize) -> bool {
        let list = JobOp::ListSchedules { queue: QUEUES[queue].into(), after: "".into(), most: 9 };
        self.ask(list).is_none()
    }

    fn forget_if_gone(&mut self, queue: usize) {
        if self.is_gone(queue) {
            self.queues[queue] = Watched::default();
            self.fired.retain(|(of, _), _| *of != queue);
        }
    }

    fn follow_work(&mut self, operation: &Operation, work: &JobOp) {
        let is_judged = matches!(
            work,
            JobOp::Receive { .. }
                | JobOp::Renew { .. }
                | JobOp::Commit { .. }
                | JobOp::Publish { .. }
                | JobOp::Retry { .. }
                | JobOp::Change { .. }
        );
        let before = if is_judged { self.lists() } else { Default::default() };
        let Some((false, result)) = self.execute(operation) else { return };
        let Ok(Reply::Job(done)) = result else {
            if matches!(work, JobOp::Commit { .. } | JobOp::Publish { .. }) {
                let is_commit = work.publications().is_empty();
                self.hit(if is_commit { "commit_refused" } else { "publication_refused" });
                assert!(before == self.lists(), "a refused commit changes something: {work:?}");
            }
            return;
        };
        self.note_acks(work, &done);
        self.note_use(work);
        self.check_copies(work, &done, &before);
        match (work, &done) {
            (JobOp::Set { queue, .. }, JobReply::Settings(summary)) => {
                let watched = &mut self.queues[place(queue)];
                let rate = |it: &Settings| (it.max_per_period, it.rate_period);
                if rate(&watched.settings) != rate(&summary.settings) {
                    watched.handed_at.clear();
                }
                let rate = |it: &Settings| (it.max_per_group, it.group_period);
                if rate(&watched.settings) != rate(&summary.settings) {
                    // A group that was served can still hold slots.
                    watched.group_handed_at.values_mut().for_each(Vec::clear);
                }
                watched.settings = summary.settings;
                watched.has_kept_keys |= summary.settings.keep_keys > 0;
            }
            (JobOp::Delete { queue }, _) => self.forget_if_gone(place(queue)),
            (JobOp::DeleteSchedule { queue, name }, _) => {
                self.fired.remove(&(place(queue), (**name).into()));
            }
            (JobOp::Retry { queue, .. }, _) => {
                let dead = before[place(queue)].iter().filter(|it| it.item.state == State::Dead);
                let (dead, watched) =
                    (Vec::from_iter(dead.map(|it| it.item.id)), &mut self.queues[place(queue)]);
                // They have not waited all the time.
                watched
                    .passed_over
                    .values_mut()
                    .for_each(|all| all.retain(|(_, id)| !dead.contains(id)));
                watched.retried.extend(dead);
            }
            (
                JobOp::Change { queue, selection, .. },
                JobReply::Changed(1..) | JobReply::ChangedExcept(1.., _),
            ) => {
                let watched = &mut self.queues[place(queue)];
                watched.passed_over.clear();
                watched.retried.extend(&selection.ids);
                let items = before[place(queue)].iter().map(|it| &it.item);
                let ran =
                    items.filter(|it| it.state == State::Leased && selection.ids.contains(&it.id));
                watched.stopping.extend(ran.map(|it| (it.id, self.state.clock() + STOP_TICKS)));
                self.hit("items_changed");
            }
            (JobOp::Renew { .. }, _) => {
                self.queues.iter_mut().for_each(|watched| watched.passed_over.clear());
                self.check_leases(&before);
            }
            (JobOp::Receive { .. }, _) => {
                let after = self.check_leases(&before);
                self.note_blocked(&after);
                self.check_hand_outs(after, done.handed_out());
            }
            (_, JobReply::Stored(_)) => self.check_skipped(work, &done),
            _ => {}
        }
    }

    /// No new lease exceeds a limit. Returns the lists.
    fn check_leases(&mut self, before: &Lists) -> Lists {
        let lists = self.lists();
        for ((before, after), watched) in before.iter().zip(&lists).zip(&self.queues) {
            let is_leased = |it: &&Listed| it.item.state == State::Leased;
            let leased = || after.iter().filter(is_leased);
            let was_leased =
                |lease| before.iter().filter(is_leased).any(|it| it.item.lease == lease);
            let is_within = |count: usize, limit: u32| limit == 0 || count <= limit as usize;
            for new in leased().filter(|it| !was_leased(it.item.lease)) {
                let Settings { max_leased, max_leased_per_group, .. } = watched.settings;
                assert!(is_within(leased().count(), max_leased), "too many leases: {:?}", new.item);
                let group = &new.options.group;
                let of_group = leased().filter(|it| group.is_some() && it.options.group == *group);
                let has_capacity = is_within(of_group.count(), max_leased_per_group);
                assert!(has_capacity, "too many leases in {group:?}: {:?}", new.item);
            }
        }
        lists
    }

    /// A job that waits for its key has not waited for its group's turn all the time.
    fn note_blocked(&mut self, lists: &Lists) {
        for (queue, list) in lists.iter().enumerate() {
            for job in list.iter().filter(|it| it.is_blocked()) {
                let passed_over = self.queues[queue].passed_over.values_mut();
                passed_over.for_each(|all| all.retain(|(group, _)| *group != job.options.group));
                self.hit("job_waited_for_key");
            }
        }
    }

    fn check_hand_outs(&mut self, mut lists: Lists, handed: &[Item]) {
        // As they were before, so that each hand-out is judged at its own moment.
        let is_handed = |it: &&mut Listed| handed.iter().any(|item| item.lease == it.item.lease);
        lists.iter_mut().flatten().filter(is_handed).for_each(|it| it.item.state = State::Ready);
        for item in handed {
            let queue = place(&item.queue.to_string());
            let list = &mut lists[queue];
            let index = list.iter().position(|it| it.item.id == item.id).expect("it is listed");
            if self.state.level() >= Level::V0_7 {
                check_key(list, &list[index]);
            }
            let watched = &mut self.queues[queue];
            watched.stopping.retain(|_, until| *until >= self.state.clock());
            let checked = [
                ("group_in_order", watched.check_order(list, &list[index])),
                ("group_waited_its_turn", watched.check_turns(list, &list[index])),
                ("rate_reached", watched.check_rate(self.now)),
                ("group_rate_reached", watched.check_group_rate(&list[index], self.now)),
            ];
            list[index].item.state = State::Leased;
            checked.into_iter().filter(|(_, did)| *did).for_each(|(name, _)| self.hit(name));
        }
    }

    /// A push is skipped only for an item that waits.
    fn check_skipped(&mut self, work: &JobOp, done: &JobReply) {
        let lengths: Vec<_> = work.batches().map(|(_, items)| items.len()).collect();
        let items =
            work.batches().flat_map(|(queue, items)| items.iter().map(move |it| (queue, it)));
        let lists = self.lists();
        let ids = done.ids(&lengths).expect("it answers a push");
        for ((queue, item), _) in items.zip(ids).filter(|(_, id)| *id == 0) {
            let (queue, key) = (place(queue), item.options().key);
            if !self.queues[queue].has_kept_keys {
                let waits = |it: &&Listed| matches!(it.item.state, State::Ready | State::Delayed);
                let holders = lists[queue].iter().filter(waits).filter(|it| it.options.key == key);
                let leases: BTreeSet<_> = holders.map(|it| it.item.lease).collect();
                assert!(key.is_some() && !leases.is_empty(), "nothing waits with key {key:?}");
                self.queues[queue].owed.push(leases);
                self.hit("push_skipped");
            }
        }
    }

    /// An ack of a lease from before a skipped push does not end the last item that could do its work.
    fn note_acks(&mut self, work: &JobOp, done: &JobReply) {
        let lost = match (work, done) {
            (JobOp::Ack { .. }, JobReply::Lost(lost)) | (_, JobReply::Exchanged(lost, _)) => *lost,
            (JobOp::Commit { .. } | JobOp::Publish { .. }, _) => 0,
            _ => return,
        };
        for (_, lease) in work.leases().iter().enumerate().filter(|(at, _)| lost >> at & 1 == 0) {
            for leases in self.queues.iter_mut().flat_map(|watched| &mut watched.owed) {
                leases.remove(lease);
                assert!(!leases.is_empty(), "no run follows a skipped push: lease {lease}");
            }
        }
    }

    /// A schedule pushes one item at most, and each for a later time than the last.
    fn follow_firing(&mut self, operation: &Operation, fire: &InternalOp) {
        let InternalOp::Fire { version, at, .. } = *fire else { return };
        let schedule = self.state.firings().find(|(_, of, _)| *of == version);
        let name = schedule.map(|(.., schedule)| schedule.name.clone());
        let before = self.lists().map(|list| list.last().map_or(0, |last| last.item.id));
        self.execute(operation);
        for (queue, list) in self.lists().iter().enumerate() {
            for new in list.iter().filter(|it| it.item.id > before[queue]) {
                assert_eq!((new.item.content.body(), new.options.due_time), (SCHEDULED, Some(at)));
                let name = name.clone().expect("a stale version does not fire");
                let last = self.fired.insert((queue, name), at).unwrap_or(0);
                assert!(last < at && at.is_multiple_of(60_000), "{fire:?} fires after {last}");
                self.hit(if last == 0 { "schedule_fired" } else { "schedule_fired_again" });
            }
        }
    }
}

/// Each of these judges a hand-out, and says whether there was anything to judge.
impl Watched {
    /// At a group limit of 1, equal priorities run in the order of their pushes.
    fn check_order(&self, list: &[Listed], next: &Listed) -> bool {
        let is_in_order =
            |it: &Listed| it.options.due(0).is_none() && !self.retried.contains(&it.item.id);
        if self.settings.max_leased_per_group != 1 || next.options.group.is_none() {
            return false;
        }
        let earlier = list.iter().take_while(|it| it.item.id < next.item.id).find(|it| {
            (&it.options.group, it.priority()) == (&next.options.group, next.priority())
                && it.item.state != State::Dead
                && !it.is_blocked()
                && is_in_order(it)
        });
        assert!(earlier.is_none(), "{:?} overtakes {:?}", next.item, earlier.map(|it| &it.item));
        true
    }

    /// At one priority, no group is served twice while an idle one waits.
    fn check_turns(&mut self, list: &[Listed], next: &Listed) -> bool {
        let (group, priority) = (&next.options.group, next.priority());
        let is_stopping = |it: &Item| it.state == State::Dead && self.stopping.contains_key(&it.id);
        let is_busy = |it: &Listed| it.is_busy() || is_stopping(&it.item);
        let is_idle =
            |group: &Group| !list.iter().any(|it| it.options.group == *group && is_busy(it));
        let waiting = list.iter().filter(|it| {
            (it.item.state, it.priority()) == (State::Ready, priority)
                && it.options.group != *group
                && is_idle(&it.options.group)
                && !self.may_wait_for_rate(it)
        });
        let waiting: Vec<_> = waiting.map(|it| (it.options.group.clone(), it.item.id)).collect();
        self.passed_over.values_mut().for_each(|all| all.retain(|(of, _)| of != group));
        let before = self.passed_over.insert((group.clone(), priority), waiting.clone());
        let twice = before.iter().flatten().find(|it| waiting.contains(it));
        assert!(twice.is_none(), "{group:?} is served twice while {twice:?} waits");
        !waiting.is_empty()
    }

    fn may_wait_for_rate(&self, job: &Listed) -> bool {
        let was_served = |name| self.group_handed_at.contains_key(name);
        self.settings.max_per_group > 0 && job.options.group.as_ref().is_some_and(was_served)
    }

    fn check_rate(&mut self, now: u64) -> bool {
        check_share(
            &mut self.handed_at,
            [self.settings.max_per_period, self.settings.rate_period],
            now,
        )
    }

    fn check_group_rate(&mut self, next: &Listed, now: u64) -> bool {
        let Some(name) = next.options.group.clone() else { return false };
        let rate = [self.settings.max_per_group, self.settings.group_period];
        check_share(self.group_handed_at.entry(name).or_default(), rate, now)
    }
}

/// No job begins while another one with its key runs. Two that began before the level rose both go on.
fn check_key(list: &[Listed], next: &Listed) {
    let begins =
        next.item.attempts == 1 && next.item.last_error.is_none() && next.options.key.is_some();
    let rival =
        list.iter().find(|it| it.item.state == State::Leased && it.options.key == next.options.key);
    assert!(
        !begins || rival.is_none(),
        "{:?} begins beside {:?}",
        next.item,
        rival.map(|it| &it.item)
    );
}

/// Any k seconds of true time see at most k seconds' share, rounded up.
fn check_share(handed_at: &mut Vec<u64>, rate: [u32; 2], now: u64) -> bool {
    // A replica's clock can be a thousandth fast.
    const LEAST_SECOND: u64 = SECOND - SECOND / 1_000;
    let [count, period] = rate.map(u64::from);
    handed_at.push(now);
    let mut is_reached = false;
    for (sum, since) in (1..).zip(handed_at.iter().rev()).filter(|_| count > 0) {
        let most = (((now - since) / LEAST_SECOND + 1) * count).div_ceil(period);
        assert!(
            sum <= most,
            "{sum} hand-outs in {} ms at {count} in {period} s",
            (now - since) / MILLISECOND
        );
        is_reached |= sum == most;
    }
    is_reached
}

fn place(queue: &str) -> usize {
    QUEUES.iter().position(|name| *name == queue).expect("workers use only these")
}
