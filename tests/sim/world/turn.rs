//! A replica's turn: it handles its pending events, and its effects are carried out and checked.

use bytes::Bytes;
use ftqueue::testing::{
    Chunk, Datagram, Effect, Entry, Event, Instant, Record, Subject, is_notice,
};

use super::machines::logs_of;
use super::node::Node;
use super::operator::FIRST_COMMAND;
use super::store::Chore;
use super::{Happening, World, address};
use crate::check::{Bounds, Said, Sender};
use crate::network::Arrival;
use crate::options::{MICROSECOND, MILLISECOND};
use crate::story::Fate;

/// A longer turn would make a replica a suspect.
const LONGEST_TURN: u64 = 300 * MILLISECOND;
/// How soon a replica gets its next turn if it has work left.
const TURN_TO_TURN: u64 = 20 * MICROSECOND;

/// After how many entries a replica makes an image. A snapshot then has some entries to execute on it.
const IMAGE_EVERY: u64 = 5;
/// After how many entries a replica checks the invariants of its queues. That costs several digests.
const INVARIANTS_EVERY: u64 = 32;

impl World {
    /// A replica handles all its events, settles, and sends once, as in the runtime.
    pub(super) fn run_node(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        node.wake_at = u64::MAX;
        if self.now < node.paused_until {
            let until = node.paused_until;
            return self.wake(index, until);
        }
        if let Some((stands, runs)) = node.stutter {
            let phase = self.now % (stands + runs);
            if phase < stands {
                return self.wake(index, self.now + stands - phase);
            }
        }
        if self.bodies.any_was_harmed() {
            self.tell_of_damage(index);
        }
        let wall_clock = self.wall_clock(index);
        let node = &mut self.nodes[index];
        let local = node.local(self.now);
        let mut effects = Vec::new();
        let inbox = std::mem::take(&mut node.inbox);
        let Some(replica) = &mut node.replica else {
            return;
        };
        let steps = replica.steps();
        replica.set_wall_clock(local, wall_clock);
        for event in inbox {
            replica.handle(local, event, &mut effects);
        }
        if replica.next_timeout() <= local {
            replica.handle(local, Event::Timeout, &mut effects);
        }
        replica.settle(local, &mut effects);
        if self.end_if_unreadable(index) {
            return;
        }
        self.carry_out_all(index, &mut effects);
        while self.options.sync[index] == (0, 0)
            && let Some(synced) = self.sync_at_once(index)
            && let Some(replica) = &mut self.nodes[index].replica
        {
            replica.handle(local, synced, &mut effects);
            replica.settle(local, &mut effects);
            if self.end_if_unreadable(index) {
                return;
            }
            self.carry_out_all(index, &mut effects);
        }
        let Some(replica) = &mut self.nodes[index].replica else {
            return;
        };
        replica.send(local, &mut effects);
        self.carry_out_all(index, &mut effects);
        self.sync(index);
        self.discard_copied(index);
        self.check_delivered(index);
        self.check_counters(index);
        self.note_other_turns(index);
        self.watch_comparisons(index);
        self.check_waits(index);
        self.check_timers(index);
        self.check_resends(index, local);
        self.note_made_good_tail(index);
        let (often, most) = self.options.pause;
        if self.random.below(1_000_000) < often {
            self.nodes[index].paused_until = self.now + self.random.below(most);
            self.probes.hit("replica_paused");
        }
        self.check_view(index);
        self.check_recovered(index);
        self.end_if_fated(index);
        self.end_if_outlived(index);
        self.end_if_left(index);
        let Some(replica) = &self.nodes[index].replica else {
            return;
        };
        let (next, has_work_left) = (replica.next_timeout(), replica.has_work_left());
        let took = (replica.steps() - steps) * self.options.step_time;
        assert!(took < LONGEST_TURN, "r{index} is silent for {} ms of work", took / MILLISECOND);
        let node = &mut self.nodes[index];
        node.paused_until = node.paused_until.max(self.now + took);
        node.late_wakes = if next <= local { node.late_wakes + 1 } else { 0 };
        // Each step of a change hurries a heartbeat, and a single voter takes one step after the other.
        let most = if self.options.changes_from.is_some() { 8 } else { 3 };
        assert!(node.late_wakes < most, "r{index} wants to be woken in the past");
        let at = if has_work_left { self.now + TURN_TO_TURN } else { u64::MAX };
        let at = at.min(self.nodes[index].global(next).max(self.now + 1));
        self.wake(index, at);
    }

    /// Every replica must deliver the same.
    pub(super) fn check_delivered(&mut self, index: usize) {
        let Some(replica) = &self.nodes[index].replica else {
            return;
        };
        let (before, through) = (self.nodes[index].delivered, replica.delivered_through().0);
        assert!(before <= through, "r{index} takes back what it delivered");
        let is_within = replica.is_within_message();
        if before < through || self.nodes[index].was_within_message && !is_within {
            let is_sound = !self.is_tainted(index);
            let digest = (!is_within && is_sound).then(|| replica.service().queues().digest());
            if before / INVARIANTS_EVERY < through / INVARIANTS_EVERY && digest.is_some() {
                replica.service().queues().check_invariants();
            }
            if through.is_multiple_of(IMAGE_EVERY) && is_sound {
                self.nodes[index].images[0] = replica.image();
            }
            self.nodes[index].was_within_message = is_within;
            let logs = logs_of(&self.nodes);
            self.ledger.delivered(index, &logs, (before, through), digest);
            self.ledger.note_time(self.now);
            self.nodes[index].delivered = through;
            self.follow_list();
        }
    }

    /// A view's number names one view; promises rise.
    fn check_view(&mut self, index: usize) {
        let Some(replica) = &self.nodes[index].replica else {
            return;
        };
        let promised = replica.promised();
        assert!(promised >= self.nodes[index].promised, "r{index} takes a promise back");
        if let Some(view) = replica.view() {
            let known = self.views.entry(view.number).or_insert_with(|| view.clone());
            assert_eq!(known, view, "two views have one number");
        }
        self.nodes[index].promised = promised;
        if self.views_at_first.is_none() {
            let full = |node: &Node| {
                let view = node.replica.as_ref().and_then(|replica| replica.view());
                view.is_some_and(|view| view.members.len() == self.nodes.len())
            };
            if self.nodes.iter().all(full) {
                self.views_at_first = Some(self.views.len());
            }
        }
    }

    /// Checks a replica's counters for what must never happen.
    fn check_counters(&self, index: usize) {
        let node = &self.nodes[index];
        let Some(replica) = &node.replica else {
            return;
        };
        let counters = replica.counters();
        assert_eq!(
            counters.conflicting_numberings, 0,
            "r{index} was told two things of one number"
        );
        assert_eq!(counters.foreign_names, 0, "r{index} was told of a message of nobody");
        assert_eq!(counters.impossible_views, 0, "r{index} was told of a view that cannot be");
        let (accepted, genuine) = (counters.datagrams_accepted, node.genuine.len() as u64);
        assert!(accepted <= genuine, "r{index} accepted a datagram twice, or one that nobody sent");
    }

    /// What is resent on request stays within the budget of each millisecond.
    fn check_resends(&mut self, index: usize, local: Instant) {
        let node = &mut self.nodes[index];
        let Some(replica) = &node.replica else {
            return;
        };
        let counters = replica.counters();
        let resent = counters.messages_resent + counters.numberings_resent + counters.entries_sent;
        let resent = node.resent.in_this_millisecond(local, resent);
        let most = Bounds::of(&self.options).resends_per_ms;
        assert!(resent <= most, "r{index} resends {resent} things in a millisecond");
    }

    /// A datagram is lost. If it carried the last number and nothing follows, the receiver must learn that number another way.
    fn note_lost_tail(&mut self, from: usize, to: usize) {
        let Some(read) = &self.last_read[from].1 else { return };
        let told = read.chunks.iter().filter_map(|chunk| match chunk {
            Chunk::Sequence { first, names } => Some(first.0 + names.len() as u64 - 1),
            _ => None,
        });
        if let Some(last) = told.max()
            && last == self.spy.highest_number()
            && self.nodes[to].log.last() < last
        {
            self.tail_lost[to] = Some(last);
        }
    }

    /// A replica has learned the last number although its datagram was lost, and nothing was numbered since.
    fn note_made_good_tail(&mut self, index: usize) {
        if let Some(last) = self.tail_lost[index]
            && self.nodes[index].log.last() >= last
        {
            self.tail_lost[index] = None;
            if self.spy.highest_number() == last {
                self.probes.hit("tail_sequence_lost");
            }
        }
    }

    fn carry_out(&mut self, index: usize, effect: Effect) {
        match effect {
            Effect::Send { to, datagram, offload } => {
                if let Some(to) = self.receiver(index, to)
                    && let Some((whole, parts)) = self.carrier.gather(datagram)
                {
                    self.read_once(index, &whole);
                    parts.iter().for_each(|part| self.send(index, to, part, offload));
                }
            }
            Effect::Addresses(list) => self.nodes[index].machine.route_by(&list),
            Effect::Tell { address: at, datagram, .. } if self.options.changes_from.is_some() => {
                let to = (0..self.nodes.len()).find(|other| address(*other) == at);
                self.read_once(index, &datagram);
                self.send(index, to.expect("it has just spoken"), &datagram, false);
            }
            Effect::Tell { id, .. } => panic!("r{index} takes {id} for two replicas"),
            Effect::Write(record) => {
                if let Record::Append(entry) = &record {
                    self.note(&[5, index as u64, entry.seq.0]);
                    if let Some(name) = entry.name() {
                        self.spy.appended(name);
                    }
                    if self.story.is_some() {
                        let what = describe_entry(entry);
                        self.ring_line(format_args!("r{index}        appends {what}"));
                    }
                }
                if let Record::Drop { after } = &record {
                    self.ring_line(format_args!("r{index}        drops what follows {after}"));
                }
                self.written(index, record);
            }
            Effect::Replace(replacement) => self.replaced(index, replacement),
            Effect::Rewrite(replacement) => self.rewritten(index, replacement),
            Effect::ServeCopy { to, request } => self.serve(index, to, request),
            Effect::KeepCopied { at, bytes } => self.keep_copied(index, at, &bytes),
            Effect::StoreBodies(bodies) => self.begin_storing(index, bodies),
            Effect::ServeBody { to, stub, nack } => {
                let after = self.body_random.below(MILLISECOND);
                self.begin_chore(index, after, Chore::ServeCopy { to, stub, nack });
            }
            Effect::CheckBodies => self.begin_check(index),
            Effect::DiscardBodies(runs) => self.discard(index, &runs),
            Effect::Snapshot => {
                self.probes.hit("snapshot_for_space");
                self.nodes[index].snapshot_asked = Some(self.nodes[index].log.len());
            }
            Effect::ReadCopy(copied) => self.read_copy(index, &copied),
            Effect::Waits { .. } => {}
            Effect::Answer { call, result, .. } if call.0 >= FIRST_COMMAND => {
                self.answer_command(index, result)
            }
            Effect::Answer { call, result, sent } => {
                let ago = sent.map_or(0, |sent| {
                    self.nodes[index].local(self.now).since(sent).as_nanos() as u64
                });
                self.answer(call, result, self.now.saturating_sub(ago));
            }
        }
    }

    /// A multicast comes as one effect per receiver, one after the other: it is read once.
    fn read_once(&mut self, index: usize, datagram: &Bytes) {
        if self.last_read[index].0 != *datagram {
            self.read(index, datagram);
        }
    }

    /// Sends the datagram that was read last, or a part of it.
    fn send(&mut self, index: usize, to: usize, datagram: &Bytes, offload: bool) {
        self.note(&[4, index as u64, to as u64, datagram.len() as u64]);
        let fate = self.told_exit(index, to);
        if self.nodes[to].replica.is_none() {
            if self.random.per_mille(self.options.refusals) {
                self.probes.hit("datagram_refused");
                let at = self.now + self.random.between(1, MILLISECOND);
                self.schedule(
                    at,
                    Happening::Refused { node: index, by: self.nodes[to].machine.id },
                );
            }
            return;
        }
        if (self.nodes[to].unteachable || self.nodes[index].withholds)
            && self.last_read[index].1.as_ref().is_some_and(teaches)
        {
            return;
        }
        if let Some(why) = self.carrier.loses(self.now, (index, to), datagram.len(), offload) {
            return self.probes.hit(why);
        }
        let arrivals = self.network.send(self.now, index, to, datagram);
        if arrivals.is_empty() {
            self.note_lost_tail(index, to);
        }
        if self.options.changes_from.is_some() {
            self.note_recovery(index, to);
        }
        let said = self.last_read[index].1.as_ref().map(Said::in_datagram).unwrap_or_default();
        let warns = self.warns(index, to, datagram);
        for Arrival { at, bytes, genuine } in arrivals {
            let genuine = genuine.then_some(said);
            let at = match fate {
                Some(Fate::Lost) => continue,
                Some(Fate::Late(delay)) => at + delay,
                Some(Fate::Twice) => {
                    let again = Happening::Arrive {
                        node: to,
                        from: index,
                        bytes: bytes.clone(),
                        genuine,
                        warns,
                    };
                    self.schedule(at + MILLISECOND, again);
                    at
                }
                None => at,
            };
            self.schedule(at, Happening::Arrive { node: to, from: index, bytes, genuine, warns });
        }
    }

    /// A datagram is judged by what its sender may say.
    fn read(&mut self, index: usize, datagram: &Bytes) {
        let node = &self.nodes[index];
        let Some(replica) = &node.replica else {
            return;
        };
        if is_notice(datagram) {
            self.last_read[index] = (datagram.clone(), None);
            return;
        }
        let (view, durable) = (replica.view(), node.log.durable_entries());
        let members = view.into_iter().flat_map(|view| &view.members);
        let before = view.map_or(0, |view| view.start.0 - 1);
        let stable = members
            .filter_map(|member| self.machine_of(*member))
            .map(|at| self.nodes[at].log.acked_entries());
        let sender = Sender {
            node: index,
            id: node.machine.id,
            view,
            ordered: replica.ordered_through().0,
            durable,
            delivered: replica.delivered_through().0,
            stable: stable.min().unwrap_or(0).max(before),
            promised: node.log.promised(),
            log: &node.log,
        };
        let read = self.spy.read(&sender, datagram);
        if self.options.changes_from.is_some() {
            self.check_votes_in(index, &read);
        }
        let counts = node.machine.counts;
        self.note_other_turns(index);
        let quiet = self.options.broken.is_empty()
            && counts
            && self
                .level_at
                .max(self.other_turns.last())
                .is_some_and(|at| self.level_at.is_some() && self.now > at + self.quiet_after());
        let heartbeat = |chunk: &Chunk| match chunk {
            Chunk::Heartbeat { .. }
            | Chunk::Slowness { .. }
            | Chunk::Capacity(_)
            | Chunk::Attained(_) => true,
            // Lost bodies are asked for again and again.
            Chunk::FragmentNack(_) | Chunk::NoBody { .. } => self.bodies.any_was_harmed(),
            // A replica that denied a damaged body can have it again by then, such as from its log after a restart.
            Chunk::Fragment(fragment) => {
                matches!(fragment.transfer.subject, Subject::Body { stub, .. } if self.bodies.was_harmed(stub))
            }
            _ => false,
        };
        let said = &read.chunks;
        assert!(
            !quiet || said.iter().all(heartbeat),
            "r{index} goes on saying {said:?}; {}",
            self.describe()
        );
        self.last_read[index] = (datagram.clone(), Some(read));
    }

    pub(super) fn carry_out_all(&mut self, index: usize, effects: &mut Vec<Effect>) {
        for effect in effects.drain(..) {
            if self.nodes[index].replica.is_none() {
                // It crashed in the middle of the turn.
                return;
            }
            let node = &mut self.nodes[index];
            if let Some(left) = &mut node.crash_in {
                *left -= 1;
                if *left == 0 {
                    node.crash_in = None;
                    self.probes.hit("crash_between_effects");
                    let power = self.random.per_mille(500);
                    self.crash(index, power);
                    return;
                }
            }
            self.carry_out(index, effect);
        }
    }
}

/// Whether a datagram has messages or entries.
fn teaches(datagram: &Datagram) -> bool {
    let teaches = |chunk: &Chunk| {
        matches!(
            chunk,
            Chunk::Data { .. } | Chunk::Entry(_) | Chunk::Copy { .. } | Chunk::Fragment(_)
        )
    };
    datagram.chunks.iter().any(teaches)
}

fn describe_entry(entry: &Entry) -> String {
    match entry.name() {
        Some(name) => format!("{}={}.{}", entry.seq, name.origin, name.local.0),
        None => format!("{}={}", entry.seq, entry.view),
    }
}
