//! All that the protocol asks of the service, in the order in which a call passes it. `tests/architecture.rs` checks that the
//! protocol calls nothing else.

use bytes::Bytes;

use super::calls::admit::Call;
use super::calls::refills::Refills;
use super::cluster::Cluster;
use super::execute::Message;
use super::space::headroom::Headroom;
use super::state::ServiceState;
use super::{Refused, Service};
use crate::core::messages::event::{Effect, Event, Unavailable};
use crate::core::messages::wire::SpaceReport;
use crate::core::panics::Doing;
use crate::model::codec::Malformed;
use crate::model::operation::{Command, Objection};
use crate::model::types::{Instant, LocalSeq, MessageName, ReplicaId, Seq};

/// What the service waits for.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pending {
    /// How many bytes wait to be multicast, and can leave.
    pub(crate) bytes: usize,
    /// How long a message must be to take one of the short operations among them, in bytes. None if there is none.
    pub(crate) least_message: Option<usize>,
    /// How many of its messages are not delivered yet.
    pub(crate) messages: usize,
    /// Whether a caller waits for the ring. Workers that wait for items do not count.
    pub(crate) is_called: bool,
    /// Whether it needs another turn at once.
    pub(crate) needs_turn: bool,
}

/// From a call to its answer.
impl Service {
    /// Takes a call. It is refused at once, or its operation waits for the next message.
    pub(crate) fn call(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        call: Call,
        effects: &mut Vec<Effect>,
    ) {
        let id = call.id;
        match self.admit(cluster, now, call) {
            Ok(call) => self.open_call(cluster, now, call, effects),
            Err(why) => effects.push(Effect::Answer { call: id, result: Err(why), sent: None }),
        }
    }

    /// Takes a command of the protocol itself, which no caller waits for.
    pub(crate) fn propose(&mut self, command: Command) {
        self.calls.unsent.add_own(command);
    }

    /// Whether new calls get the rules of the previous release, because the upgrade has not finished.
    pub(crate) fn follows_previous_release(&self, cluster: &impl Cluster) -> bool {
        self.keeps_previous_rules(cluster)
    }

    /// What waits.
    pub(crate) fn pending(&self) -> Pending {
        Pending {
            bytes: if self.awaits_opening() { 0 } else { self.calls.unsent.bytes() },
            least_message: self.calls.unsent.least_message(),
            messages: self.calls.sent_messages(),
            is_called: self.calls.open() > self.parked.len(),
            needs_turn: self.freeing.needs_turn(),
        }
    }

    /// Makes message `local`, of at most `limit` bytes, from operations that wait. With `only_short`, long ones go on waiting.
    pub(crate) fn pack(
        &mut self,
        now: Instant,
        local: LocalSeq,
        limit: usize,
        only_short: bool,
    ) -> Bytes {
        self.calls.pack(now, local, limit, only_short).into()
    }

    /// Reads the message of entry `seq`, which is delivered next.
    ///
    /// # Errors
    /// If this release cannot execute it. Nothing has changed then.
    pub(crate) fn read(
        &mut self,
        seq: Seq,
        name: MessageName,
        payload: &Bytes,
    ) -> Result<Message, Malformed> {
        Message::read(self, seq, name, payload)
    }

    /// Executes a message and answers its calls, until it is done or `most_steps` are taken. Commands about the list of replicas
    /// go to `configure`. Returns the steps that it took.
    pub(crate) fn execute(
        &mut self,
        message: &mut Message,
        most_steps: u64,
        configure: impl FnMut(&Command) -> Option<Result<u64, Objection>>,
        effects: &mut Vec<Effect>,
    ) -> u64 {
        self.execute_slice(message, most_steps, configure, effects)
    }

    /// Adds the operations that follow from those that were just executed. A push can wake a receive, for example.
    pub(crate) fn follow_up(&mut self, cluster: &impl Cluster, now: Instant) {
        self.wake_parked(cluster, now);
        self.tick(cluster, now);
        self.refill(cluster, now);
        self.keep_calendar(cluster, now);
    }
}

/// Events and time. Each batch of events ends with `begin_turn`, the ring's steps, and `end_turn`.
impl Service {
    /// Takes an event that means nothing to the protocol.
    pub(crate) fn handle(&mut self, event: Event, effects: &mut Vec<Effect>) {
        match event {
            Event::Gone(calls) => self.on_gone(&calls),
            Event::Unheard { leases } => self.give_back(leases),
            Event::EndWaits => self.refuse_parked(
                (Unavailable::ShuttingDown, "the replica is stopping".to_owned()),
                effects,
            ),
            Event::Space(space) => self.on_space(space),
            other => unreachable!("{other:?} is for the protocol"),
        }
    }

    /// A turn begins, before the ring runs.
    pub(crate) fn begin_turn(&mut self, cluster: &impl Cluster, now: Instant) {
        self.begin_test_turn(cluster, now);
        self.advance_upgrade(cluster, now);
        self.compare(cluster, now);
        self.keep_calendar(cluster, now);
    }

    /// The ring has run, and has `delivered` this entry. Returns the steps that work in the background took.
    pub(crate) fn end_turn(&mut self, now: Instant, delivered: Seq) -> u64 {
        assert!(
            self.calls.waiting() <= self.config.max_waiting + self.parked.len(),
            "the wait for multicast is bounded"
        );
        assert!(self.parked.len() <= self.calls.open(), "a parked receive is not answered");
        let _doing = Doing::Freeing(delivered);
        self.free_some(now)
    }

    /// A heartbeat is due: refuses the calls that cannot succeed.
    pub(crate) fn on_heartbeat(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        self.refuse_unsent_calls(cluster, now, effects);
        self.refuse_hopeless_calls(cluster, now, effects);
        self.shed_load(cluster, now, effects);
        if cluster.is_caught_up() {
            self.key_window.note(now, self.state.sequence());
        }
    }

    /// When [`Self::on_timeout`] or another turn is due.
    pub(crate) fn next_timeout(&self, cluster: &impl Cluster) -> Option<Instant> {
        let of_calls = [
            self.calls.first_deadline(),
            self.parked.due(),
            self.tick_due(cluster),
            self.refills.due(),
        ];
        of_calls.into_iter().chain([self.calendar.due(), self.freeing_due()]).flatten().min()
    }

    /// Does what is due. Being early does no harm.
    pub(crate) fn on_timeout(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        self.try_parked(cluster, now);
        self.end_waits(now, effects);
        self.tick(cluster, now);
        self.refill(cluster, now);
        self.refuse_overdue_calls(cluster, now, effects);
    }

    /// The process was paused, so the time since the last turn is unknown.
    pub(crate) fn on_pause(&mut self, now: Instant) {
        self.count_second_again(now);
    }
}

/// Snapshots.
impl Service {
    /// The state as of the last executed operation.
    pub fn state(&self) -> &ServiceState {
        &self.state
    }

    /// The same, to change it.
    pub(crate) fn state_mut(&mut self) -> &mut ServiceState {
        &mut self.state
    }

    /// Goes on with the state of a snapshot. Returns the old one.
    pub(crate) fn restore(&mut self, state: ServiceState) -> ServiceState {
        let old = std::mem::replace(&mut self.state, state);
        // Rates can have changed in what was skipped.
        self.refills = Refills::default();
        self.look_again();
        self.doubt_state();
        old
    }

    /// That snapshot came from another replica, which had executed this one's messages through `local`.
    pub(crate) fn on_copy(&mut self, local: LocalSeq, effects: &mut Vec<Effect>) {
        self.space_usage.note_copy();
        self.refuse_copied_calls(local, effects);
    }
}

/// Memory and disk.
impl Service {
    /// Whether this replica has enough memory and disk space.
    pub(crate) fn headroom(&self) -> Headroom {
        Headroom::of(self)
    }

    /// Judges that again, before each heartbeat.
    pub(crate) fn watch_space(&mut self, cluster: &impl Cluster, now: Instant) {
        self.judge_disk();
        self.consider_stepping_aside(cluster, now);
        self.send_limit(cluster, now);
        self.send_disk_limit(cluster, now);
    }

    /// How full a replica is, this one or another. None if it has sent no report.
    pub(crate) fn space_report_of(
        &self,
        cluster: &impl Cluster,
        id: ReplicaId,
    ) -> Option<SpaceReport> {
        self.known_space_report(cluster, id)
    }

    /// Another replica has reported how full it is. None if its slot now has another machine, or none.
    pub(crate) fn note_space_report(
        &mut self,
        cluster: &impl Cluster,
        now: Instant,
        from: ReplicaId,
        report: Option<SpaceReport>,
    ) {
        self.space_usage.note(from, report);
        if report.is_some() {
            // Decide now, before this replica asks for a copy that it cannot hold.
            self.consider_stepping_aside(cluster, now);
        }
    }

    /// How many calls were refused, for the counters.
    pub(crate) fn refused(&self) -> Refused {
        self.refused
    }
}
