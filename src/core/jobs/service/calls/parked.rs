//! Workers that wait for items. A receive is ordered like any other call. If it finds nothing, its replica parks it, and
//! sends it again once there may be items, or along with a push. One that would find nothing is parked before its first try.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use crate::core::jobs::service::{Cluster, Service};
use crate::core::messages::event::{CallId, Effect, Refusal, Unavailable};
use crate::core::planted::planted;
use crate::model::operation::work::limits::MAX_IDS;
use crate::model::operation::work::{Content, JobOp, JobReply, ReceiveExtras};
use crate::model::operation::{Command, Executed, InternalOp, Name, Operation, Reply, Terms};
use crate::model::types::Instant;

/// How long the first try of a receive can be put off. Only a try can fail, and give the answer for the end of the wait.
const FIRST_TRY: Duration = Duration::from_millis(50);

/// The receives that may wait.
#[derive(Debug, Default)]
pub(crate) struct Parked {
    receives: BTreeMap<CallId, Receive>,
    /// The parked receives, by each queue that they wait for. The oldest has the lowest id.
    waiting: BTreeMap<Name, BTreeSet<CallId>>,
    /// Those among them that have not been sent yet, and when they must be.
    untried: BTreeMap<CallId, Instant>,
    /// When each wait ends.
    ends: BTreeSet<(Instant, CallId)>,
    /// For each queue, how many items the woken receives in flight ask for.
    asked: BTreeMap<Name, u64>,
    /// Queues that may have more items than their woken receives took.
    looked_at_again: BTreeSet<Name>,
    /// The tick at which the queues were last checked for `max_idle`.
    idle_checked: u64,
}

/// A receive that may wait.
#[derive(Debug)]
struct Receive {
    queues: Vec<Box<str>>,
    most: u32,
    lease: Option<u32>,
    /// Without acks.
    extras: ReceiveExtras,
    terms: Terms,
    /// Whether its first operation has done its acks. No later one has any.
    has_acked: bool,
    until: Instant,
    /// While it is parked: its last empty answer. None while it is untried or in flight.
    empty: Option<Executed>,
    /// Whether its wait ended while it was in flight, so that it must not be parked again.
    is_over: bool,
    /// If it was woken and is in flight: for which queue, and for how many items.
    woken: Option<(Name, u64)>,
}

impl Parked {
    /// When the first wait ends, or an untried receive must be sent.
    pub(crate) fn due(&self) -> Option<Instant> {
        let end = self.ends.first().map(|(until, _)| until);
        end.into_iter().chain(self.untried.values().next()).min().copied()
    }

    /// How many there are.
    pub(in crate::core::jobs::service) fn len(&self) -> usize {
        self.receives.len()
    }

    /// Whether a receive has done its acks, so that no refusal can say that nothing was executed.
    pub(super) fn has_acked(&self, call: CallId) -> bool {
        self.receives.get(&call).is_some_and(|receive| receive.has_acked)
    }

    fn enter(&mut self, call: CallId) {
        let Some(receive) = self.receives.get(&call) else {
            return;
        };
        for name in &receive.queues {
            self.waiting.entry(Name::from(&**name)).or_default().insert(call);
        }
    }

    fn leave(&mut self, call: CallId) {
        self.untried.remove(&call);
        let Some(receive) = self.receives.get(&call) else {
            return;
        };
        for name in &receive.queues {
            let name = Name::from(&**name);
            if let Some(calls) = self.waiting.get_mut(&name) {
                calls.remove(&call);
                if calls.is_empty() {
                    self.waiting.remove(&name);
                }
            }
        }
    }

    /// A call has ended, however it did.
    pub(crate) fn remove(&mut self, call: CallId) {
        self.leave(call);
        self.returned(call);
        if let Some(receive) = self.receives.remove(&call) {
            self.ends.remove(&(receive.until, call));
        }
    }

    /// A woken receive is no longer in flight. Items that it asked for and did not get are available to others.
    fn returned(&mut self, call: CallId) {
        let receive = self.receives.get_mut(&call);
        let Some((name, asked)) = receive.and_then(|receive| receive.woken.take()) else {
            return;
        };
        if let Some(all) = self.asked.get_mut(&name) {
            *all = all.saturating_sub(asked);
            if *all == 0 {
                self.asked.remove(&name);
            }
        }
        self.looked_at_again.insert(name);
    }
}

fn is_delayed(item: &Content) -> bool {
    let options = (!item.is_plain()).then(|| item.numeric_options());
    options.is_some_and(|options| options.delay.is_some() || options.due_time.is_some())
}

impl Service {
    /// A call may wait for items until this time.
    pub(super) fn may_wait(&mut self, call: CallId, operation: &Operation, until: Instant) {
        let Command::Job(work) = &operation.command else {
            return;
        };
        if let JobOp::Receive { queues, most, lease, extras } = &**work {
            let receive = Receive {
                queues: queues.clone(),
                most: *most,
                lease: *lease,
                extras: ReceiveExtras {
                    acks: Vec::new(),
                    worker: extras.worker.clone(),
                    ..*extras
                },
                terms: operation.terms(),
                has_acked: false,
                until,
                empty: None,
                is_over: false,
                woken: None,
            };
            self.parked.receives.insert(call, receive);
            self.parked.ends.insert((until, call));
        }
    }

    /// Parks a new receive if its queues have no ready jobs, and returns whether it did. Its try would only hold up the next
    /// push, and could not go along with that. Behind a push that is open here, a try finds the job sooner.
    pub(super) fn park_untried(
        &mut self,
        now: Instant,
        call: CallId,
        operation: &Operation,
    ) -> bool {
        let (Command::Job(work), Some(receive)) =
            (&operation.command, self.parked.receives.get(&call))
        else {
            return false;
        };
        let is_idle = |name: &str| self.state.queues.has_none_ready(name);
        let can_wait = matches!(&**work, JobOp::Receive { extras, .. } if extras.acks.is_empty())
            && operation.request.is_none()
            && receive.until >= now + 2 * FIRST_TRY
            && self.calls.push_bytes() == 0
            && receive.queues.iter().all(|name| is_idle(name));
        if can_wait {
            self.state.queues.watch();
            self.parked.untried.insert(call, now + FIRST_TRY);
            self.parked.enter(call);
        }
        can_wait
    }

    /// Sends all untried receives once the oldest is due. So the long polls of an idle fleet share messages and syncs.
    pub(in crate::core::jobs::service) fn try_parked(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
    ) {
        if self.parked.untried.values().next().is_some_and(|due| *due <= now) {
            for call in std::mem::take(&mut self.parked.untried).into_keys() {
                self.parked.leave(call);
                self.send_parked(cluster, now, call, u32::MAX);
            }
        }
    }

    /// The answer to a call whose operation was delivered. There is none yet for a receive that found no items, which is
    /// parked, or for an upload that a change of view interrupted, which is sent again.
    pub(in crate::core::jobs::service) fn unless_call_goes_on(
        &mut self,
        call: CallId,
        executed: Option<Executed>,
        effects: &mut Vec<Effect>,
    ) -> Option<Executed> {
        let Some(mut executed) = executed else {
            self.calls.unsent.upload_again(call);
            return None;
        };
        self.parked.returned(call);
        if let Some(receive) = self.parked.receives.get_mut(&call) {
            let found_nothing = match &executed.result {
                Ok(Reply::Job(JobReply::Received(items))) => items.is_empty(),
                // A worker must hear at once that it has lost a lease.
                Ok(Reply::Job(JobReply::Exchanged(lost, items))) => {
                    items.is_empty() && (*lost == 0 || planted!(self, WaitAfterLostAck))
                }
                _ => false,
            };
            if receive.has_acked && !planted!(self, WakeForgetsAcks) {
                let items = match executed.result {
                    Ok(Reply::Job(JobReply::Received(items))) => items,
                    _ => Vec::new(),
                };
                executed.result = Ok(Reply::Job(JobReply::Exchanged(0, items)));
            }
            receive.has_acked |= matches!(executed.result, Ok(Reply::Job(JobReply::Exchanged(..))));
            if found_nothing && !receive.is_over && self.calls.is_open(call) {
                receive.empty = Some(executed);
                if !planted!(self, WaitUnwatched) {
                    self.state.queues.watch();
                }
                effects.push(Effect::Waits { call });
                self.parked.enter(call);
                return None;
            }
            self.parked.remove(call);
        }
        Some(executed)
    }

    /// Gives back the items in an answer whose caller is gone.
    pub(in crate::core::jobs::service) fn give_back_unheard(&mut self, executed: &Executed) {
        if !planted!(self, KeepForGone) {
            self.give_back(executed.leases());
        }
    }

    /// No caller learnt that these items were handed out, so others can have them at once.
    pub(in crate::core::jobs::service) fn give_back(&mut self, leases: Vec<u64>) {
        for leases in leases.chunks(MAX_IDS) {
            self.calls.unsent.add_internal(InternalOp::GiveBack { leases: leases.to_vec() });
        }
    }

    /// The state was replaced, so any queue may have items.
    pub(in crate::core::jobs::service) fn look_again(&mut self) {
        if !self.parked.waiting.is_empty() {
            self.state.queues.watch();
            self.parked.looked_at_again.extend(self.parked.waiting.keys().cloned());
        }
    }

    /// Sends parked receives again if there may be items for them. Each queue wakes as many as its unclaimed items need, the
    /// oldest first.
    pub(in crate::core::jobs::service) fn wake_parked(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
    ) {
        let mut woken = self.state.queues.take_woken();
        woken.extend(std::mem::take(&mut self.parked.looked_at_again));
        // Counting what is available takes time in a queue with groups.
        woken.retain(|name| self.parked.waiting.contains_key(name));
        for name in woken {
            let available = self.state.queues.available(&name);
            let asked = self.parked.asked.get(&name).copied().unwrap_or(0);
            let mut free = available.saturating_sub(asked);
            let waiting = self.parked.waiting.get(&name).map_or(0, BTreeSet::len) as u64;
            // No caller takes a batch while others go without.
            let share = free.div_ceil(waiting.max(1));
            while free > 0
                && let Some(call) =
                    self.parked.waiting.get(&name).and_then(|calls| calls.first().copied())
            {
                free = free.saturating_sub(self.wake(cluster, now, call, &name, share));
                if planted!(self, WakeOne) {
                    break;
                }
            }
        }
        if planted!(self, WaitUnwatched) && !self.parked.waiting.is_empty() {
            self.state.queues.watch();
        }
        self.keep_queues_in_use();
    }

    /// The queues to which an operation adds a single job that a receive of this replica should have at once.
    ///
    /// That passes over the workers of other replicas. It overloads nobody while fewer jobs run than receives wait here.
    pub(super) fn queues_that_await(&self, operation: &Operation) -> Vec<Name> {
        let (Command::Job(work), false) = (&operation.command, self.parked.waiting.is_empty())
        else {
            return Vec::new();
        };
        let is_single = |items: &[Content]| matches!(items, [item] if !is_delayed(item));
        let names = work.batches().filter(|(_, items)| is_single(items));
        let is_awaited = |name: &Name| {
            let waiting = self.parked.waiting.get(name).map_or(0, BTreeSet::len) as u64;
            let asked = self.parked.asked.get(name).copied().unwrap_or(0);
            waiting > asked && self.state.queues.could_lease(name, asked, waiting)
        };
        names.map(|(name, _)| Name::from(name)).filter(is_awaited).collect()
    }

    /// Sends the oldest parked receive behind a push, in the same message. So a delivery needs no second round trip. If the job
    /// is not there for it, it is parked again.
    pub(super) fn wake_ahead(&mut self, cluster: &impl Cluster, now: Instant, name: &Name) {
        if let Some(&call) = self.parked.waiting.get(name).and_then(BTreeSet::first) {
            self.wake(cluster, now, call, name, 1);
            self.calls.unsent.put_last(call);
        }
    }

    /// The state does not know which receives are parked or held. So it is told, well before `max_idle` deletes their queues.
    fn keep_queues_in_use(&mut self) {
        let (queues, clock) = (&self.state.queues, self.state.queues.clock());
        if std::mem::replace(&mut self.parked.idle_checked, clock) == clock
            || planted!(self, WaitKeepsNoQueue)
        {
            return;
        }
        let held = self.calls.unsent.held().filter_map(|operation| match &operation.command {
            Command::Job(work) if let JobOp::Receive { queues, .. } = &**work => Some(queues),
            _ => None,
        });
        let held: Vec<_> = held.flatten().map(|name| Name::from(&**name)).collect();
        let names = self.parked.waiting.keys().chain(&held);
        for queue in names.filter_map(|name| queues.half_idle(name)).collect::<BTreeSet<_>>() {
            self.calls.unsent.add_internal(InternalOp::InUse { queue });
        }
    }

    /// Sends a parked receive again, for a share of a queue's items; gives how many of those it claims.
    fn wake(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        call: CallId,
        name: &Name,
        share: u64,
    ) -> u64 {
        self.parked.leave(call);
        if !self.calls.is_open(call) {
            self.parked.remove(call);
            return 0;
        }
        let Some(receive) = self.parked.receives.get_mut(&call) else {
            return 0;
        };
        let claimed = u32::try_from(share).unwrap_or(u32::MAX).min(receive.most);
        receive.woken = Some((name.clone(), claimed.into()));
        *self.parked.asked.entry(name.clone()).or_default() += u64::from(claimed);
        self.send_parked(cluster, now, call, claimed);
        claimed.into()
    }

    /// Sends a receive that has left its queues' lines, for at most so many items.
    fn send_parked(&mut self, cluster: &impl Cluster, now: Instant, call: CallId, most: u32) {
        let timed = self.parked.receives.get(&call).filter(|receive| receive.extras.time > 0);
        let time = timed.and_then(|_| self.time_of_call(cluster, now));
        let Some(receive) = self.parked.receives.get_mut(&call) else { return };
        receive.empty = None;
        let (queues, lease, mut extras) =
            (receive.queues.clone(), receive.lease, receive.extras.clone());
        // Of a run, only the first item counts as available.
        let most = if extras.runs { receive.most } else { most.min(receive.most) };
        extras.time = time.unwrap_or(extras.time);
        let again = Operation::new(JobOp::Receive { queues, most, lease, extras }, None);
        let again = again.with_terms(receive.terms);
        self.send_or_hold(cluster, now, call, again);
    }

    /// Answers the receives whose wait is over.
    pub(in crate::core::jobs::service) fn end_waits(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        while let Some((until, call)) = self.parked.ends.first().copied()
            && until <= now
        {
            self.parked.ends.pop_first();
            self.end_wait(call, effects);
        }
    }

    fn end_wait(&mut self, call: CallId, effects: &mut Vec<Effect>) {
        let Some(receive) = self.parked.receives.get_mut(&call) else {
            return;
        };
        match receive.empty.take() {
            Some(empty) => {
                self.parked.remove(call);
                if self.calls.end(call) {
                    effects.push(Effect::Answer { call, result: Ok(empty), sent: None });
                }
            }
            None => receive.is_over = true,
        }
    }

    /// Ends all waits, because the replica is stopping or cannot serve.
    pub(in crate::core::jobs::service) fn refuse_parked(
        &mut self,
        (reason, detail): (Unavailable, String),
        effects: &mut Vec<Effect>,
    ) {
        let calls: Vec<CallId> = self.parked.receives.keys().copied().collect();
        for call in calls {
            let is_tried = !self.parked.untried.contains_key(&call);
            let parked = self.parked.receives.get(&call).filter(|_| is_tried);
            if parked.is_some_and(|receive| receive.empty.is_none() || receive.has_acked) {
                // It is in flight, and gets its answer soon. Or its answer must report that the acks are done.
                self.end_wait(call, effects);
                continue;
            }
            self.parked.remove(call);
            if self.calls.end(call) {
                let (reason, detail) = (reason.clone(), detail.clone());
                let refusal = Refusal::Unavailable { reason, sent: false, detail };
                effects.push(Effect::Answer { call, result: Err(refusal), sent: None });
            }
        }
    }

    /// The callers of these receives are gone.
    pub(in crate::core::jobs::service) fn on_gone(&mut self, calls: &[CallId]) {
        for call in calls {
            // Any items that it still gets are then given back.
            self.calls.end(*call);
            self.parked.remove(*call);
        }
    }
}
