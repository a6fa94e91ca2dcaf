//! After many failed views, and while the voters change, a replica appends a view's first entry only once a majority is ready:
//! it has the chosen log (docs/internals/protocol.md, V5; members.md, A6).

use crate::core::messages::event::Effect;
use crate::core::messages::wire::{Chunk, Header, LogEnd, MAX_BOUNDARIES};
use crate::core::replica::Replica;
use crate::core::replica::status::{Install, Status};
use crate::core::replica::view::NewView;
use crate::model::types::{Boundary, Instant, Member};

/// After this many views whose entries were not delivered, a view's entry waits for a majority.
const FAILED_VIEWS: usize = MAX_BOUNDARIES / 4;

impl Replica {
    /// Whether a view's entry is appended only once a majority is ready. One reason is that many views failed: their entries
    /// would pile up, one for each attempt, until a promise could list no older boundary. The other is that the voters
    /// change: once that entry is in the logs, no view can be formed without the new ones.
    pub(super) fn waits_for_majority(&self, new_view: &NewView) -> bool {
        let undelivered = |boundary: &&Boundary| boundary.first > self.log.delivered_through();
        new_view.boundaries.iter().filter(undelivered).count() >= FAILED_VIEWS
            || !new_view.view.quorum.before.is_empty()
    }

    /// Announces that this replica has the whole chosen log. It repeats its promise, which now reports that log.
    pub(in crate::core::replica) fn tell_ready(&mut self) {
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
    pub(in crate::core::replica) fn on_ready(
        &mut self,
        now: Instant,
        from: Member,
        log: &LogEnd,
        effects: &mut Vec<Effect>,
    ) {
        if !self.disk_checked_by(from.id) {
            return;
        }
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
            self.try_to_begin_view(now, effects);
        }
    }

    /// Another replica is already a member of the view that is being installed here. So it heard a majority that was ready,
    /// and the view's entry exists. This replica need not hear that majority itself.
    pub(in crate::core::replica) fn note_member(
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
            self.try_to_begin_view(now, effects);
        }
    }

    /// Counts this replica as ready. Says whether it must wait for more.
    pub(super) fn awaits_ready_majority(&mut self) -> bool {
        let Status::Installing(Install { new_view, ready: Some(ready), .. }) = &mut self.status
        else {
            return false;
        };
        let first = !ready.contains(self.me.id);
        ready.insert(self.me.id);
        let waits = !new_view.view.quorum.is_met_by(*ready);
        if waits && first {
            self.tell_ready();
        }
        waits
    }
}
