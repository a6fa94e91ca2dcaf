//! Goes through the calls in the order of their sequences, and compares each answer with what is known by then.

use std::collections::{BTreeSet, HashMap, HashSet};

use ftqueue::testing::Name;
use ftqueue::testing::history::Placed;

use super::open::{Names, Open};
use super::queue::{Item, KnownQueue, Mark};
use super::unjudged::unjudged;
use crate::check::history::both::Both;
use crate::check::history::work::{Asked, Body, Call, Told};
use crate::check::history::{Class, Findings, Outcome};

/// Leases and delays can end up to 1 % early: the clocks of callers and replicas differ.
pub(super) const fn surely(lasts: u64) -> u64 {
    lasts - lasts / 100
}

/// The current call, and its position in time and in the order.
#[derive(Clone, Copy, Debug)]
pub(super) struct At {
    pub(super) call: usize,
    pub(super) sequence: u64,
    /// It was executed after this: every call before it in the order had begun.
    pub(super) earliest: u64,
    /// And before this: no later call in the order had ended.
    pub(super) latest: u64,
}

/// All that is known so far.
pub(super) struct Replay<'a> {
    pub(super) both: &'a Both<'a>,
    pub(super) findings: Findings,
    pub(super) names: Names,
    pub(super) open: Open,
    pub(super) queues: Vec<KnownQueue>,
    pub(super) items: Vec<Item>,
    /// The items whose ids were told, by queue and id.
    pub(super) by_id: HashMap<(usize, u64), usize>,
    pub(super) by_lease: HashMap<u64, usize>,
    /// The leases of all known hand-outs, in order, and how many of them have been replayed.
    pub(super) leases: Vec<u64>,
    pub(super) handed: usize,
    /// The lowest id that a push to each queue returned. None if the history begins with the cluster's first call.
    pub(super) least_ids: Option<HashMap<usize, u64>>,
    pub(super) timeout: Option<WaitLimit>,
    /// The queues that are left out, and the leases of their items.
    pub(super) unjudged: BTreeSet<Name>,
    pub(super) unjudged_leases: HashSet<u64>,
}

/// How long workers may wait, and when they did.
pub(super) struct WaitLimit {
    pub(super) most: u64,
    /// By queue: when receives began, in order, and the latest end of these and all before.
    pub(super) waits: HashMap<usize, Vec<(u64, u64)>>,
}

/// Checks the calls of `Queues`, and those of `FTQueue` on the same queues. With `timeout`, in nanoseconds, no worker may
/// wait longer while its queue has a ready item.
pub(crate) fn check(both: &Both<'_>, timeout: Option<u64>) -> Findings {
    let order = both.order();
    let mut replay = Replay::new(both, &order, timeout);
    let mut latest = u64::MAX;
    let latests = order.iter().rev().map(|placed| {
        latest = latest.min(placed.ended);
        latest
    });
    let latests: Vec<u64> = latests.collect();
    let mut earliest = 0;
    for (placed, latest) in order.iter().zip(latests.into_iter().rev()) {
        earliest = earliest.max(placed.invoked);
        let at = At { call: placed.index, sequence: placed.sequence, earliest, latest };
        let calls = &both.calls.calls;
        match calls.get(placed.index) {
            Some(call) => replay.integer_call(at, call),
            None => replay.work_call(at, &both.work.calls[placed.index - calls.len()]),
        }
    }
    replay.end()
}

impl<'a> Replay<'a> {
    fn new(both: &'a Both<'_>, order: &[Placed], timeout: Option<u64>) -> Self {
        let mut names = Names::default();
        let first = both.calls.calls.len();
        let mut leases = Vec::new();
        let mut least_ids = HashMap::new();
        let mut waits: HashMap<usize, Vec<(u64, u64)>> = HashMap::new();
        for placed in order.iter().filter(|placed| placed.index >= first) {
            let call = &both.work.calls[placed.index - first];
            let Outcome::Executed { result, .. } = &call.outcome else {
                continue;
            };
            match (&call.action, result) {
                (
                    Asked::Receive { queues, .. },
                    Told::Handed(items) | Told::Exchanged(_, items),
                ) => {
                    leases.extend(items.iter().map(|item| item.lease));
                    if timeout.is_some() {
                        for queue in queues {
                            let wait = (call.invoked, placed.ended);
                            waits.entry(names.number(queue)).or_default().push(wait);
                        }
                    }
                }
                (Asked::Push { queue, .. }, Told::Pushed(ids)) => {
                    let least = least_ids.entry(names.number(queue)).or_insert(u64::MAX);
                    *least = ids.iter().copied().fold(*least, u64::min);
                }
                _ => {}
            }
        }
        for waits in waits.values_mut() {
            waits.sort_unstable();
            let mut latest = 0;
            for (_, end) in waits {
                latest = latest.max(*end);
                *end = latest;
            }
        }
        let mut sorted = leases.clone();
        sorted.sort_unstable();
        let from_start = order.first().is_none_or(|first| first.sequence == 1);
        Self {
            both,
            findings: Findings::default(),
            open: Open::new(both, &mut names, &sorted),
            names,
            queues: Vec::new(),
            items: Vec::new(),
            by_id: HashMap::new(),
            by_lease: HashMap::new(),
            leases,
            handed: 0,
            least_ids: (!from_start).then_some(least_ids),
            timeout: timeout.map(|most| WaitLimit { most, waits }),
            unjudged: unjudged(&both.work.calls),
            unjudged_leases: HashSet::new(),
        }
    }

    fn work_call(&mut self, at: At, call: &Call) {
        let Outcome::Executed { result, .. } = &call.outcome else {
            unreachable!("the order has executed calls only");
        };
        if call.action.named().is_some_and(|name| self.leaves_out(name)) {
            return;
        }
        match (&call.action, result) {
            (Asked::Other { acks, .. }, _) => {
                self.findings.unchecked += 1;
                if *result == Told::Done {
                    self.acked_by_now(at, acks, &[]);
                }
            }
            (Asked::Receive { queues, most, acks, .. }, Told::Exchanged(lost, items)) => {
                self.acked_by_now(at, acks, lost);
                self.receive(at, queues, *most, items);
            }
            (Asked::Push { queue, items }, Told::Pushed(ids)) => {
                let queue = self.queue(queue);
                self.push(at, queue, ids, items);
            }
            (Asked::Receive { queues, most, .. }, Told::Handed(items)) => {
                self.receive(at, queues, *most, items);
            }
            (Asked::Ack { leases }, Told::Lost(lost)) => {
                for lease in leases {
                    if let Some(item) = self.claim(at, *lease, lost.contains(lease)) {
                        self.end_item(item, at.call);
                    }
                }
            }
            (Asked::Renew { leases, lasts }, Told::Lost(lost)) => {
                for lease in leases {
                    if let Some(item) = self.claim(at, *lease, lost.contains(lease)) {
                        self.renew(at, item, *lasts);
                    }
                }
            }
            (Asked::Release { leases, back }, Told::Lost(lost)) => {
                for lease in leases {
                    if let Some(item) = self.claim(at, *lease, lost.contains(lease)) {
                        self.release(at, call.invoked, item, *back);
                    }
                }
            }
            (Asked::Set { .. } | Asked::ListQueues, Told::Queues(queues)) => {
                for told in queues {
                    self.counted(at, told);
                }
            }
            (Asked::Delete { queue }, Told::Deleted) => {
                let queue = self.queue(queue);
                self.delete(queue, at.call);
            }
            (Asked::ListItems { queue, all, first }, Told::Page(items, last)) => {
                let queue = self.queue(queue);
                self.listed(at, queue, items, all.then_some((*first, *last)));
            }
            (Asked::Remove { queue, ids }, Told::Changed(count)) => {
                let queue = self.queue(queue);
                self.remove(at, queue, ids, *count);
            }
            (Asked::Retry { queue, ids }, Told::Changed(count)) => {
                let queue = self.queue(queue);
                self.retry(at, queue, ids, *count);
            }
            (
                Asked::Delete { queue }
                | Asked::ListItems { queue, .. }
                | Asked::Remove { queue, .. }
                | Asked::Retry { queue, .. },
                Told::NoQueue,
            ) => {
                let queue = self.queue(queue);
                if self.queues[queue].sure > 0 && !self.may_be_removed(at, queue) {
                    self.found(Class::Stale, &[at.call], "the queue is there, and has items");
                }
            }
            // How full the service is, and which name a call had, cannot be told from a history.
            (_, Told::Refused) => {}
            _ => self.found(Class::Unexpected, &[at.call], "the answer is one of another call"),
        }
    }

    fn end(mut self) -> Findings {
        for item in 0..self.items.len() {
            if let Some((by, _)) = self.items[item].missed {
                self.found_of_pushed(Class::Lost, item, &[by], "was passed over and never came");
            }
        }
        self.findings.rename(|index| self.both.origin(index));
        self.findings
    }
}

impl Replay<'_> {
    pub(super) fn found(&mut self, class: Class, calls: &[usize], what: &str) {
        self.findings.add(class, calls.to_vec(), what.to_owned());
    }

    /// The same of an item.
    pub(super) fn found_of(&mut self, class: Class, item: usize, calls: &[usize], what: &str) {
        let Item { queue, id, body, .. } = &self.items[item];
        let queue = self.names.name(*queue);
        let what = match (id, body) {
            (Some(id), _) => format!("item {id} of {queue} {what}"),
            (None, Body::Integer(integer)) => format!("the integer {integer} of {queue} {what}"),
            (None, _) => format!("an item of {queue} {what}"),
        };
        self.findings.add(class, calls.to_vec(), what);
    }

    /// The same; the call that pushed the item shows it, too.
    pub(super) fn found_of_pushed(
        &mut self,
        class: Class,
        item: usize,
        calls: &[usize],
        what: &str,
    ) {
        let push = self.items[item].push.map(|(push, _)| push);
        let calls: Vec<usize> = push.into_iter().chain(calls.iter().copied()).collect();
        self.found_of(class, item, &calls, what);
    }

    /// The number of a queue, which is known from here on.
    pub(super) fn queue(&mut self, name: &Name) -> usize {
        let number = self.names.number(name);
        for queue in self.queues.len()..=number {
            let least_id = |ids: &HashMap<usize, u64>| ids.get(&queue).copied().unwrap_or(u64::MAX);
            let before = self.least_ids.as_ref().map(least_id);
            self.queues.push(KnownQueue::new(if self.open.is_lost {
                Some(u64::MAX)
            } else {
                before
            }));
        }
        number
    }

    /// Whether a call of this queue is left out. Counts it if so.
    pub(super) fn leaves_out(&mut self, name: &Name) -> bool {
        let is_left_out = self.unjudged.contains(name);
        self.findings.unchecked += usize::from(is_left_out);
        is_left_out
    }

    /// This moment.
    pub(super) fn mark(&self, at: At) -> Mark {
        Mark { sequence: at.sequence, handed: self.handed, latest: at.latest }
    }

    /// How many unknown hand-outs there may have been since a moment. Each leaves a gap among the known leases.
    pub(super) fn unknown_since(&self, mark: Mark) -> u64 {
        let Some(next) = self.leases.get(self.handed) else {
            return u64::MAX;
        };
        let last = mark.handed.checked_sub(1).map_or(0, |last| self.leases[last]);
        (next - 1).saturating_sub(last).saturating_sub((self.handed - mark.handed) as u64)
    }

    /// Whether items of a queue may have ended without a known call that ended them. A policy from before the history can end
    /// them in any state.
    pub(super) fn may_be_removed(&self, at: At, queue: usize) -> bool {
        let of = self.open.queue(queue);
        let removals = [of.removals, of.pops, self.open.strangers];
        self.open.is_lost
            || !self.queues[queue].lacks_limits
            || removals.into_iter().any(|since| since.may_be(at.latest))
    }
}
