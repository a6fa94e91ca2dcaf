//! What an item takes along to another queue.

use ftqueue::testing::work::{Past, Source, State};

use super::{Known, Line};

impl Line {
    /// What this item is in a dead queue, with this lease number. None if it has to stay.
    pub(crate) fn dead_letter(&self, id: u64, lease: u64) -> Option<Known> {
        let item =
            self.items.get(&id).filter(|it| !it.is_integer && !it.has_expired && !it.is_tied())?;
        if !item.has_failed() {
            return None;
        }
        let here = Source { queue: self.name.to_string().into(), id, attempts: 0 };
        let mut source = item.past.source.clone().unwrap_or(here);
        source.attempts += item.attempts;
        Some(Known {
            lease,
            error: item.error.clone(),
            ended: item.ended,
            is_superseded: item.is_superseded,
            worker: item.worker.clone(),
            past: Past { source: Some(source), ..item.past.clone() },
            ..item.anew()
        })
    }

    /// The first dead item from this id on that waits to move.
    pub(crate) fn letter_from(&self, id: u64) -> Option<u64> {
        self.items
            .range(id..)
            .find(|(_, it)| it.state == State::Dead && it.waits)
            .map(|(id, _)| *id)
    }

    /// Whether an item that has just died waits for the sake of its group's order.
    pub(crate) fn holds_letter(&self, id: u64) -> bool {
        self.is_ordered(&self.items[&id])
            && self.settings.keep_dead == 0
            && (self.is_behind_lease(id) || self.letter_from(0).is_some_and(|first| first < id))
    }

    pub(crate) fn is_behind_lease(&self, id: u64) -> bool {
        let item = &self.items[&id];
        let is_ahead = |it: &Known| {
            it.state == State::Leased
                && it.group == item.group
                && (it.lease + 1..=it.lease + 100).contains(&item.lease)
        };
        self.is_ordered(item) && self.items.range(..id).any(|(_, it)| is_ahead(it))
    }

    pub(super) fn is_ordered(&self, item: &Known) -> bool {
        self.settings.max_leased_per_group == 1
            && item.group.is_some()
            && item.due.is_none()
            && (!item.awaits_retry() || item.holds_up_group())
    }

    /// Those of these items that move at this time, in their new order: their old ids, and what they are afterwards.
    pub(crate) fn moved(&self, ids: &[u64], move_time: u64) -> Vec<(u64, Known)> {
        let is_free = |id: &u64| {
            self.items
                .get(id)
                .is_some_and(|it| !it.is_tied() && !it.awaits_handler() && !it.awaits_stop())
        };
        let ids = Vec::from_iter(ids.iter().copied().filter(is_free));
        let holds_up = |id, it: &Known| {
            it.state == State::Leased
                || it.holds_up_group() && (it.state == State::Dead || !ids.contains(&id))
        };
        let can_move = |item: &Known| {
            let is_held = self.is_ordered(item)
                && self.items.iter().any(|(id, it)| it.group == item.group && holds_up(*id, it));
            let waits = item.state == State::Ready || item.state == State::Delayed;
            waits && !item.is_integer && !is_held
        };
        let slots = Vec::from_iter(
            ids.iter().filter_map(|id| self.items.get_key_value(id)).filter(|(_, it)| can_move(it)),
        );
        let mut rest = slots.clone();
        rest.sort_by_key(|(_, it)| it.place);
        let mut moved = Vec::new();
        for (slot, its) in slots {
            let is_mate =
                |it: &Known| self.is_ordered(its) && self.is_ordered(it) && it.group == its.group;
            let (id, item) =
                rest.remove(rest.iter().position(|(id, it)| *id == slot || is_mate(it)).unwrap());
            let tick = if item.awaits_retry() { item.tick } else { 0 };
            moved.push((
                *id,
                Known {
                    past: Past { move_time, ..Past::default() },
                    due: item.due,
                    expires: item.expires,
                    tick,
                    ends: item.ends.filter(|_| item.awaits_retry()),
                    ..item.anew()
                },
            ));
        }
        moved.retain(|(_, it)| it.expires.is_none_or(|time| time > move_time));
        moved
    }

    /// An item comes from another queue. If it has a tick, it waits for that.
    pub(crate) fn arrive(&mut self, item: Known) {
        let died_as = item.behind_handler();
        let id = self.append(item);
        let item = self.item(id);
        if let Some(died_as) = died_as {
            let clock = item.tick - 1;
            self.hold_behind_handler([id, died_as], clock);
        } else if item.tick > 0 {
            item.state = State::Delayed;
            item.place = if item.group.is_some() { item.place } else { 0 };
        }
    }
}

impl Known {
    /// The name of the queue in which it died first.
    pub(crate) fn source(&self) -> Option<&str> {
        self.past.source.as_ref().map(|it| &*it.queue)
    }

    /// Its id there.
    pub(crate) fn source_id(&self) -> Option<u64> {
        self.past.source.as_ref().map(|it| it.id)
    }

    /// The same content and checkpoint, in an item that neither waits nor expires.
    fn anew(&self) -> Self {
        let (flow, shared) = (self.flow.clone(), self.shared.clone());
        Self {
            due: None,
            expires: None,
            flow,
            shared,
            ..Self::new(self.content.clone(), self.bytes)
        }
    }
}
