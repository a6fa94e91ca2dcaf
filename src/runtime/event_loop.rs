//! The task that owns the replica: waits for something to happen, hands over all that happened in one bounded batch,
//! lets the replica send once, and carries out what it asks for.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::io;
use std::net::IpAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, watch};
use tracing::{debug, info, trace, warn};

use super::body_thread::BodyThread;
use super::calls::Calls;
use super::clock::{Clock, wall_clock};
use super::copies::{CopyThread, Done, Job};
use super::counters::Counters;
use super::disk_thread::DiskThread;
use super::handle::{Query, Stopped, Submission, Wait};
use super::life::{NextIncarnation, Recipe};
use super::links::{Links, NotSent};
use super::peers::Peers;
use super::service_log::ServiceLog;
use super::shared::Shared;
use super::socket::{Received, RingSocket};
use super::timer::Timer;
use crate::entry::Record;
use crate::operation::Executed;
use crate::replica::{
    CallId, Effect, Event, Fate, Readiness, Reason, Refusal, Replica, Space, Unreadable,
};
use crate::storage::Append;
use crate::types::{Incarnation, Instant, ReplicaId};

/// How many datagrams are taken in one turn at most. Enough for one turn to answer many, few enough that callers'
/// connections, which share the thread, get their turn within a fraction of a millisecond.
const DATAGRAMS_PER_TURN: usize = 256;
/// How many calls are taken in one turn at most.
const CALLS_PER_TURN: usize = 1_024;
/// How many results of the thread for copies are taken in one turn at most.
const LOANS_PER_TURN: usize = 16;
/// So many answers can wait for room with their bodies, each up to 1 MiB.
const WAITING_ANSWERS: usize = 8;
/// How long records wait for those that follow. Each sync costs every replica wake-ups and acks, which slow the ring down.
const GATHER_TIME: Duration = Duration::from_millis(3);

/// So many bytes are worth a sync of their own.
const GATHER_BYTES: usize = 64 << 10;
/// How long the stop may take: calls go on at first, then the others go on without this replica.
pub(crate) const DRAIN_TIME: Duration = Duration::from_secs(4);
/// How much of that is for leaving.
const LEAVE_TIME: Duration = Duration::from_secs(2);

/// All that the task owns.
pub(crate) struct EventLoop {
    pub(super) replica: Replica,
    pub(super) clock: Clock,
    pub(super) timer: Timer,
    pub(super) socket: RingSocket,
    pub(super) links: Links,
    pub(super) peers: Peers,
    pub(super) disk: DiskThread,
    pub(super) copies: CopyThread,
    pub(super) bodies: BodyThread,
    /// See [`super::life::Life::threads`].
    pub(super) threads: mpsc::Receiver<Infallible>,
    pub(super) recipe: Recipe,
    pub(super) next_incarnation: NextIncarnation,
    pub(super) shared: Shared,
    /// The room on the disk, as the replica was told last.
    pub(super) space: Option<Space>,
    /// How many writes are known to be durable, and whether storage is known to be full.
    pub(super) durable: u64,
    pub(super) full: bool,
    /// How often the replica was told that its log cannot be read back.
    pub(super) unreadable: u64,
    /// What is to be written, in order.
    pub(super) records: Vec<Record>,
    /// When those go to the disk at the latest.
    pub(super) write_by: Option<Instant>,
    pub(super) submissions: mpsc::Receiver<Submission>,
    /// Who wants to know how the replica is.
    pub(super) queries: mpsc::Receiver<Query>,
    pub(super) readiness: watch::Sender<Readiness>,
    /// True once the replica is to stop.
    pub(super) stop: watch::Receiver<bool>,
    pub(super) service_log: ServiceLog,
    pub(super) calls: Calls,
    pub(super) effects: Vec<Effect>,
    pub(super) counters: Counters,
    /// When the stop ends at the latest; none before it.
    pub(super) stopped_by: Option<Instant>,
    /// Whether the replica was told to leave.
    pub(super) leaving: bool,
    /// When the process ends because the replica was removed from the list.
    pub(super) removed_until: Option<Instant>,
}

/// Why the event loop ended before it was told to.
#[derive(Debug)]
pub(crate) enum Failure {
    /// The system took away the socket or the timer.
    System(io::Error),
    /// Storage does not write: nothing that is not durable may be acked.
    Storage(String),
    /// Another life of this replica, not before this one, is known to others: they do not heed what this one says.
    Outlived(Incarnation),
    /// The others execute what this replica cannot read.
    Unreadable(Unreadable),
    /// The cluster has no place for this machine.
    Dismissed(Fate),
}

impl From<io::Error> for Failure {
    fn from(error: io::Error) -> Self {
        Self::System(error)
    }
}

impl std::fmt::Display for Failure {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::System(error) => write!(f, "the system failed: {error}"),
            Self::Storage(why) => write!(f, "storage failed: {why}"),
            Self::Dismissed(fate) => write!(f, "{fate}"),
            Self::Outlived(life) => write!(
                f,
                "the other replicas know a later start of this one (incarnation {life}): another process was started with \
                 this id, or the clock or disk was set back"
            ),
            Self::Unreadable(Unreadable { seq, why }) => write!(
                f,
                "this version of ftqueue cannot read entry {} of the log ({why}): start this replica with the version that \
                 the other replicas run",
                seq.0
            ),
        }
    }
}

impl EventLoop {
    /// The address at which the ring listens.
    pub(crate) fn address(&self) -> IpAddr {
        self.socket.local().ip()
    }

    /// Runs until the stop was asked for, the calls that waited then are answered or given up, and the replica has left
    /// its view, or cannot.
    ///
    /// # Errors
    /// See [`Failure`]: nothing works then.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.settle();
        while !self.done() {
            if let Some(unreadable) = self.replica.unreadable() {
                self.disk.end().await.map_err(Failure::Storage)?;
                return Err(Failure::Unreadable(unreadable));
            }
            self.timer.set(self.clock.now(), self.next_deadline())?;
            let woken = self.wait().await?;
            let more = self.take_in(woken)?;
            self.settle();
            if let Some(life) = self.replica.outlived_by() {
                self.disk.end().await.map_err(Failure::Storage)?;
                return Err(Failure::Outlived(life));
            }
            if let Some(fate) = self.due_fate() {
                self = Box::pin(self.meet(fate)).await?;
                self.settle();
            }
            if more {
                // The callers' connections share this thread.
                tokio::task::yield_now().await;
            }
        }
        let unanswered = self.calls.waiting.len();
        info!(unanswered, "replica stopped");
        debug!(counters = ?self.counters, ring = ?self.replica.counters(), "counted");
        self.disk.end().await.map_err(Failure::Storage)
    }

    /// Whether the stop has ended. Once all calls are answered, or late, the replica is told to leave.
    fn done(&mut self) -> bool {
        let Some(by) = self.stopped_by else {
            return false;
        };
        let now = self.clock.now();
        let drained = self.calls.waiting.is_empty() && self.submissions.is_empty();
        if !self.leaving && (drained || now + LEAVE_TIME >= by) {
            self.leaving = true;
            self.replica.handle(now, Event::Leave, &mut self.effects);
            self.replica.handle(now, Event::Timeout, &mut self.effects);
            self.settle();
        }
        self.leaving && self.replica.has_left(now) || now >= by
    }

    fn next_deadline(&self) -> Instant {
        let replica = self.replica.next_timeout().min(self.peers.next_look_up());
        let leave = self.stopped_by.map(|by| if self.leaving { by } else { by - LEAVE_TIME });
        [leave, self.write_by, self.removed_until].into_iter().flatten().fold(replica, Instant::min)
    }

    /// Waits until there is something to do. What can be counted off later stays where it is, for `take_in`.
    async fn wait(&mut self) -> Result<Option<Submission>, Failure> {
        let running = self.stopped_by.is_none();
        // What is rare goes first, so that a flood of the others does not hide it.
        tokio::select! {
            biased;
            () = stopped(&mut self.stop), if running => self.begin_to_stop(),
            look_up = self.peers.looked_up() => self.peers.take(look_up),
            query = self.queries.recv(), if running => self.answer_query(query),
            peer = self.links.refused() => self.refused(peer),
            () = self.disk.progressed() => {}
            stored = self.bodies.stored() => {
                let stored = stored.map_err(|error| Failure::Storage(error.to_string()))?;
                let event = Event::BodiesStored(stored == Append::Written);
                self.replica.handle(self.clock.now(), event, &mut self.effects);
            }
            done = self.copies.done() => self.take_copy(done),
            expired = self.timer.expired() => expired?,
            readable = self.socket.readable() => readable?,
            submission = self.submissions.recv(), if running || !self.submissions.is_empty() => {
                if submission.is_none() && running {
                    self.begin_to_stop();
                }
                return Ok(submission);
            }
        }
        Ok(None)
    }

    /// From now on nothing is taken from callers; what waits may end.
    fn begin_to_stop(&mut self) {
        self.submissions.close();
        let now = self.clock.now();
        self.stopped_by = Some(now + DRAIN_TIME);
        self.replica.handle(now, Event::EndWaits, &mut self.effects);
        debug!(waiting = self.calls.waiting.len(), "answering the last calls");
    }

    /// Hands the replica what has happened, up to the bounds of a turn; gives whether a bound was reached.
    fn take_in(&mut self, woken: Option<Submission>) -> Result<bool, Failure> {
        self.counters.turns += 1;
        let now = self.clock.now();
        self.replica.set_wall_clock(now, wall_clock());
        self.take_progress(now)?;
        self.replica.set_answers_wait(self.shared.waiting_answers.load(Relaxed) >= WAITING_ANSWERS);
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
            let damaged = self.shared.files.take_damaged();
            if !damaged.is_empty() {
                self.replica.handle(now, Event::BodiesDamaged(damaged), &mut self.effects);
            }
            self.replica.handle(now, Event::Timeout, &mut self.effects);
        }
        if self.peers.next_look_up() <= now {
            self.peers.look_up(now, &self.replica.unreached_peers(now));
        }
        Ok(datagrams == DATAGRAMS_PER_TURN || calls == CALLS_PER_TURN)
    }

    /// Takes in what became durable, or why nothing will any more.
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

    /// A datagram to a peer came back refused.
    fn refused(&mut self, peer: ReplicaId) {
        self.replica.handle(self.clock.now(), Event::Refused(peer), &mut self.effects);
    }

    /// What the thread for copies has done.
    fn take_copy(&mut self, done: Done) {
        let now = self.clock.now();
        match done {
            Done::Event(event) => self.replica.handle(now, event, &mut self.effects),
            Done::Read(copy) => self.replica.take_over(now, *copy, &mut self.effects),
        }
    }

    /// The same for more of its results, so that they share a turn. Gives the time afterwards, if there were any.
    fn take_copies(&mut self) -> Option<Instant> {
        let mut taken = 0;
        while taken < LOANS_PER_TURN
            && let Some(done) = self.copies.try_done()
        {
            self.take_copy(done);
            taken += 1;
        }
        (taken > 0).then(|| self.clock.now())
    }

    fn answer_query(&mut self, query: Option<Query>) {
        // Whoever asked may be gone.
        match query {
            Some(Query::Report(answer)) => {
                let mut report = self.replica.report(self.clock.now());
                self.note_dismissal(&mut report.configuration);
                report.usage.snapshot_percent = self.shared.snapshot.get();
                report.usage.backup_percent = self.shared.backup.get();
                answer.send((report, self.counters.clone())).ok();
            }
            Some(Query::Queues(mut stats, answer)) => {
                let is_all = self.replica.look_at_queues(&mut stats);
                answer.send((stats, is_all)).ok();
            }
            Some(Query::Read(read)) => read(self.replica.queues()),
            Some(Query::Activity(answer)) => {
                let activity = Some(self.replica.take_activity());
                let present = activity.filter(|_| keeps_pace(self.replica.readiness()));
                answer.send(present.unwrap_or_default()).ok();
            }
            Some(Query::Bodies(stubs, answer)) => {
                let found = stubs.into_iter().map(|stub| self.replica.look_for_body(stub));
                answer.send(found.collect()).ok();
            }
            Some(Query::Rekey(key)) => {
                self.replica.rekey(&key);
                self.recipe.key = *key;
            }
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

    /// Gives a call to the replica. A `screen` is a check of rights that needs to see the queues.
    fn take_call(&mut self, now: Instant, submission: Submission) {
        let Submission { operation, patience, wait, screen, answer } = submission;
        if answer.is_closed() {
            // Its caller is gone: nothing of it was multicast, and nothing will be.
            self.counters.answers_unheard += 1;
            return;
        }
        if let Some(screen) = screen
            && let Err(held) = screen.check(&operation.command, self.replica.queues())
        {
            answer.send(Err(Stopped::Held(Box::new((operation, held))))).ok();
            return;
        }
        self.counters.calls += 1;
        let call = self.calls.enter(answer);
        let wait_until = wait.map(|Wait { most, since }| {
            self.calls.may_wait.insert(call, since);
            now + most
        });
        let deadline = now + patience;
        let event = Event::Call { call, operation, deadline, wait_until };
        self.replica.handle(now, event, &mut self.effects);
    }

    /// Lets the replica do what follows from what was taken in, and carries it out; then lets it send, once. What is to
    /// be written is handed to the disk before anything is sent: the disk takes longer.
    fn settle(&mut self) {
        let now = self.clock.now();
        self.replica.settle(now, &mut self.effects);
        if self.replica.unreadable().is_some() {
            return self.effects.clear();
        }
        self.carry_out();
        self.replica.send(now, &mut self.effects);
        self.carry_out();
        self.publish_readiness();
    }

    /// Carries out the effects in their order.
    fn carry_out(&mut self) {
        let mut effects = std::mem::take(&mut self.effects);
        let (writes, others): (Vec<_>, Vec<_>) = effects.drain(..).partition(|effect| {
            matches!(effect, Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_))
        });
        for effect in writes {
            self.counters.writes += 1;
            match effect {
                Effect::Write(record) => self.records.push(record),
                Effect::Replace(replacement) | Effect::Rewrite(replacement) => {
                    self.disk.write(std::mem::take(&mut self.records));
                    self.disk.replace(replacement);
                }
                _ => unreachable!("no write"),
            }
        }
        self.write_unless_more_follow();
        let mut unheard = Vec::new();
        // By receiver, so that they can leave in runs.
        let mut datagrams: Vec<(ReplicaId, Vec<Bytes>)> = Vec::new();
        for effect in others {
            match effect {
                Effect::Send { to, datagram } => {
                    match datagrams.iter_mut().find(|(other, _)| *other == to) {
                        Some((_, earlier)) => earlier.push(datagram),
                        None => datagrams.push((to, vec![datagram])),
                    }
                }
                Effect::Tell { id, address, port, datagram } => {
                    self.tell(id, address, port, &datagram)
                }
                Effect::Addresses(others) => self.take_addresses(others),
                Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_) => {
                    unreachable!("taken out before")
                }
                Effect::Lend { to, loan } => self.copies.give(Job::Lend { to, loan }),
                Effect::LendBody { to, stub, nack } => {
                    self.copies.give(Job::LendBody { to, stub, nack })
                }
                Effect::KeepCopied { at, bytes } => self.copies.give(Job::Keep { at, bytes }),
                Effect::ReadCopy(copied) => self.copies.give(Job::Read(copied)),
                Effect::StoreBodies(bodies) => self.bodies.store(bodies),
                Effect::Snapshot => {
                    self.disk.write(std::mem::take(&mut self.records));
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
        if !self.replica.is_copying() {
            self.copies.discard();
        }
        if !unheard.is_empty() {
            let event = Event::Unheard { leases: unheard };
            self.replica.handle(self.clock.now(), event, &mut self.effects);
        }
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
            let by = *self.write_by.get_or_insert(now + GATHER_TIME);
            let is_little = self.records.iter().map(Record::bytes).sum::<usize>() < GATHER_BYTES;
            if now < by
                && is_little
                && self.stopped_by.is_none()
                && self.replica.entry_follows_soon()
            {
                return;
            }
            self.disk.write(std::mem::take(&mut self.records));
        }
        self.write_by = None;
    }

    /// Sends to the receivers in turn, so that the acks and numbers for one do not wait behind all fragments for another.
    fn send_all(&mut self, datagrams: &[(ReplicaId, Vec<Bytes>)]) {
        let mut turns: VecDeque<_> =
            datagrams.iter().map(|(to, all)| (*to, all.as_slice())).collect();
        while let Some((to, waiting)) = turns.pop_front() {
            let rest = &waiting[self.send(to, waiting)..];
            if !rest.is_empty() {
                turns.push_back((to, rest));
            }
        }
    }

    /// Sends the first of these datagrams, or counts why not: the ring repairs what was lost. Says how many they were.
    fn send(&mut self, to: ReplicaId, datagrams: &[Bytes]) -> usize {
        let Some(target) = self.peers.target(to) else {
            self.counters.sends_unresolved += datagrams.len() as u64;
            return datagrams.len();
        };
        let sent = self.links.send(to, target, datagrams);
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
        // The API lets in only what can be read.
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

    fn publish_readiness(&mut self) {
        let stopping =
            self.stopped_by.map(|_| Readiness::NotReady(Reason::Stopping, "stopping".to_owned()));
        let readiness = stopping.as_ref().unwrap_or_else(|| self.replica.readiness());
        let mut was_behind = false;
        self.readiness.send_if_modified(|published| {
            let changed = published != readiness;
            if changed {
                was_behind = !keeps_pace(published);
                published.clone_from(readiness);
            }
            changed
        });
        if was_behind {
            self.replica.take_activity();
        }
        if stopping.is_none() {
            self.service_log.tell(self.clock.now(), &self.replica);
        }
    }
}

/// Whether what a replica executes has only just happened. One that catches up executes hours in seconds, and the monitor must
/// not take that for the present traffic.
fn keeps_pace(readiness: &Readiness) -> bool {
    matches!(readiness, Readiness::Ready | Readiness::NotReady(Reason::ChangingView, _))
}

async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that nobody is left who could ask for it.
    stop.wait_for(|stop| *stop).await.map(|_| ()).unwrap_or_default();
}
