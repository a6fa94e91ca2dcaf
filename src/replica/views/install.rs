//! Installing a view: the log is made the chosen one, then the view's own entry is appended (docs/protocol.md, V5).

use crate::entry::Record;
use crate::planted::planted;
use crate::replica::Replica;
use crate::replica::event::Effect;
use crate::replica::log::boundaries::Boundaries;
use crate::replica::status::{Install, Status};
use crate::replica::view::NewView;
use crate::types::{Boundary, Instant, Member, Seq};
use crate::wire::{Chunk, Header, LogEnd, MAX_BOUNDARIES};

/// After so many views whose entries were not delivered, a view's entry waits for a majority.
const FAILED_VIEWS: usize = MAX_BOUNDARIES / 4;

impl Replica {
    /// A view is told, by its proposer or by another who installed it.
    pub(in crate::replica) fn on_new_view(
        &mut self,
        now: Instant,
        new_view: NewView,
        effects: &mut Vec<Effect>,
    ) {
        let number = new_view.view.number;
        let named = new_view.view.contains(self.me.id, self.me.incarnation);
        let known = self.status.new_view().map(|known| known.view.number);
        let again = planted!(self, InstallAgain) && known == Some(number);
        if known >= Some(number) && !again {
            return;
        }
        let few =
            new_view.view.members.len() < self.quorum.size() && !planted!(self, MinorityPromises);
        if few || new_view.boundaries.last().is_some_and(|last| last.view >= number) {
            // A view has a majority, and is above all that its log has.
            self.counters.impossible_views += 1;
            return;
        }
        match &self.status {
            _ if again => self.install(now, new_view, effects),
            // A replica that is named has promised, so its promise was durable.
            Status::Changing(change)
                if change.number == number
                    && change.proposal.is_none()
                    && change.durable
                    && named =>
            {
                self.install(now, new_view, effects);
            }
            // An own proposal's NEWVIEW nobody else makes.
            Status::Changing(change)
                if change.number == number && (named || change.proposal.is_some()) => {}
            Status::Outside(_) => {}
            _ if number >= self.promised => {
                let reason = format!("{number} was formed without this replica");
                self.enter_outside_of(now, number, &reason);
            }
            _ => {}
        }
    }

    /// Begins to install a view: finds the last entry that this log shares with the chosen one (V5).
    pub(super) fn install(&mut self, now: Instant, new_view: NewView, effects: &mut Vec<Effect>) {
        let last = Seq(new_view.view.start.0 - 1);
        let chosen = Boundaries::of(&new_view.boundaries);
        let ordered = self.log.ordered_through().min(last);
        let own = self.log.boundaries();
        let mut common = own.common_with(&chosen, self.log.delivered_through(), ordered);
        if planted!(self, DropTooMuch) {
            common = common.map(|common| common.min(self.log.delivered_through()));
        }
        if planted!(self, KeepOwnTail) {
            common = Some(ordered);
        }
        // If the boundaries in NEWVIEW begin past this log, the logs cannot be compared. This one then stays whole
        // until a copy from the source replaces it.
        let needs_copy = common.is_none() && chosen.view_at(self.log.delivered_through()).is_none();
        let common = common.filter(|common| *common >= self.log.delivered_through());
        if common.is_none() && !needs_copy {
            // Nobody who keeps the rules chooses a log without what was delivered.
            self.counters.impossible_views += 1;
            return;
        }
        let source = new_view.source;
        self.enter_installing(now, new_view, common, effects);
        if needs_copy {
            self.begin_copying(now, source);
        }
        self.continue_install(now, effects);
    }

    /// Becomes a member once there is nothing left to fetch. After many failed views, it first waits until a majority
    /// has the chosen log (`ready`, V5).
    pub(in crate::replica) fn continue_install(&mut self, now: Instant, effects: &mut Vec<Effect>) {
        let Status::Installing(install) = &mut self.status else {
            return;
        };
        if install.needs_copy {
            return;
        }
        let next = self.log.ordered_through().next();
        if next < install.new_view.view.start {
            return;
        }
        // Where the view's beginning was copied, a majority has it.
        if let Some(ready) = install.ready.as_mut().filter(|_| next == install.new_view.view.start)
        {
            let first = !ready.contains(self.me.id);
            ready.insert(self.me.id);
            if ready.len() < self.quorum.size() {
                if first {
                    self.tell_ready();
                }
                return;
            }
        }
        self.enter_member(now, effects);
    }

    /// Whether a view's entry is appended only once a majority is ready to: so many views failed that their
    /// entries would else pile up, one for each attempt, until promises can tell of no older boundary.
    pub(super) fn waits_for_majority(&self, new_view: &NewView) -> bool {
        let undelivered = |boundary: &&Boundary| boundary.first > self.log.delivered_through();
        new_view.boundaries.iter().filter(undelivered).count() >= FAILED_VIEWS
    }

    /// Says that this replica has all of the chosen log: by its promise again, which now tells of that log.
    pub(in crate::replica) fn tell_ready(&mut self) {
        let Status::Installing(Install { new_view, ready: Some(ready), .. }) = &self.status else {
            return;
        };
        if ready.contains(self.me.id) {
            let number = new_view.view.number;
            let log = Box::new(self.log_end());
            self.outbox.for_all(Chunk::Promise { number, log });
        }
    }

    /// A replica may be ready to be a member of the view that is being installed here.
    pub(super) fn on_ready(
        &mut self,
        now: Instant,
        from: Member,
        log: &LogEnd,
        effects: &mut Vec<Effect>,
    ) {
        let Status::Installing(Install { new_view, ready: Some(ready), .. }) = &mut self.status
        else {
            return;
        };
        let chosen = new_view.boundaries.last().map(|last| last.view);
        if new_view.view.contains(from.id, from.incarnation)
            && log.last.next() == new_view.view.start
            && chosen.is_none_or(|view| view == log.last_view)
        {
            ready.insert(from.id);
            self.continue_install(now, effects);
        }
    }

    /// A replica is a member of the view that is being installed here: it heard a majority that was ready, and the view's
    /// entry is there. Not all need hear as many.
    pub(in crate::replica) fn note_member(
        &mut self,
        now: Instant,
        header: &Header,
        effects: &mut Vec<Effect>,
    ) {
        if let Status::Installing(Install { new_view, ready, .. }) = &mut self.status
            && new_view.view.number == header.view
            && new_view.view.contains(header.sender, header.incarnation)
            && ready.take().is_some()
        {
            self.continue_install(now, effects);
        }
    }

    /// Drops the log's entries past `after`.
    pub(in crate::replica) fn drop_after(&mut self, after: Seq, effects: &mut Vec<Effect>) {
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
