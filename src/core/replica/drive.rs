//! How a replica is driven: `handle` for each event of a batch, then `settle`, then `send`.

use super::Replica;
use super::status::Status;
use crate::core::jobs::service::Call;
use crate::core::messages::event::{Effect, Event};
use crate::model::types::Instant;

impl Replica {
    /// Handles one event. Its consequences come with the next [`Self::settle`].
    pub fn handle(&mut self, now: Instant, event: Event, effects: &mut Vec<Effect>) {
        self.forgive_own_pause(now);
        self.follow_configuration(now);
        match event {
            _ if self.status.is_member() && self.service.plant_in_call(&event, effects) => {}
            Event::Call { call, operation, deadline, wait_until } => {
                let call = Call { id: call, operation, deadline, wait_until };
                if let Some(call) = self.check_configure(now, call, effects) {
                    self.on_call(now, call, effects);
                }
            }
            Event::Gone(_) | Event::Unheard { .. } | Event::EndWaits | Event::Space(_) => {
                self.service.handle(event, effects);
            }
            Event::Datagram { from, bytes } => self.on_datagram(now, from, &bytes, effects),
            Event::Synced { writes } => self.on_synced_unless_spilling(now, writes, effects),
            Event::StorageFull(full) => {
                self.own_disk.set_full(full);
                self.assess_readiness(now);
            }
            Event::LogUnreadable => self.rewrite_log(effects),
            Event::CopyRead { to, pieces } => self.on_copy_read(now, to, pieces),
            Event::CopyKept(bytes) => self.copies.note_kept(bytes),
            Event::CopyUnreadable => {
                self.note_failed_copy();
                self.give_copy_up();
            }
            Event::BodiesStored(had_space) => self.on_bodies_stored(now, had_space, effects),
            Event::BodyRead { to, nack, body } => self.on_body_read(to, nack, body),
            Event::BodiesDamaged(stubs) => self.on_bodies_damaged(&stubs),
            Event::BodiesChecked => self.on_bodies_checked(),
            Event::Refused(replica) => self.on_refused(now, replica),
            Event::Leave => self.on_leave(now),
            Event::Timeout => self.on_timeout(now, effects),
        }
    }

    /// Does what follows from the events so far, all but sending: numbers, appends, delivers. It can leave some of
    /// that to the next turn: see [`Self::has_work_left`].
    pub fn settle(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        self.follow_configuration(now);
        self.watch_own_disk(now, effects);
        if self.view_attention {
            self.assess_readiness(now);
            self.consider_proposing(now, effects);
        }
        self.plant_in_change(now, effects);
        self.take_over_copied(now, effects);
        let before = self.writes.last();
        self.plant_in_ring(now, effects);
        self.with_service(|service, cluster| service.begin_turn(cluster, now));
        self.resume_delivery(now, effects);
        self.run_ring(now, effects);
        self.watch_difference(now, effects);
        self.end_slice(now);
        self.follow_configuration(now);
        if self.writes.last() > before {
            self.write_delivered(effects);
        }
        self.trim();
        self.spill(now, effects);
        self.watch_quiet(now);
        self.assert_invariants();
    }

    /// Sends what has accumulated since the last call.
    pub fn send(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if self.status.is_member() {
            self.watch_for_gaps(now);
            self.watch_handovers(now);
        }
        self.watch_learner(now);
        self.inquire(now);
        self.ask_for_entries(now);
        self.ask_for_copy(now);
        self.heal(now);
        self.ask_for_fragments(now);
        self.ask_for_bodies(now);
        self.ask_what_was_lost(now);
        if self.status.is_member() {
            self.plant_in_ack();
            self.send_ack();
            self.repeat_acks();
        }
        self.give_addresses(effects);
        self.empty_outbox(effects);
        self.assert_invariants();
    }

    fn on_timeout(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        if self.detector.heartbeat_due() <= now {
            self.tell_slowness(now);
            self.pace_heartbeats(now);
            self.writes.watch(now, self.config.ack_timeout);
            self.watch_own_id(now, effects);
            self.watch_stall(now);
            self.watch_witness(now);
            self.watch_space(now, effects);
            self.assess_readiness(now);
            self.with_service(|service, cluster| service.on_heartbeat(cluster, now, effects));
            self.set_throttle(now);
            self.consider_proposing(now, effects);
            self.write_delivered(effects);
            self.send_heartbeats(now);
            self.probe_paths(now, effects);
            self.tell_ready();
            self.look_at_other_addresses(now);
            self.tell_of_list(now, effects);
            self.declare_in_force(now);
            self.ask_if_listed(now, effects);
        } else if self.pending_change.due().is_some_and(|due| due <= now) {
            self.consider_proposing(now, effects);
        }
        self.watch_proposal(now, effects);
        if self.status.is_member() {
            self.ask_for_missing(now);
            self.repeat_handovers(now);
        }
        self.with_service(|service, cluster| service.on_timeout(cluster, now, effects));
    }

    /// A very late heartbeat means that this process was paused: peers and disks are not blamed for that time.
    fn forgive_own_pause(&mut self, now: Instant) {
        if now.since(self.detector.heartbeat_due()) > self.config.silence / 2 {
            self.peers.stood_still(now + self.config.heartbeat_interval * 4);
            self.sync_time.reset();
            self.promise_time.reset();
            self.writes.reset();
            self.detector.forget_stall();
            self.service.on_pause(now);
            self.own_disk.stood_still(now, self.detector.heartbeat_due(), self.config.silence);
        }
    }

    /// When [`Event::Timeout`] is due next.
    pub fn next_timeout(&self) -> Instant {
        let proposal = match &self.status {
            Status::Changing(change) => change.proposal.as_ref().and_then(|own| own.due()),
            _ => None,
        };
        let ring = self.status.as_member();
        let others = [
            ring.and_then(|ring| ring.gaps.due()),
            ring.and_then(|ring| ring.handover.due()),
            self.service.next_timeout(self),
            self.pending_change.due(),
            self.fetch_due(),
            self.copies.due(),
            self.incoming.due(),
            self.incoming_bodies.due(),
            self.own_disk.due(),
            proposal,
        ];
        others.into_iter().flatten().fold(self.detector.heartbeat_due(), Instant::min)
    }
}
