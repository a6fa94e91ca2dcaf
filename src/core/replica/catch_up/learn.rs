//! Catching up from outside: a replica in no view learns what the members delivered, and nothing else, until it is near
//! enough to be added (docs/internals/protocol.md, V7).

use super::learner::{Fetch, Learner};
use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, MAX_BOUNDARIES};
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::log::boundaries::Boundaries;
use crate::core::replica::status::Status;
use crate::model::types::{Boundary, Instant, ReplicaId, Seq, ViewNumber};

impl Replica {
    /// Compares this replica's progress with the members', and schedules an inquiry if it is behind.
    pub(in crate::core::replica) fn watch_learner(&mut self, now: Instant) {
        let (target, delivered) = (self.peers.delivered_by_members(), self.log.delivered_through());
        let ordered = self.log.ordered_through();
        // It is not known yet what a new disk must hold.
        let new = self.has_new_disk();
        let (due, full) = (now, self.cannot_learn() || self.copies.copying.is_some() || new);
        let is_busy = self.is_behind();
        let Status::Outside(learner) = &mut self.status else {
            return;
        };
        (learner.target, learner.reached) = (target, delivered);
        let fetching = learner.fetch.as_ref().is_some_and(|fetch| fetch.last > ordered);
        // Entries for which there is no space would wait in memory.
        if delivered < target && !fetching && !full && !is_busy {
            learner.inquiry.start(due);
        } else {
            learner.inquiry.stop();
        }
    }

    /// Asks a member what it delivered past what was delivered here.
    pub(in crate::core::replica) fn inquire(&mut self, now: Instant) {
        let members = self.peers.members_heard(now, self.config.silence);
        let members = self.copies.sources.in_order(members);
        let bounds = self.backoff_bounds(self.peers.round_trip());
        let jitter = &mut self.jitter;
        let Status::Outside(learner) = &mut self.status else {
            return;
        };
        let attempt = learner.inquiry.attempt() as usize;
        if !learner.inquiry.take_due(now, bounds, jitter) || members.is_empty() {
            return;
        }
        let from = self.log.delivered_through().next();
        self.counters.inquiries_sent += 1;
        self.outbox.for_one(members[attempt % members.len()], Chunk::Inquiry { from });
    }

    /// Another replica asks what was delivered here. If the view has just begun, the answer waits until its first entry is
    /// delivered, so that one answer covers everything. It does not wait long, because the view may need that very replica.
    pub(in crate::core::replica) fn on_inquiry(&mut self, now: Instant, to: ReplicaId, from: Seq) {
        let Some(view) = self.status.view() else {
            return;
        };
        let begins = now.since(self.status_since) <= self.config.silence;
        if (self.log.delivered_through() >= view.start || !begins)
            && from <= self.log.delivered_through()
        {
            self.summarize(to, from);
        }
    }

    /// Tells another replica which views' entries were delivered here from a number on.
    pub(super) fn summarize(&mut self, to: ReplicaId, from: Seq) {
        let mut last = self.log.delivered_through();
        if planted!(self, TeachUndelivered) {
            last = self.log.ordered_through();
        }
        // The other replica compares logs from the previous entry on, which it has delivered.
        let before = Seq(from.0 - 1);
        let (boundaries, through) = self.log.boundaries().first_from(before, last, MAX_BOUNDARIES);
        let held_from = self.log.trimmed_through().next();
        self.outbox.for_one_once(to, Chunk::Summary { through, held_from, boundaries });
    }

    /// A member says what it delivered.
    pub(in crate::core::replica) fn on_summary(
        &mut self,
        now: Instant,
        (from, view): (ReplicaId, ViewNumber),
        (through, held_from): (Seq, Seq),
        boundaries: &[Boundary],
        effects: &mut Vec<Effect>,
    ) {
        self.end_trimmed_entries(from, held_from);
        let (heard_out, ordered) = (self.disk_checked_by(from), self.log.ordered_through());
        match &self.status {
            // Learnt entries would hide that the disk is lost. So the sender must first say what this disk should hold.
            Status::Outside(_) if self.has_new_disk() || !heard_out => return,
            // A replica other than the source was asked for entries, and has none in memory. Copy from it in parallel with
            // the fetch, since either of the two may be slow or fail.
            Status::Outside(Learner { fetch: Some(fetch), .. })
                if fetch.source != from && ordered < fetch.last =>
            {
                if view != ViewNumber::NONE && self.must_copy(through, held_from) {
                    self.begin_copying(now, from);
                }
                return;
            }
            Status::Outside(_) => {}
            Status::Installing(install) if install.fetch.source == from => {
                if self.must_copy(through, held_from) {
                    self.begin_copying(now, from);
                }
                return;
            }
            _ => return,
        }
        let told = Boundaries::of(boundaries);
        let next = self.log.delivered_through().next();
        let behind = view != ViewNumber::NONE && next <= through && next < held_from;
        // Logs are compared from the last delivered entry on.
        let comparable =
            [self.log.delivered_through(), next].iter().all(|seq| told.view_at(*seq).is_some());
        if behind && !comparable {
            // This replica is so far behind that the member no longer remembers that entry's view.
            return self.copy_instead(now, from);
        }
        if view == ViewNumber::NONE || through < next || !comparable {
            // The sender is no member, has nothing new, or answers an earlier incarnation that had delivered more.
            return;
        }
        if told.last_view() > view {
            // A member's log has nothing above its view.
            self.counters.impossible_views += 1;
            return;
        }
        if view > self.promised && !planted!(self, LearnWithoutPromise) {
            self.write_promise(now, view, effects);
        }
        // Entries that both logs have are delivered. Those that differ are dropped.
        let last = self.log.ordered_through().min(through);
        let own = self.log.boundaries();
        let common = own.common_with(&told, self.log.delivered_through(), last);
        let Some(common) = common.filter(|common| *common >= self.log.delivered_through()) else {
            self.counters.impossible_views += 1;
            return;
        };
        if common < last {
            self.drop_after(common, effects);
        }
        let Status::Outside(learner) = &mut self.status else {
            return;
        };
        learner.fetch = Some(Fetch::new(told, through, from, now));
        learner.inquiry.stop();
        self.deliver_learned(now, effects);
        if self.must_copy(through, held_from) {
            self.copy_instead(now, from);
        }
    }

    /// Copies a member's storage, since there is nothing to fetch. Drops the fetch, because a completed one would end the
    /// copy.
    fn copy_instead(&mut self, now: Instant, source: ReplicaId) {
        if let Status::Outside(learner) = &mut self.status {
            learner.fetch = None;
            self.begin_copying(now, source);
        }
    }

    /// Delivers what a member delivered and is held here.
    pub(in crate::core::replica) fn deliver_learned(
        &mut self,
        now: Instant,
        effects: &mut Vec<Effect>,
    ) {
        let Status::Outside(learner) = &self.status else {
            return;
        };
        let Some(fetch) = &learner.fetch else {
            return;
        };
        let (last, ordered) = (fetch.last, self.log.ordered_through());
        // This log may go on past the end of the announced one. The two were compared only up to that end.
        self.deliver_through(last.min(ordered), effects);
        if last <= ordered {
            self.stop_copying();
        }
        self.watch_learner(now);
    }
}
