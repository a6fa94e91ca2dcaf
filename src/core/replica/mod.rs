//! A replica without its socket, disk and clock: the protocol of the ring and of its views.
//!
//! First, [`Replica::replay`] loads what storage holds. Then [`Replica::handle`] takes all waiting events,
//! [`Replica::settle`] does what follows from them, and one [`Replica::send`] packs all output into datagrams. If a write
//! becomes durable at once, its `Event::Synced` and another `settle` come before `send`, so that the ack shares a datagram
//! with the rest. The effects must be carried out in order. None of these calls can fail: invalid input is counted and
//! dropped, and a broken invariant panics. Time and the seed for jitter are arguments, so the same events at the same times
//! give the same effects, to the byte.
//!
//! Start with `ring/steps.rs`, which follows one operation, and `views/steps.rs`, which follows one change of view.
//! `drive.rs` passes events to them, and `slices.rs` bounds the work between two `send`s. The protocol orders bytes: what they
//! mean is up to the service, which `host.rs` connects.
//!
//! Each folder is a module with one subject, and its `mod.rs` lists its files in the order in which to read them:
//!
//! ```text
//! ring           one operation in one view
//! log            what this replica holds, and what it gave to storage
//! repair         datagrams of the ring that were lost
//! transfer       what is longer than a datagram
//! detector       which replicas are there, and fit to be members
//! views          a change of view
//! catch_up       how a replica that is behind catches up
//! disk           disks that are new, lost or outdated
//! bodies         long bodies: in memory, in files, or missing
//! datagrams      datagrams in and out
//! configuration  which replicas the cluster has, and how that changes
//! ```
//!
//! What is `pub(super)` in a module stays in that module. `tests/architecture.rs` lists the files that others can import.

#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

mod drive;
mod host;

// The modules with one subject each.
mod bodies;
mod catch_up;
mod configuration;
mod datagrams;
mod detector;
mod disk;
mod log;
mod repair;
mod ring;
mod transfer;
mod views;

// What all of them share.
mod backoff;
mod clocks;
mod counters;
mod ids;
mod round_trip;
mod slices;
mod space;
mod status;
mod view;

// What a replica says about itself.
mod readiness;
mod report;

pub use crate::core::messages::event::{
    BodyStatus, CallId, Copied, Effect, Event, ReadRequest, Readiness, Reason, Refusal, Space,
    Unavailable,
};
pub use configuration::exit_reason::ExitReason;
pub use configuration::progress::{ConfigurationReport, Progress, SlotReport};
pub use counters::Counters;
pub use detector::peers::Unreached;
pub use log::image::Image;
pub use log::recovery::Recovery;
pub use log::snapshot::Snapshot;
pub(crate) use log::stopped::StoppedLog;
pub use report::{Marks, PeerReport, Report};
pub use ring::deliver::Unreadable;
pub use view::View;

use self::backoff::Jitter;
use self::bodies::BodyStore;
use self::catch_up::Copies;
use self::catch_up::learner::Learner;
use self::catch_up::throttle::Throttle;
use self::clocks::Clocks;
use self::configuration::Membership;
use self::datagrams::Datagrams;
use self::datagrams::outbox::Outbox;
use self::detector::Detector;
use self::detector::peers::Peers;
use self::disk::OwnDisk;
use self::host::Hosted;
use self::log::compaction::Snapshots;
use self::log::entries::Log;
use self::log::writes::Writes;
use self::repair::resend::Resend;
use self::repair::sync_time::SyncTime;
use self::ring::messages::Messages;
use self::ring::state::Ring;
use self::slices::Slices;
use self::status::Status;
use self::transfer::capacity::Capacities;
use self::transfer::incoming::Incoming;
use self::views::pending_change::PendingViewChange;
use self::views::promise_time::PromiseTime;
use crate::core::config::Config;
use crate::core::jobs::service::Service;
use crate::core::messages::entry::{DiskState, Record};
use crate::core::messages::wire::ClusterKey;
use crate::core::planted::planted;
use crate::model::types::{
    Incarnation, Instant, LocalSeq, MAX_SLOTS, Member, ReplicaSet, Seq, ViewNumber, ids_of,
};

/// A replica without its socket, disk and clock.
pub struct Replica {
    config: Config,
    me: Member,
    membership: Membership,
    jitter: Jitter,

    // Where it stands in the protocol.
    status: Status,
    status_since: Instant,
    /// The state of its last view, while it is no member: headers and reports still show its numbers.
    past_ring: Option<Box<Ring>>,
    /// The highest view that it promised. It never goes down, and is at least the present view's number.
    promised: ViewNumber,
    /// Whether it was told to stop.
    leaving: bool,

    // The path of an operation.
    service: Hosted,
    /// Its last message; 0 before the first.
    last_local: LocalSeq,
    messages: Messages,
    incoming: Incoming,
    capacities: Capacities,
    log: Log,
    writes: Writes,
    snapshots: Snapshots,
    slices: Slices,
    /// The next entry to deliver, if it cannot be read.
    unreadable: Option<Unreadable>,

    // Losses and failures.
    resend: Resend,
    sync_time: SyncTime,
    peers: Peers,
    clocks: Clocks,
    detector: Detector,
    pending_change: PendingViewChange,
    promise_time: PromiseTime,
    /// Something happened that can call for another view.
    view_attention: bool,
    copies: Copies,
    throttle: Throttle,
    own_disk: OwnDisk,

    // Backlogs.
    body_store: BodyStore,
    /// Bodies come from a disk. In the windows of messages they would be overtaken, and seem lost.
    incoming_bodies: Incoming,

    // What it says.
    datagrams: Datagrams,
    outbox: Outbox,
    readiness: Readiness,
    readiness_since: Instant,
    counters: Counters,
}

impl Replica {
    /// A replica that has just started: it is in no view, and hears no other. `seed` is for jitter and the id of a new disk.
    pub fn new(
        config: Config,
        incarnation: Incarnation,
        key: &ClusterKey,
        seed: u64,
        now: Instant,
    ) -> Self {
        let id = config.id;
        let message_window = config.unnumbered_window + known_window(&config);
        let me = Member { id, incarnation };
        let mut replica = Self {
            me,
            membership: Membership::new(&config),
            jitter: Jitter::new(seed),
            status: Status::Outside(Learner::default()),
            status_since: now,
            past_ring: None,
            promised: ViewNumber::NONE,
            readiness: Readiness::NotReady(Reason::Starting, "starting".to_owned()),
            readiness_since: now,
            leaving: false,
            own_disk: OwnDisk::new(seed),
            service: Hosted::new(Service::new(&config, me, seed)),
            last_local: LocalSeq(0),
            messages: Messages::new(MAX_SLOTS, message_window),
            incoming: Incoming::new(&config),
            capacities: Capacities::default(),
            log: Log::default(),
            writes: Writes::default(),
            unreadable: None,
            snapshots: Snapshots::default(),
            slices: Slices::default(),
            resend: Resend::default(),
            sync_time: SyncTime::default(),
            peers: Peers::new(id, ids_of(&config.list), now),
            detector: Detector::new(now),
            pending_change: PendingViewChange::default(),
            promise_time: PromiseTime::new(config.ack_timeout),
            view_attention: true,
            copies: Copies::default(),
            throttle: Throttle::default(),
            body_store: BodyStore::default(),
            incoming_bodies: Incoming::new(&config),
            clocks: Clocks::default(),
            outbox: Outbox::default(),
            counters: Counters::default(),
            datagrams: Datagrams::new(&config, incarnation, key),
            config,
        };
        replica.assess_readiness(now);
        replica
    }

    /// Replays a record that was durable in storage when this incarnation began. All records must be replayed in order,
    /// after the snapshot and before any event.
    ///
    /// # Panics
    /// When the records contradict each other, which storage has checked.
    pub fn replay(&mut self, record: Record) {
        assert_eq!(self.writes.last(), 0, "an incarnation begins with what storage holds");
        self.own_disk.replay(&record);
        match record {
            Record::Append(entry) => {
                let seq = entry.seq;
                self.log.append(entry);
                self.log.synced(seq);
            }
            Record::Drop { after } => {
                self.log.drop_after(after);
            }
            Record::Promise(view) => {
                assert!(view > self.promised, "promises rise");
                self.promised = view;
            }
            Record::Delivered(through) => {
                self.deliver_at_once(through, &mut Vec::new());
                self.service.state_mut().free_garbage(through);
                self.writes.knows_delivered(through);
                self.service.state_mut().bodies_mut().drop_stored(&self.body_store.stored);
                self.note_peak();
                self.trim();
            }
            Record::Fence(member) => drop(self.log.raise_fence(member)),
            Record::New(_)
            | Record::Formatted(_)
            | Record::Lost
            | Record::Recovered
            | Record::Accepted => {}
        }
    }

    /// It was told to stop: the others hear of it at once, and go on without it.
    fn on_leave(&mut self, now: Instant) {
        self.leaving = true;
        self.detector.hurry_heartbeat(now);
        self.assess_readiness(now);
    }

    /// Whether it has left, after [`Event::Leave`]: no view needs it any more, or none can be formed without it. A view that
    /// was formed without it may need the end of its log until another replica has installed that view.
    pub fn has_left(&self, now: Instant) -> bool {
        let staying = self.connected(now) - self.peers.leaving() - ReplicaSet::of(self.me.id);
        let alone =
            !self.quorum().is_met_by(staying & self.of_use()) && !planted!(self, LeaveInVain);
        let installed = |view: ViewNumber| self.peers.hears_from(view, now, self.config.silence);
        let dispensable = match &self.status {
            Status::Outside(learner) => learner.left_out_of.is_none_or(installed),
            _ => false,
        };
        self.leaving && (dispensable || alone)
    }

    /// Whether calls can be answered; judged at each heartbeat.
    pub fn readiness(&self) -> &Readiness {
        &self.readiness
    }

    /// The other replicas that may not be reachable at their known addresses, which may have changed.
    pub fn unreached_peers(&self, now: Instant) -> Vec<Unreached> {
        self.peers.unreached(now, self.config.silence)
    }

    /// What was counted since the start.
    pub fn counters(&self) -> &Counters {
        &self.counters
    }

    /// The view that this replica is a member of.
    pub fn view(&self) -> Option<&View> {
        self.status.view()
    }

    /// The highest view number that this replica promised.
    pub fn promised(&self) -> ViewNumber {
        self.promised
    }

    /// The disk's state, which may not be durable yet.
    pub fn disk_state(&self) -> DiskState {
        self.own_disk.state()
    }

    /// The last delivered entry number.
    pub fn delivered_through(&self) -> Seq {
        self.log.delivered_through()
    }

    /// The last entry number through which the log has every entry.
    pub fn ordered_through(&self) -> Seq {
        self.log.ordered_through()
    }

    /// How far the log goes and what is known of acks, for people.
    pub fn watermarks(&self) -> String {
        let Marks { delivered, committed, durable, ordered, highest, held_by_members, trimmed } =
            self.marks();
        format!(
            "highest {highest} ordered {ordered} durable {durable} committed {committed} held by members {held_by_members} \
             delivered {delivered} trimmed {trimmed} unnumbered {}",
            self.unnumbered()
        )
    }

    fn assert_invariants(&self) {
        let (ordered, durable) = (self.log.ordered_through(), self.log.durable_through());
        assert!(self.log.delivered_through() <= ordered, "only what is held is delivered");
        assert!(durable <= ordered, "only what is held is durable");
        assert!(
            self.log.trimmed_through() <= self.log.delivered_through(),
            "only what is delivered is trimmed"
        );
        assert!(self.status.view_number() <= self.promised, "a view was promised");
        let sent = self.service.pending().messages as u64;
        assert!(sent <= self.message_window(), "the multicast window bounds");
        let held = self.messages.held() as u64;
        let per_origin =
            self.config.unstable_window + self.config.unnumbered_window + 2 * self.known_window();
        assert!(held <= per_origin * MAX_SLOTS as u64, "the held messages are bounded");
        if let Some(Ring { acks, gaps, .. }) = self.status.as_member() {
            assert!(acks.of(self.me.id) <= durable, "only what is durable is acked");
            assert!(gaps.wanted() <= 256, "what is asked for is bounded");
            assert!(
                planted!(self, DeliverAtMinority)
                    || self.plants_wrong_voters()
                    || self.log.delivered_through() <= acks.committed_through().max(acks.before()),
                "only what is committed is delivered"
            );
        }
    }
}

/// How far past its log's end a replica accepts numberings. No member gives out higher numbers: it would have to run too far
/// past what all members hold. A passive member can be that far behind, because nobody waits for its turn.
fn known_window(config: &Config) -> u64 {
    config.unstable_window + MAX_SLOTS as u64
}
