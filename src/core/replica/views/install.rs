//! Checks a NEWVIEW, and compares this replica's log with the chosen one (docs/internals/protocol.md, V5).

use crate::core::messages::entry::Record;
use crate::core::messages::event::Effect;
use crate::core::planted::planted;
use crate::core::replica::Replica;
use crate::core::replica::log::boundaries::Boundaries;
use crate::core::replica::status::Status;
use crate::core::replica::view::{NewView, View};
use crate::model::types::{Instant, Seq};

/// How much of this replica's log the chosen log has.
pub(super) enum Shared {
    /// The entries through this one, which include all that are delivered.
    Through(Seq),
    /// Unknown: the boundaries in NEWVIEW begin later.
    TooFarBehind,
    /// It lacks delivered entries. No correct replica chooses such a log.
    Impossible,
}

impl Replica {
    /// Whether a NEWVIEW is repeated or late, or breaks the rules: a majority takes turns in a view, and it is above all views in its log.
    pub(super) fn is_known_or_impossible(&mut self, new_view: &NewView) -> bool {
        let NewView { view, boundaries, .. } = new_view;
        if self.status.new_view().is_some_and(|known| known.view.number >= view.number) {
            return true;
        }
        let impossible = !self.suffices(view.set(), view.quorum)
            || !view.passive.is_empty() && !view.quorum.voters.has_majority_in(view.active())
            || boundaries.last().is_some_and(|last| last.view >= view.number);
        // A joiner's list need not be that of the first start, so it cannot judge a view that names no voters.
        let is_of_first_start = self.own_disk.first_disks().len() > self.me.id.index();
        let can_judge = new_view.names_voters || is_of_first_start && !self.is_joining();
        self.counters.impossible_views += u64::from(impossible && can_judge);
        impossible
    }

    /// Goes outside if the others have gone on to `view` without this replica.
    pub(super) fn leave_if_left_out(&mut self, now: Instant, view: &View) {
        let number = view.number;
        let stays = match &self.status {
            Status::Outside(_) => true,
            // Such a NEWVIEW is false: nobody knows a promise before it is durable, and only the proposer makes NEWVIEW.
            Status::Changing(change) if change.number == number => {
                view.members.contains(&self.me) || change.proposal.is_some()
            }
            _ => false,
        };
        if !stays && number >= self.promised {
            self.enter_outside_of(
                now,
                number,
                &format!("{number} was formed without this replica"),
            );
        }
    }

    /// Finds the last entry that both logs have. Entries with the same number and view are the same, as in Raft.
    pub(super) fn compare_with_chosen_log(&mut self, new_view: &NewView) -> Shared {
        let chosen = Boundaries::of(&new_view.boundaries);
        let delivered = self.log.delivered_through();
        let last = self.log.ordered_through().min(Seq(new_view.view.start.0 - 1));
        match self.log.boundaries().common_with(&chosen, delivered, last) {
            Some(_) if planted!(self, DropTooMuch) => Shared::Through(delivered),
            Some(_) if planted!(self, KeepOwnTail) => Shared::Through(last),
            Some(common) if common >= delivered => Shared::Through(common),
            None if chosen.view_at(delivered).is_none() => Shared::TooFarBehind,
            _ => {
                self.counters.impossible_views += 1;
                Shared::Impossible
            }
        }
    }

    /// The log stays whole until a copy from the source replaces it.
    pub(super) fn install_by_copy(&mut self, now: Instant, new_view: NewView) {
        let source = new_view.source;
        self.enter_installing(now, new_view);
        if let Status::Installing(install) = &mut self.status {
            install.needs_copy = true;
        }
        self.begin_copying(now, source);
    }

    /// Gives the view that is being installed, once the log is complete. After many failed views, `ready.rs` adds a wait.
    pub(super) fn finish_installing(&mut self) -> Option<NewView> {
        let Status::Installing(install) = &self.status else {
            return None;
        };
        let (next, start) = (self.log.ordered_through().next(), install.new_view.view.start);
        if install.needs_copy || next < start || next == start && self.awaits_ready_majority() {
            return None;
        }
        assert!(
            next == start || self.log.delivered_through() >= start,
            "only what is delivered is copied"
        );
        self.status.new_view().cloned()
    }

    /// Drops the log's entries past `after`.
    pub(in crate::core::replica) fn drop_after(&mut self, after: Seq, effects: &mut Vec<Effect>) {
        if after < self.log.ordered_through() {
            self.counters.entries_dropped += self.log.ordered_through().0 - after.0;
            #[cfg(feature = "planted-bugs")]
            let names = self.log.last_names().clone();
            self.log.drop_after(after);
            #[cfg(feature = "planted-bugs")]
            if planted!(self, KeepNumbered) {
                self.log.count_as_numbered(&names);
            }
            self.writes.forget_after(after);
            self.write(Record::Drop { after }, effects);
        }
    }
}
