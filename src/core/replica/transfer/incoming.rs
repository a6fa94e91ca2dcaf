//! All transfers to this replica, and which replica to ask for what next. This knows nothing of views, and treats all
//! subjects alike (docs/internals/protocol.md, T2 and T3).

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;

use super::assembly::Assembly;
use super::flow::{Awaited, Flow};
use super::window::{self, Window};
use crate::core::config::Config;
use crate::core::messages::wire::{Cause, Fragment, FragmentNack, Subject, Transfer};
use crate::core::planted::{PlantedBug, planted};
use crate::core::replica::backoff::Jitter;
use crate::core::replica::round_trip::RoundTrip;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId, ReplicaSet};

/// How many transfers can be in progress: 32 MiB at most.
const MAX_TRANSFERS: usize = 128;

/// A request waits until it can ask for this many fragments, or for a quarter of the window.
const WORTH_A_REQUEST: usize = 16;

/// For how many transfers of a silent holder another one is tried at a time.
const TRIED_ELSEWHERE: usize = 4;

/// What happened to a fragment.
pub(super) enum Taken {
    /// It was held already, or does not fit its transfer.
    Useless,
    New,
    /// It completed the transfer of these bytes.
    Whole(Bytes),
}

/// Requests, each with its receiver.
pub(super) type Requests = Vec<(ReplicaId, FragmentNack)>;

/// The transfers to this replica.
#[derive(Debug)]
pub(crate) struct Incoming {
    /// Their order is the one in which they are needed.
    assemblies: BTreeMap<Subject, Assembly>,
    /// By replica.
    flows: Vec<Flow>,
    /// How many fragments can be awaited of all peers together.
    budget: usize,
    longest_wait: Duration,
    planted: Option<PlantedBug>,
}

impl Incoming {
    pub(crate) fn new(config: &Config) -> Self {
        // The system rounds each datagram's memory up, and adds its own bookkeeping. A quarter stays free for short chunks.
        let cost = config.max_datagram.next_power_of_two() + 256;
        let mut budget = (config.receive_buffer / 4 * 3 / cost).clamp(window::LEAST, window::MOST);
        let planted = config.planted;
        if planted!(in planted, IgnoreReceiveBuffer) {
            budget = window::MOST;
        }
        let flows = (0..MAX_SLOTS).map(|_| Flow::new(Window::new(budget, planted))).collect();
        Self {
            assemblies: BTreeMap::new(),
            flows,
            budget,
            longest_wait: config.longest_repair_wait,
            planted,
        }
    }

    /// When [`Self::ask`] has something to do at the latest.
    pub(crate) fn due(&self) -> Option<Instant> {
        self.flows.iter().filter_map(Flow::due).min()
    }

    /// Whether this is in progress.
    pub(crate) fn has(&self, subject: Subject) -> bool {
        self.assemblies.contains_key(&subject)
    }

    /// The transfers in progress, each with its holder.
    pub(super) fn each(&self) -> impl Iterator<Item = (Subject, ReplicaId)> {
        self.assemblies.iter().map(|(subject, assembly)| (*subject, assembly.holder))
    }

    /// The window for each replica.
    pub(super) fn windows(&self) -> impl Iterator<Item = usize> {
        self.flows.iter().map(|flow| flow.window.size())
    }

    /// Each peer's share of the budget if all `peers` send.
    pub(super) fn share(&self, peers: usize) -> usize {
        self.budget / peers.max(1)
    }

    /// Notes the round trip that heartbeats have measured.
    pub(super) fn note_round_trip(&mut self, peer: ReplicaId, round_trip: RoundTrip) {
        let flow = &mut self.flows[peer.index()];
        flow.round_trip = round_trip;
        if let Some(quickest) = round_trip.quickest() {
            flow.window.note_distance(quickest);
        }
    }

    /// Begins a transfer whose first `unasked` fragments are in flight, unless it is in progress.
    pub(crate) fn begin(
        &mut self,
        now: Instant,
        holder: ReplicaId,
        transfer: Transfer,
        unasked: usize,
    ) {
        let subject = transfer.subject;
        if self.has(subject) || self.assemblies.len() >= MAX_TRANSFERS {
            return;
        }
        let mut assembly = Assembly::new(transfer, holder);
        for index in (0..unasked).rev() {
            assembly.expect(index);
            self.flows[holder.index()].expect(Awaited {
                subject,
                index,
                cause: Cause::Unasked(unasked),
                since: now,
            });
        }
        self.assemblies.insert(subject, assembly);
    }

    /// Ends a transfer. Returns the bytes that have arrived.
    pub(super) fn end(&mut self, subject: Subject) -> Option<Bytes> {
        let assembly = self.assemblies.remove(&subject)?;
        self.flows[assembly.holder.index()].forget(subject);
        Some(assembly.into_bytes())
    }

    /// A fragment has come.
    pub(super) fn take(&mut self, now: Instant, from: ReplicaId, fragment: &Fragment) -> Taken {
        let Fragment { transfer, index, cause, ref bytes } = *fragment;
        let subject = transfer.subject;
        let Some(assembly) = self.assemblies.get_mut(&subject).filter(|it| it.transfer == transfer)
        else {
            return Taken::Useless;
        };
        let is_stand_in = from != assembly.holder;
        if is_stand_in && !self.flows[assembly.holder.index()].is_silent() {
            return Taken::Useless;
        }
        if !assembly.insert(index, bytes) {
            if !planted!(in self.planted, CountFragmentTwice) {
                return Taken::Useless;
            }
            assembly.count_again();
        }
        if is_stand_in {
            self.flows[assembly.holder.index()].forget(subject);
            assembly.turn_to(from);
        } else {
            self.flows[from.index()].came(now, subject, index, cause);
        }
        let ends_early =
            planted!(in self.planted, NumberPartial) && index + 1 == transfer.fragments();
        if assembly.is_whole() || ends_early {
            self.end(subject).map_or(Taken::New, Taken::Whole)
        } else {
            Taken::New
        }
    }

    /// Gives up the fragments that are lost by now, so that they are asked for again. Says how many they are.
    pub(super) fn find_losses(&mut self, now: Instant) -> u64 {
        let mut count = 0;
        for flow in &mut self.flows {
            while let Some(Awaited { subject, index, .. }) = flow.take_lost(now) {
                self.assemblies
                    .get_mut(&subject)
                    .expect("what is awaited is in progress")
                    .give_up(index);
                count += 1;
            }
        }
        count
    }

    /// The requests that are due. `holders` says which replicas can have a subject.
    pub(super) fn ask(
        &mut self,
        now: Instant,
        jitter: &mut Jitter,
        holders: impl Fn(Subject) -> ReplicaSet,
    ) -> Requests {
        let mut requests = Requests::new();
        let busy: ReplicaSet = self.each().map(|(_, holder)| holder).collect();
        for peer in busy.iter() {
            let flow = &mut self.flows[peer.index()];
            let shortest = flow.round_trip.bound();
            let is_due =
                flow.probe.take_due(now, (shortest, self.longest_wait.max(shortest)), jitter);
            if is_due && !planted!(in self.planted, NoLastFragmentRetry) {
                self.probe(now, peer, &mut requests);
                self.try_elsewhere(peer, &holders, &mut requests);
            }
            self.fill_window(now, peer, busy.len(), &mut requests);
        }
        requests
    }

    /// Nothing comes: asks again for one fragment only, since the others may just be late.
    fn probe(&mut self, now: Instant, peer: ReplicaId, requests: &mut Requests) {
        let flow = &mut self.flows[peer.index()];
        if let Some(Awaited { subject, index, .. }) = flow.take_oldest() {
            let assembly =
                self.assemblies.get_mut(&subject).expect("what is awaited is in progress");
            requests.push((peer, request(now, flow, assembly, &[index])));
        }
    }

    /// Asks the other holders in turn for one fragment. The one that answers replaces the silent peer.
    fn try_elsewhere(
        &mut self,
        peer: ReplicaId,
        holders: impl Fn(Subject) -> ReplicaSet,
        requests: &mut Requests,
    ) {
        if !self.flows[peer.index()].is_silent() {
            return;
        }
        let attempt = self.flows[peer.index()].probe.attempt() as usize;
        let stuck = self.assemblies.values().filter(|assembly| assembly.holder == peer);
        for assembly in stuck.take(TRIED_ELSEWHERE) {
            let (transfer, first) = (assembly.transfer, assembly.first_lacking());
            let others = holders(transfer.subject) - ReplicaSet::of(peer);
            if let Some(other) = others.iter().nth(attempt % others.len().max(1)) {
                let request = self.flows[other.index()].next_request();
                requests.push((other, FragmentNack { request, transfer, first, wanted: 1 }));
            }
        }
    }

    /// Asks a peer for as much as its window and its share of the budget allow. `busy` peers share the budget.
    fn fill_window(&mut self, now: Instant, peer: ReplicaId, busy: usize, requests: &mut Requests) {
        let of_all: usize = self.flows.iter().map(Flow::in_flight).sum();
        let flow = &mut self.flows[peer.index()];
        let left = self.budget.saturating_sub(of_all - flow.in_flight());
        // A peer that is silent must not stop the others.
        let allowed = flow.window.size().min(left.min(self.budget / busy).max(window::LEAST));
        for assembly in self.assemblies.values_mut().filter(|assembly| assembly.holder == peer) {
            loop {
                let mut missing: Vec<_> = assembly.missing().collect();
                if missing.is_empty() {
                    break;
                }
                let free = allowed.saturating_sub(flow.in_flight());
                // What came unasked can be here already, and has used the window too.
                if free < missing.len() || assembly.transfer.fragments() > allowed {
                    flow.window.filled();
                }
                if free < missing.len().min(allowed / 4).min(WORTH_A_REQUEST) {
                    return;
                }
                missing.truncate(free);
                requests.push((peer, request(now, flow, assembly, &missing)));
            }
        }
    }
}

/// The request for these fragments, which are awaited from now on.
fn request(
    now: Instant,
    flow: &mut Flow,
    assembly: &mut Assembly,
    indexes: &[usize],
) -> FragmentNack {
    let (request, transfer, first) = (flow.next_request(), assembly.transfer, indexes[0]);
    let mut wanted = 0;
    for &index in indexes {
        wanted |= 1 << (index - first);
        assembly.expect(index);
        flow.expect(Awaited {
            subject: transfer.subject,
            index,
            cause: Cause::Request(request),
            since: now,
        });
    }
    FragmentNack { request, transfer, first, wanted }
}
