//! Out of the replica: writes, datagrams and answers.

use std::collections::VecDeque;
use std::net::IpAddr;
use std::time::Duration;

use bytes::Bytes;
use tracing::{debug, trace};

use super::EventLoop;
use crate::core::messages::entry::Record;
use crate::core::replica::{CallId, Effect, Event, Refusal};
use crate::model::operation::Executed;
use crate::model::types::{Instant, ReplicaId};
use crate::server::runtime::copies::Job;
use crate::server::runtime::handle::Stopped;
use crate::server::runtime::links::NotSent;

/// How long records wait for those that follow. Each sync costs every replica wake-ups and acks, which slow the ring down.
const GATHER_TIME: Duration = Duration::from_millis(3);
/// How long a note of what was delivered waits for an entry. No caller needs it, and the next entry would wait behind its sync.
const NOTE_TIME: Duration = Duration::from_millis(25);
/// This many bytes are worth a sync of their own.
const GATHER_BYTES: usize = 64 << 10;

/// The datagrams of a turn that have the same receiver, and leave in the same way.
#[derive(Clone, Copy, PartialEq, Eq)]
struct Lane {
    to: ReplicaId,
    offload: bool,
}

impl EventLoop {
    /// Carries out the effects in their order.
    pub(super) fn carry_out(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let writes = effects.extract_if(.., |effect| {
            matches!(effect, Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_))
        });
        for effect in writes {
            self.counters.writes += 1;
            match effect {
                Effect::Write(record) => self.records.push(record),
                Effect::Replace(replacement) | Effect::Rewrite(replacement) => {
                    self.write_records();
                    self.disk.replace(replacement);
                }
                _ => unreachable!("no write"),
            }
        }
        self.write_unless_more_follow();
        let mut unheard = Vec::new();
        // By receiver, so that they can leave in runs.
        let mut datagrams: Vec<(Lane, Vec<Bytes>)> = Vec::new();
        for effect in effects.drain(..) {
            match effect {
                Effect::Send { to, datagram, offload } => {
                    let lane = Lane { to, offload };
                    match datagrams.iter_mut().find(|(other, _)| *other == lane) {
                        Some((_, earlier)) => earlier.push(datagram),
                        None => datagrams.push((lane, vec![datagram])),
                    }
                }
                Effect::Tell { id, address, port, datagram } => {
                    self.tell(id, address, port, &datagram)
                }
                Effect::Addresses(others) => self.take_addresses(others),
                Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_) => {
                    unreachable!("taken out before")
                }
                Effect::ServeCopy { to, request } => {
                    self.copies.give(Job::ServeCopy { to, request })
                }
                Effect::ServeBody { to, stub, nack } => {
                    self.copies.give(Job::ServeBody { to, stub, nack })
                }
                Effect::KeepCopied { at, bytes } => self.copies.give(Job::Keep { at, bytes }),
                Effect::ReadCopy(copied) => {
                    let (entry, is_doubted) =
                        (self.replica.delivered_through(), self.replica.is_doubted());
                    self.copies.give(Job::Read { copied, entry, is_doubted });
                }
                Effect::StoreBodies(bodies) => self.bodies.store(bodies),
                Effect::CheckBodies => {
                    self.begin_check();
                }
                Effect::DiscardBodies(runs) => self.scrubber.discard(runs),
                Effect::Snapshot => {
                    self.write_records();
                    self.disk.snapshot();
                }
                Effect::Waits { call } => {
                    if let Some(since) = self.calls.may_wait.get(&call) {
                        since.note();
                    }
                }
                Effect::Answer { call, result, sent } => {
                    unheard.extend(self.wake_caller(call, result, sent))
                }
            }
        }
        self.send_all(&datagrams);
        // Its memory is used again.
        self.effects = effects;
        if let Some(state) = self.replica.take_old_state() {
            self.copies.give(Job::Free(state));
        }
        if !self.replica.is_copying() {
            self.copies.discard();
        }
        if !unheard.is_empty() {
            let event = Event::Unheard { leases: unheard };
            self.replica.handle(self.clock.now(), event, &mut self.effects);
        }
    }

    /// Begins a check of all body files. Returns how many bytes it will read.
    pub(super) fn begin_check(&self) -> u64 {
        let bytes = self.shared.files.begin_check();
        self.scrubber.wake();
        bytes
    }

    /// Wakes the gRPC handler that waits for `call`. If it is gone, returns the leases that nobody will use.
    fn wake_caller(
        &mut self,
        call: CallId,
        mut result: Result<Executed, Refusal>,
        sent: Option<Instant>,
    ) -> Vec<u64> {
        self.counters.answers += 1;
        if let (Ok(executed), Some(sent)) = (&mut result, sent) {
            executed.shorten_times(self.clock.now().since(sent));
        }
        if let Err(refusal) = &mut result {
            self.name_endpoints(refusal);
        }
        let Err(unheard) = self.calls.answer(call, result.map_err(Stopped::from)) else {
            return Vec::new();
        };
        self.counters.answers_unheard += 1;
        unheard.iter().flat_map(Executed::leases).collect()
    }

    /// Hands the records to the disk's thread. While the ring is about to order more, they wait a moment to share its sync.
    fn write_unless_more_follow(&mut self) {
        if !self.records.is_empty() {
            let now = self.clock.now();
            let is_note = self.records.iter().all(|record| matches!(record, Record::Delivered(_)));
            let latest = now + if is_note { NOTE_TIME } else { GATHER_TIME };
            let by = *self.write_by.insert(self.write_by.map_or(latest, |by| by.min(latest)));
            let is_little = self.records.iter().map(Record::bytes).sum::<usize>() < GATHER_BYTES;
            if now < by
                && is_little
                && self.stopped_by.is_none()
                && (is_note || self.replica.entry_follows_soon())
            {
                return;
            }
            self.write_records();
        }
    }

    /// Hands the records that wait to the disk's thread.
    pub(in crate::server::runtime) fn write_records(&mut self) {
        self.disk.write(std::mem::take(&mut self.records));
        self.write_by = None;
    }

    /// Sends to the receivers in turn, so that the acks and numbers for one do not wait behind all fragments for another.
    fn send_all(&mut self, datagrams: &[(Lane, Vec<Bytes>)]) {
        let mut turns: VecDeque<_> =
            datagrams.iter().map(|(lane, all)| (*lane, all.as_slice())).collect();
        while let Some((lane, waiting)) = turns.pop_front() {
            let rest = &waiting[self.send(lane, waiting)..];
            if !rest.is_empty() {
                turns.push_back((lane, rest));
            }
        }
    }

    /// Sends the first run of these datagrams, or counts why it was not sent: the ring repairs the loss. Returns the run's
    /// length.
    fn send(&mut self, Lane { to, offload }: Lane, datagrams: &[Bytes]) -> usize {
        let Some(target) = self.peers.target(to) else {
            self.counters.sends_unresolved += datagrams.len() as u64;
            return datagrams.len();
        };
        let sent = self.links.send(to, target, if offload { datagrams } else { &datagrams[..1] });
        if sent.refused {
            self.refused(to);
        }
        let counter = match sent.result {
            Ok(()) => &mut self.counters.datagrams_sent,
            Err(NotSent::Full) => &mut self.counters.sends_full,
            Err(NotSent::Failed(error)) => {
                trace!(%to, %target, %error, "sending failed");
                &mut self.counters.sends_refused
            }
        };
        *counter += sent.count as u64;
        sent.count
    }

    /// The list of replicas has changed.
    fn take_addresses(&mut self, others: Vec<(ReplicaId, String)>) {
        debug!(?others, "addresses of the other replicas");
        // The API accepts only addresses that can be parsed.
        let others = others.into_iter().filter_map(|(id, text)| Some((id, text.parse().ok()?)));
        self.peers.set(others.collect(), self.clock.now());
    }

    /// Sends a datagram to a process that is not the listed replica with its id.
    fn tell(&mut self, id: ReplicaId, address: IpAddr, port: Option<u16>, datagram: &[u8]) {
        let Some(target) = self.peers.elsewhere(id, address, port) else {
            return;
        };
        match self.socket.send_to(target, datagram) {
            Ok(()) => self.counters.datagrams_sent += 1,
            Err(error) => {
                self.counters.sends_refused += 1;
                trace!(%id, %target, %error, "sending failed");
            }
        }
    }
}
