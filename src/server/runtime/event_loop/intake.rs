//! Into the replica: datagrams, calls, queries and what the other threads have done.

use std::sync::atomic::Ordering::Relaxed;

use tracing::{debug, warn};

use super::{EventLoop, Failure};
use crate::core::replica::Event;
use crate::model::types::{Instant, ReplicaId};
use crate::server::runtime::clock::wall_clock;
use crate::server::runtime::copies::CopyResult;
use crate::server::runtime::handle::{Query, Stopped, Submission, Wait};
use crate::server::runtime::socket::Received;

/// How many datagrams are taken in one turn at most. Enough for one turn to answer many, few enough that callers'
/// connections, if they share the thread, get their turn within a fraction of a millisecond.
const DATAGRAMS_PER_TURN: usize = 256;
/// How many calls are taken in one turn at most.
const CALLS_PER_TURN: usize = 1_024;
/// How many results of the thread for copies are taken in one turn at most.
const COPY_RESULTS_PER_TURN: usize = 16;
/// This many answers can wait for space with their bodies, each up to 1 MiB.
const WAITING_ANSWERS: usize = 8;

impl EventLoop {
    /// Hands the replica what has happened, up to the bounds of a turn. Returns whether a bound was reached.
    pub(super) fn take_in(&mut self, woken: Option<Submission>) -> Result<bool, Failure> {
        self.counters.turns += 1;
        let now = self.clock.now();
        self.replica.set_wall_clock(now, wall_clock());
        self.take_progress(now)?;
        self.replica
            .service_mut()
            .set_answers_wait(self.shared.waiting_answers.load(Relaxed) >= WAITING_ANSWERS);
        let now = self.take_copies().unwrap_or(now);
        let datagrams = self.take_datagrams(now);
        let mut calls = 0;
        if let Some(submission) = woken {
            self.take_call(now, submission);
            calls += 1;
        }
        while calls < CALLS_PER_TURN
            && let Ok(submission) = self.submissions.try_recv()
        {
            self.take_call(now, submission);
            calls += 1;
        }
        let gone = self.calls.take_gone(now);
        if !gone.is_empty() {
            self.replica.handle(now, Event::Gone(gone), &mut self.effects);
        }
        if self.replica.next_timeout() <= now {
            self.take_damage(now);
            self.replica.handle(now, Event::Timeout, &mut self.effects);
        }
        if self.peers.next_look_up() <= now {
            self.peers.look_up(now, &self.replica.unreached_peers(now));
        }
        self.links.renew(now, || self.replica.unreached_peers(now));
        Ok(datagrams == DATAGRAMS_PER_TURN || calls == CALLS_PER_TURN)
    }

    /// Passes on the disk thread's progress, or its failure.
    fn take_progress(&mut self, now: Instant) -> Result<(), Failure> {
        let progress = self.disk.progress();
        if let Some(why) = progress.failure {
            return Err(Failure::Storage(why));
        }
        if self.disk.has_ended() {
            return Err(Failure::Storage("its thread ended".to_owned()));
        }
        if progress.writes > self.durable {
            self.durable = progress.writes;
            let synced = Event::Synced { writes: progress.writes };
            self.replica.handle(now, synced, &mut self.effects);
        }
        if progress.unreadable > self.unreadable {
            self.unreadable = progress.unreadable;
            self.replica.handle(now, Event::LogUnreadable, &mut self.effects);
        }
        self.images.0 = progress.images;
        if let Some(space) = progress.space.filter(|space| self.space != Some(*space)) {
            self.space = Some(space);
            self.replica.handle(now, Event::Space(space), &mut self.effects);
        }
        if progress.full != self.full {
            self.full = progress.full;
            self.replica.handle(now, Event::StorageFull(self.full), &mut self.effects);
        }
        Ok(())
    }

    /// Tells the replica what was found in the body files. Returns how far a check of them is, in percent.
    fn take_damage(&mut self, now: Instant) -> Option<u8> {
        // In this order, so that no check ends before all its findings are reported.
        let progress = self.shared.files.check_progress();
        let damaged = self.shared.files.take_damaged();
        if !damaged.is_empty() {
            self.replica.handle(now, Event::BodiesDamaged(damaged), &mut self.effects);
        }
        if progress.is_none() && self.replica.awaits_check() {
            self.replica.handle(now, Event::BodiesChecked, &mut self.effects);
        }
        progress.map(|(read, total)| (read * 100 / total.max(1)) as u8)
    }

    /// A datagram to a peer came back refused.
    pub(super) fn refused(&mut self, peer: ReplicaId) {
        self.replica.handle(self.clock.now(), Event::Refused(peer), &mut self.effects);
    }

    /// Passes on a result of the thread for copies.
    pub(super) fn take_copy(&mut self, done: CopyResult) {
        let now = self.clock.now();
        match done {
            CopyResult::Event(event) => self.replica.handle(now, event, &mut self.effects),
            CopyResult::Read(copy) => self.replica.take_over(now, *copy, &mut self.effects),
        }
    }

    /// The same for more of its results, so that they share a turn. Returns the time afterwards, if there were any.
    fn take_copies(&mut self) -> Option<Instant> {
        let mut taken = 0;
        while taken < COPY_RESULTS_PER_TURN
            && let Some(done) = self.copies.try_done()
        {
            self.take_copy(done);
            taken += 1;
        }
        (taken > 0).then(|| self.clock.now())
    }

    pub(super) fn answer_query(&mut self, query: Option<Query>) {
        // The caller may have gone.
        match query {
            Some(Query::Report(answer)) => {
                let check_percent = self.take_damage(self.clock.now());
                let mut report = self.replica.report(self.clock.now());
                report.service.usage.check_percent = check_percent;
                self.note_dismissal(&mut report.configuration);
                report.service.usage.snapshot_percent = self.shared.snapshot.get();
                report.service.usage.backup_percent = self.shared.backup.get();
                answer.send((report, self.counters.clone())).ok();
            }
            Some(Query::Read(read)) => read(self.replica.service().queues()),
            Some(Query::Test(change)) => change(self.replica.service_mut()),
            Some(Query::Image(answer)) => {
                answer.send(self.replica.make_image(&mut self.effects)).ok();
            }
            Some(Query::Activity(answer)) => {
                let activity = Some(self.replica.service_mut().take_activity());
                let present = activity.filter(|_| self.keeps_pace);
                answer.send(present.unwrap_or_default()).ok();
            }
            Some(Query::Bodies(stubs, answer)) => {
                let found = stubs.into_iter().map(|stub| self.replica.look_for_body(stub));
                answer.send(found.collect()).ok();
            }
            Some(Query::CheckBodies(answer)) => {
                answer.send(self.begin_check()).ok();
            }
            Some(Query::Compare(answer)) => {
                self.replica.service_mut().ask_to_compare();
                answer.send(self.replica.report(self.clock.now())).ok();
            }
            Some(Query::Rekey(key)) => {
                self.replica.rekey(&key);
                self.recipe.key = *key;
            }
            Some(Query::Init) => self.replica.allow_first_start(),
            Some(Query::GiveBack(leases)) => {
                self.replica.handle(self.clock.now(), Event::Unheard { leases }, &mut self.effects);
            }
            None => {}
        }
    }

    fn take_datagrams(&mut self, now: Instant) -> usize {
        for taken in 0..DATAGRAMS_PER_TURN {
            match self.socket.receive() {
                Received::Datagram(from, bytes) => {
                    self.counters.datagrams_received += 1;
                    let event = Event::Datagram { from, bytes };
                    self.replica.handle(now, event, &mut self.effects);
                }
                Received::Oversized(from, bytes) => {
                    if self.counters.datagrams_oversized == 0 {
                        warn!(
                            bytes = bytes.len(),
                            "received a datagram above --max-datagram: give all replicas the same --max-datagram"
                        );
                    }
                    self.counters.datagrams_oversized += 1;
                    self.counters.datagrams_received += 1;
                    let event = Event::Datagram { from, bytes };
                    self.replica.handle(now, event, &mut self.effects);
                }
                Received::Nothing => return taken,
                Received::Failed(error) => {
                    self.counters.receive_failures += 1;
                    debug!(%error, "receiving failed");
                }
            }
        }
        DATAGRAMS_PER_TURN
    }

    /// Gives a call to the replica. An `access_check` is a check of rights that needs to see the queues.
    fn take_call(&mut self, now: Instant, submission: Submission) {
        let Submission { operation, timeout, wait, access_check, answer, .. } = submission;
        if answer.is_closed() {
            // Its caller is gone: nothing of it was multicast, and nothing will be.
            self.counters.answers_unheard += 1;
            return;
        }
        if let Some(access_check) = access_check
            && let Err(held) =
                access_check.check(&operation.command, self.replica.service().queues())
        {
            answer.send(Err(Stopped::Blocked(Box::new((operation, held))))).ok();
            return;
        }
        self.counters.calls += 1;
        let call = self.calls.enter(answer);
        let wait_until = wait.map(|Wait { most, since }| {
            self.calls.may_wait.insert(call, since);
            now + most
        });
        let deadline = now + timeout;
        let event = Event::Call { call, operation, deadline, wait_until };
        self.replica.handle(now, event, &mut self.effects);
    }
}
