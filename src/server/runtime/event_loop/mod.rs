//! The task that owns the replica: waits for something to happen, hands over all that happened in one bounded batch,
//! lets the replica send once, and carries out what it asks for.

mod comparing;
mod effects;
mod failure;
mod intake;

use std::sync::atomic::Ordering::Relaxed;
use std::thread::JoinHandle;
use std::time::Duration;

use tokio::sync::{mpsc, watch};
use tracing::{debug, info};

pub(crate) use self::failure::Failure;
use super::body_thread::BodyThread;
use super::calls::Calls;
use super::clock::Clock;
use super::copies::CopyThread;
use super::counters::Counters;
use super::disk_thread::DiskThread;
use super::handle::{Query, Submission};
use super::incarnation::{NextIncarnation, Recipe};
use super::journaling::Journaling;
use super::links::Links;
use super::peers::Peers;
use super::scrubber::Scrubber;
use super::service_log::ServiceLog;
use super::shared::Shared;
use super::socket::RingSocket;
use super::timer::Timer;
use crate::core::messages::entry::Record;
use crate::core::replica::{Effect, Event, Readiness, Reason, Replica, Space};
use crate::core::storage::Append;
use crate::model::types::Instant;

/// How long a stop can take: first the open calls finish, then the replica leaves its view.
pub(crate) const DRAIN_TIME: Duration = Duration::from_secs(4);
/// How much of that is for leaving.
const LEAVE_TIME: Duration = Duration::from_secs(2);
/// How often the loop yields at least. Tokio learns of new datagrams only while the task yields or waits, and callers on other
/// threads can keep it from ever waiting.
const YIELD_INTERVAL: Duration = Duration::from_millis(1);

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
    pub(super) scrubber: Scrubber,
    /// The thread that hashes an image. It gives the hash, and how long that took.
    pub(super) hasher: Option<JoinHandle<(u64, Duration)>>,
    /// See [`super::incarnation::Running::threads`].
    pub(super) threads: mpsc::Receiver<!>,
    pub(super) recipe: Recipe,
    pub(super) next_incarnation: NextIncarnation,
    pub(super) shared: Shared,
    pub(super) journal: Journaling,
    /// The last space report that the replica was given.
    pub(super) space: Option<Space>,
    /// How many writes are known to be durable, and whether storage is known to be full.
    pub(super) durable: u64,
    pub(super) full: bool,
    /// How often the replica was told that its log cannot be read back.
    pub(super) unreadable: u64,
    /// How many images the disk's thread has requested, and how many it was given.
    pub(super) images: (u64, u64),
    /// The records that wait to be written, in order.
    pub(super) records: Vec<Record>,
    /// When those go to the disk at the latest.
    pub(super) write_by: Option<Instant>,
    pub(super) submissions: mpsc::Receiver<Submission>,
    /// Queries, such as those for the replica's status.
    pub(super) queries: mpsc::Receiver<Query>,
    pub(super) readiness: watch::Sender<Readiness>,
    /// Whether the replica executes operations as they happen. One that catches up, or joins a view after that, executes
    /// hours in seconds, and the monitor must not mistake that for current traffic.
    pub(super) keeps_pace: bool,
    /// True once the replica must stop.
    pub(super) stop: watch::Receiver<bool>,
    pub(super) service_log: ServiceLog,
    pub(super) calls: Calls,
    pub(super) effects: Vec<Effect>,
    pub(super) counters: Counters,
    /// The deadline of the stop; none until a stop begins.
    pub(super) stopped_by: Option<Instant>,
    /// Whether the replica was told to leave.
    pub(super) leaving: bool,
    /// When the process ends because the replica was removed from the list.
    pub(super) removed_until: Option<Instant>,
}

impl EventLoop {
    /// Runs until a stop was requested, the open calls are answered or abandoned, and the replica has left its view or
    /// cannot.
    ///
    /// # Errors
    /// See [`Failure`]. All of them are fatal.
    pub(crate) async fn run(mut self) -> Result<(), Failure> {
        self.begin();
        let mut yield_by = self.clock.now();
        while !self.done() {
            if let Some(unreadable) = self.replica.unreadable() {
                self.write_records();
                self.disk.end().await.map_err(Failure::Storage)?;
                return Err(Failure::Unreadable(unreadable));
            }
            self.timer.set(self.clock.now(), self.next_deadline())?;
            let woken = self.wait().await?;
            let more = self.take_in(woken)?;
            self.drive_hasher()?;
            self.settle();
            if let Some(incarnation) = self.replica.outlived_by() {
                self.write_records();
                self.disk.end().await.map_err(Failure::Storage)?;
                return Err(Failure::Outlived(incarnation));
            }
            if let Some(exit_reason) = self.due_exit() {
                self = Box::pin(self.meet(exit_reason)).await?;
                self.begin();
            }
            if more || self.replica.has_work_left() || self.clock.now() >= yield_by {
                // The callers' connections can share this thread.
                tokio::task::yield_now().await;
                yield_by = self.clock.now() + YIELD_INTERVAL;
            }
        }
        self.journal.end().await;
        let unanswered = self.calls.waiting.len();
        info!(unanswered, "replica stopped");
        debug!(counters = ?self.counters, ring = ?self.replica.counters(), "counted");
        self.disk.end().await.map_err(Failure::Storage)
    }

    /// The first turn of an incarnation. The journal is told first, so that it gets all that the turn executes.
    fn begin(&mut self) {
        self.journal.follow(&mut self.replica, true);
        self.settle();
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

    /// Waits until there is something to do. Input that `take_in` reads in bounded batches is left for it.
    async fn wait(&mut self) -> Result<Option<Submission>, Failure> {
        let running = self.stopped_by.is_none();
        // Rare events go first, so that a flood of frequent ones does not starve them.
        tokio::select! {
            biased;
            () = stopped(&mut self.stop), if running => self.begin_to_stop(),
            look_up = self.peers.looked_up() => self.peers.take(look_up),
            peer = self.links.refused() => self.refused(peer),
            stored = self.bodies.stored() => {
                let stored = stored.map_err(|error| Failure::Storage(error.to_string()))?;
                // Healing fills the disk without a write to the log, and must stop at the reserve.
                self.disk.look();
                let event = Event::BodiesStored(stored == Append::Written);
                self.replica.handle(self.clock.now(), event, &mut self.effects);
            }
            // Callers on other threads can have a query waiting in every turn. So only what `take_in` reads can follow.
            query = self.queries.recv(), if running => self.answer_query(query),
            () = self.disk.progressed() => {}
            done = self.copies.done() => self.take_copy(done),
            expired = self.timer.expired() => expired?,
            readable = self.socket.readable() => readable?,
            submission = self.submissions.recv(), if running || !self.submissions.is_empty() => {
                if submission.is_none() && running {
                    self.begin_to_stop();
                }
                return Ok(submission);
            }
            () = std::future::ready(()), if self.replica.has_work_left() => {}
        }
        Ok(None)
    }

    /// Stops taking new calls. The open ones can finish.
    fn begin_to_stop(&mut self) {
        self.submissions.close();
        let now = self.clock.now();
        self.stopped_by = Some(now + DRAIN_TIME);
        self.replica.handle(now, Event::EndWaits, &mut self.effects);
        debug!(waiting = self.calls.waiting.len(), "answering the last calls");
    }

    /// Lets the replica process its input, and carries out the effects; then lets it send, once. Writes are handed to the
    /// disk before anything is sent, because the disk takes longer.
    fn settle(&mut self) {
        let now = self.clock.now();
        self.replica.settle(now, &mut self.effects);
        self.shared.note_snapshot_size(self.replica.service().queues().snapshot_sizes().now);
        self.shared.is_short.store(self.replica.service().headroom().is_short, Relaxed);
        let mut members = self.replica.view().into_iter().flat_map(|view| &view.members);
        let place = members.position(|member| member.id == self.recipe.config.id);
        self.shared.place.store(place.unwrap_or(0), Relaxed);
        let (wanted, given) = self.images;
        let image = (given < wanted).then(|| self.replica.make_image(&mut self.effects));
        if self.replica.unreadable().is_some() {
            return self.effects.clear();
        }
        self.carry_out();
        if let Some(image) = image {
            self.images.1 = wanted;
            self.write_records();
            self.disk.image(image);
        }
        self.replica.send(now, &mut self.effects);
        self.carry_out();
        // What is published still says how this turn began. A replica that returns can execute all that it has missed
        // while it joins the view.
        let is_late = self.stopped_by.is_none() && *self.readiness.borrow() != Readiness::Ready;
        self.journal.follow(&mut self.replica, is_late);
        let changes = self.replica.service_mut().take_changes();
        if let Some(log) = self.shared.log_change.get() {
            changes.iter().for_each(*log);
        }
        self.follow_difference();
        let follows = self.replica.follows_previous_release();
        self.shared.follows_previous_release.store(follows, Relaxed);
        self.publish_readiness();
    }

    fn publish_readiness(&mut self) {
        let stopping =
            self.stopped_by.map(|_| Readiness::NotReady(Reason::Stopping, "stopping".to_owned()));
        let readiness = stopping.as_ref().unwrap_or_else(|| self.replica.readiness());
        let kept_pace = self.keeps_pace;
        self.keeps_pace = match readiness {
            Readiness::NotReady(reason, _) => kept_pace && *reason == Reason::ChangingView,
            Readiness::Ready => true,
        };
        self.readiness.send_if_modified(|published| {
            let changed = published != readiness;
            if changed {
                published.clone_from(readiness);
            }
            changed
        });
        if self.keeps_pace && !kept_pace {
            self.replica.service_mut().take_activity();
        }
        if stopping.is_none() {
            self.service_log.tell(self.clock.now(), &self.replica);
        }
    }
}

async fn stopped(stop: &mut watch::Receiver<bool>) {
    // An error means that the sender is gone, which also counts as a stop.
    stop.wait_for(|stop| *stop).await.map(|_| ()).unwrap_or_default();
}
