//! One change of view, in the order of its steps. It is like an election in Raft, but it chooses a log and members, not a
//! leader. A member has died, and the ring has stopped at its turn:
//!
//! ```text
//! the proposer   PREPARE  "promise view v"                    Member -> Changing      steps 1 to 3
//! the others     PROMISE  "I do, and my log ends here"        Member -> Changing      step 4
//! the proposer   NEWVIEW  "v has this log and these members"                          steps 5 and 6
//! every member   FETCH    "I lack these entries", if any      Changing -> Installing  step 7
//! every member   ACK      of the view's first entry           Installing -> Member    step 8
//! ```

use std::cmp::Ordering;

use super::choice::valid_promises;
use super::install::Shared;
use super::proposal::Proposal;
use super::voters::Chosen;
use crate::core::messages::entry::Record;
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, LogEnd};
use crate::core::replica::Replica;
use crate::core::replica::status::Status;
use crate::core::replica::view::{NewView, View, new_view_chunk};
use crate::model::types::{Instant, Member, ViewNumber};

impl Replica {
    /// Step 1, from `on_timeout` and `settle`: a suspected member is a reason for another view. Of the members that hear
    /// each other, the lowest id proposes at once. The others set a timer (`pending_change`), in case it does not.
    pub(in crate::core::replica) fn consider_proposing(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Some((reason, health)) = self.reason_for_new_view(now) else {
            return self.pending_change.forget();
        };
        match self.time_to_propose(now, &health) {
            Some(due) if due <= now => self.propose(now, &reason, effects),
            later => self.pending_change.wait_until(later),
        }
    }

    /// Step 2: the proposer takes a higher number than any it has seen, and promises it first. The number includes its
    /// id, so no two replicas propose the same one.
    fn propose(&mut self, now: Instant, reason: &str, effects: &mut Vec<Effect>) {
        let Some(round) = self.next_round() else { return };
        let number = ViewNumber { round, proposer: self.me.id };
        let proposal = self.begin_proposal(now, number, reason);
        self.promise(now, number, Some(proposal), effects);
    }

    /// A promise goes to disk, like a vote in Raft, and its sync covers the whole log. The replica stops being a member,
    /// so it appends and acks nothing more in the old view.
    fn promise(
        &mut self,
        now: Instant,
        number: ViewNumber,
        own: Option<Proposal>,
        effects: &mut Vec<Effect>,
    ) {
        self.write_promise(now, number, effects);
        self.enter_changing(now, number, own);
    }

    /// Step 3, from `on_promise_durable`: only now does the proposer ask for the others' promises.
    pub(super) fn send_prepare(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let log = self.log_end();
        let Status::Changing(change) = &mut self.status else { return };
        let Some(proposal) = &mut change.proposal else { return };
        self.outbox.for_all(Chunk::Prepare { number: change.number });
        proposal.start_timers(now, self.peers.round_trip());
        proposal.add_promise(self.me, log);
        self.limit_wait_for_rest(now, self.me.id); // A single voter has its majority already.
        self.try_to_announce(now, effects);
    }

    /// Step 4: the others promise a number that is higher than any they promised before.
    pub(in crate::core::replica) fn on_prepare(
        &mut self,
        now: Instant,
        from: Member,
        number: ViewNumber,
        effects: &mut Vec<Effect>,
    ) {
        if self.ignores_prepare(now, from, number) {
            return; // For example, as with pre-vote, an outsider must not end a view that works.
        }
        match number.cmp(&self.promised) {
            Ordering::Greater => self.promise(now, number, None, effects),
            Ordering::Equal => self.send_promise(), // The first one may be lost.
            Ordering::Less => self.tell_of_higher_promise(now, from.id),
        }
    }

    /// They answer once that is durable.
    pub(super) fn send_promise(&mut self) {
        let Some(number) = self.status.durable_promise_to_another() else { return };
        let log = Box::new(self.log_end());
        self.outbox.for_one_once(number.proposer, Chunk::Promise { number, log });
        self.counters.promises_sent += 1;
    }

    /// Step 5: the proposer collects promises. With a majority, it waits briefly for the other replicas that it hears.
    pub(in crate::core::replica) fn on_promise(
        &mut self,
        now: Instant,
        from: Member,
        number: ViewNumber,
        log: LogEnd,
        effects: &mut Vec<Effect>,
    ) {
        let Some(proposal) = self.proposal_answered_by(from, number, &log) else { return };
        proposal.add_promise(from, log);
        self.limit_wait_for_rest(now, from.id);
        self.try_to_announce(now, effects);
    }

    /// Step 6: it chooses the view, installs it, and tells the others. A timer calls this, too, when that wait ends.
    pub(super) fn try_to_announce(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let Some((number, proposal)) = self.proposal_done_waiting(now) else { return };
        let Some(new_view) = self.choose(now, number, proposal) else { return };
        self.note_chosen(&new_view);
        let chunk = new_view_chunk(&new_view);
        if new_view.view.members.contains(&self.me) {
            let installed = self.install(now, new_view, effects);
            if !installed {
                return self
                    .enter_outside(now, "the chosen log lacks entries that were delivered here");
            }
        } else {
            // Rare: the proposer is too far behind, or is stopping.
            self.enter_outside_of(now, number, "its own proposal does not include it");
        }
        self.outbox.for_all(chunk);
    }

    /// The greatest log of any majority has every committed entry, for the same reason as in Raft: majorities overlap,
    /// and only acks within one view commit. Unlike in Raft, it need not be the proposer's log.
    pub(super) fn choose(
        &self,
        now: Instant,
        number: ViewNumber,
        proposal: &Proposal,
    ) -> Option<NewView> {
        let promises = valid_promises(proposal); // Without those of disks that were lost since.
        // The promises must have a majority of that log's voters.
        let chosen = self.greatest_log(now, &promises)?;
        // Normally the same voters, and all of them that promised. Only here can the list of replicas change.
        let (quorum, members) =
            self.voters_and_members(now, &chosen, &promises, proposal.excluded)?;
        let Chosen { source, log, .. } = chosen;
        let passive =
            self.passive_among(now, members.iter().map(|it| it.id).collect(), quorum.voters);
        let view = View { number, members, start: log.last.next(), quorum, passive };
        let names_voters = log.quorum.is_some() || !quorum.before.is_empty();
        // The boundaries say where each view begins in the log: enough to compare it with another.
        Some(NewView { view, source, boundaries: log.boundaries.clone(), names_voters })
    }

    /// Step 7: the other members install the view that they promised.
    pub(in crate::core::replica) fn on_new_view(
        &mut self,
        now: Instant,
        new_view: NewView,
        effects: &mut Vec<Effect>,
    ) {
        if self.is_known_or_impossible(&new_view) {
            return;
        }
        let View { number, members, .. } = &new_view.view;
        if self.status.durable_promise_to_another() == Some(*number) && members.contains(&self.me) {
            self.install(now, new_view, effects);
        } else {
            self.leave_if_left_out(now, &new_view.view);
        }
    }

    /// Each drops the entries that the chosen log does not have. Then `catch_up/fetch.rs` fetches those that it lacks.
    pub(super) fn install(
        &mut self,
        now: Instant,
        new_view: NewView,
        effects: &mut Vec<Effect>,
    ) -> bool {
        match self.compare_with_chosen_log(&new_view) {
            Shared::Through(common) => {
                self.drop_after(common, effects);
                self.enter_installing(now, new_view);
                self.try_to_begin_view(now, effects);
            }
            Shared::TooFarBehind => self.install_by_copy(now, new_view),
            Shared::Impossible => return false,
        }
        true
    }

    /// Step 8, now and after each fetched entry: with the whole chosen log, a replica appends the view's first entry, as a
    /// new leader does in Raft. A majority's acks of this entry commit all before it: steps 5 to 7 of `ring/steps.rs`.
    pub(in crate::core::replica) fn try_to_begin_view(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Some(new_view) = self.finish_installing() else { return };
        // A log that was copied from a member can have the entry already.
        if self.log.ordered_through() < new_view.view.start {
            let entry = new_view.entry();
            self.log.append(entry.clone());
            self.write(Record::Append(entry), effects);
        }
        // The new ring keeps its members' messages, and `take_turn` numbers those that the log lacks: their callers
        // only waited. The dead member's callers retry elsewhere; a request name prevents a second execution.
        let ring = self.begin_ring(new_view);
        self.enter_member(now, ring);
    }
}
