//! Why a replica wants another view, in each status (docs/internals/protocol.md, V2).

use crate::core::replica::Replica;
use crate::core::replica::catch_up::copying::Copying;
use crate::core::replica::catch_up::learner::Fetch;
use crate::core::replica::detector::health::PeerHealth;
use crate::core::replica::detector::verdict::Suspicion;
use crate::core::replica::status::{Change, Status};
use crate::core::replica::view::View;
use crate::model::types::{Instant, ReplicaId, ViewNumber};

impl Replica {
    /// Why another view is wanted, if one is, and the detector's judgement that shows it.
    pub(super) fn reason_for_new_view(&mut self, now: Instant) -> Option<(String, PeerHealth)> {
        self.view_attention = false;
        if !self.takes_part() || !self.disk_is_checked(now) {
            return None;
        }
        let health = self.judge(now);
        let reason = match self.status {
            Status::Member(_) => self.reason_of_member(now, &health),
            Status::Changing(_) => self.reason_while_changing(now, &health),
            Status::Installing(_) => self.reason_while_installing(now, &health),
            Status::Outside(_) => self.reason_outside(now, &health),
        };
        Some((reason?, health))
    }

    /// A member wants a view without a suspect, with other voters, with more replicas, or with other turns.
    fn reason_of_member(&mut self, now: Instant, health: &PeerHealth) -> Option<String> {
        if let Some(&(id, suspicion)) = health.suspects.first() {
            if suspicion == Suspicion::Withholds {
                self.note_withheld(now, id);
            }
            return Some(format!("{id} is suspected: {suspicion}"));
        }
        let view = self.status.ring().view();
        if let Some(reason) = self.reason_of_configuration(now, view) {
            return Some(reason);
        }
        if !self.may_grow(view, now) {
            return None;
        }
        if let Some(joins) = health.joins {
            return Some(format!("{joins} wants to join"));
        }
        if let Some(passive) = health.passive {
            return Some(format!("the slow members are now {passive:?}"));
        }
        let larger = health.larger?;
        (now.since(self.status_since) > self.config.view_timeout)
            .then(|| format!("{} replicas hear each other", larger.len()))
    }

    /// The view that this replica promised has not come in time. If another one works, the replica goes outside instead.
    fn reason_while_changing(&mut self, now: Instant, health: &PeerHealth) -> Option<String> {
        let Status::Changing(change) = &mut self.status else {
            return None;
        };
        if self.peers.hears_in(change.number, now, self.config.silence) {
            change.formed_at.get_or_insert(now);
        }
        let Status::Changing(change) = &self.status else {
            return None;
        };
        // The first datagrams of that view can arrive before NEWVIEW does.
        let is_told = change.formed_at.is_some_and(|at| now.since(at) <= self.config.view_timeout);
        let timeout = change.timeout(&self.config, self.promise_time.last());
        if is_told || now.since(self.status_since) <= timeout {
            return None;
        }
        if health.hears_working_view {
            // A view that works declines proposals from outside, but adds a replica that has caught up.
            self.enter_outside(now, "the proposed view failed, and another one works");
            return None;
        }
        (!self.is_in_progress(change, now, health))
            .then(|| format!("view {} failed", change.number))
    }

    /// The entries that this replica lacks for its view do not come. If the view works, the replica goes outside instead.
    fn reason_while_installing(&mut self, now: Instant, health: &PeerHealth) -> Option<String> {
        let Status::Installing(install) = &self.status else {
            return None;
        };
        let number = install.new_view.view.number;
        if !self.cannot_install(now) {
            return None;
        }
        self.judge_source(now);
        if health.hears_working_view {
            self.enter_outside(
                now,
                "the view went on without this replica, which could not install it",
            );
            return None;
        }
        Some(format!("view {number} cannot be installed"))
    }

    /// No view works, or none adds this replica.
    fn reason_outside(&self, now: Instant, health: &PeerHealth) -> Option<String> {
        let Status::Outside(learner) = &self.status else {
            return None;
        };
        let lasts = now.since(self.status_since);
        // At a start the others may be a moment late.
        let all = health.connected.includes(self.quorum().all());
        if !all && lasts < self.config.view_timeout / 5 {
            return None;
        }
        let progress = learner.fetch.as_ref().map(Fetch::progress);
        let learns_nothing_for = now.since(progress.unwrap_or_default().max(self.status_since));
        if !health.hears_working_view {
            return (!self.others_agree(now)).then(|| "it hears no view that works".to_owned());
        }
        // A pending promise for this replica's own proposal delays its promise for a view that would add it.
        let timeout = self.config.view_timeout * 5 + self.promise_time.last() * 8;
        (learns_nothing_for > timeout && self.copies.in_progress().is_none())
            .then(|| "it was not added to the view for too long".to_owned())
    }

    /// Whether the missing entries of a view's log are overdue.
    fn cannot_install(&self, now: Instant) -> bool {
        let Status::Installing(install) = &self.status else {
            return false;
        };
        let copying = self.copies.in_progress().map_or(self.status_since, Copying::progress);
        let progress = install.fetch.progress().max(copying);
        now.since(progress.max(self.status_since)) > self.config.view_timeout
    }

    /// Whether replicas can be added to a view. It should first deliver its beginning; but if that takes longer than a few
    /// syncs, it may need just those replicas. The majority's disks count here: this replica's may be far faster.
    fn may_grow(&self, view: &View, now: Instant) -> bool {
        let timeout = self.config.view_timeout + self.promise_time.of_all() * 3;
        self.log.delivered_through() >= view.start || now.since(self.status_since) > timeout
    }

    /// Whether a promised view only needs more time: its proposer still runs, a majority has promised it, and their syncs
    /// are not overdue.
    fn is_in_progress(&self, change: &Change, now: Instant, health: &PeerHealth) -> bool {
        if let Some(own) = change.proposal.as_ref().filter(|own| self.has_enough_promises(now, own))
        {
            return own.is_in_grace();
        }
        let said = |id: ReplicaId| {
            self.peers.promised_by(id) == change.number
                && self.peers.view_of(id) == ViewNumber::NONE
        };
        let promised = |id: &ReplicaId| {
            *id == self.me.id
                || said(*id)
                || change.proposal.as_ref().is_some_and(|own| own.promises[id.index()].is_some())
        };
        let proposer = change.number.proposer;
        let proposes = proposer == self.me.id
            || (health.connected - health.leaving).contains(proposer)
                && said(proposer)
                && self.peers.incarnation_of(proposer) == change.proposer_incarnation;
        proposes
            && self.quorum().is_met_by(health.connected.iter().filter(promised).collect())
            && now.since(self.status_since) <= self.config.ack_timeout
    }
}
