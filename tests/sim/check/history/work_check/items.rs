//! Items come and go: each that was pushed ends once or is still there.

use super::queue::{self, Missed};
use super::replay::{At, Replay};
use crate::check::history::Class;
use crate::check::history::work::{Body, Item, ListedQueue};

impl Replay<'_> {
    /// Items were pushed.
    pub(super) fn push(&mut self, at: At, queue: usize, ids: &[u64], bodies: &[Body]) {
        for (id, body) in ids.iter().zip(bodies) {
            let of = &mut self.queues[queue];
            if *id == 1 && of.pushed == 0 && !self.open.is_lost {
                of.is_new();
            }
            let last = of.last_id;
            of.last_id = last.max(*id);
            if let Some(other) = self.by_id.get(&(queue, *id)).copied() {
                let what = "has the id of another one";
                self.found_of_pushed(Class::Duplicated, other, &[at.call], what);
                continue;
            }
            if *id <= last {
                self.found(Class::Reordered, &[at.call], "an item's id is not above all before");
            }
            self.add(at, queue, Some(*id), *body);
        }
    }

    /// An item is in the queue whose push is known.
    pub(super) fn add(&mut self, at: At, queue: usize, id: Option<u64>, body: Body) {
        let item = self.items.len();
        let ready = self.mark(at);
        let of = &mut self.queues[queue];
        self.items.push(queue::Item {
            queue,
            id,
            body,
            push: Some((at.call, of.pushed)),
            end: None,
            handed: None,
            ready: Some(ready),
            missed: None,
            epoch: 0,
        });
        of.pushed += 1;
        of.fresh.push_back((item, at.sequence));
        match body {
            Body::Integer(integer) => {
                let is_open = self.open.queue(queue).integers.contains(&integer);
                let first = (!is_open).then_some(item);
                of.integers.entry(integer).and_modify(|item| *item = None).or_insert(first);
            }
            Body::Unknown => of.is_opaque = true,
            Body::Other(_) => {}
        }
        match id {
            Some(id) => {
                of.live.insert(id, item);
                self.by_id.insert((queue, id), item);
            }
            None => drop(of.unnamed.insert(item)),
        }
        self.be_sure(item, true);
    }

    /// The item that an answer names by its id.
    pub(super) fn identify(&mut self, at: At, queue: usize, id: u64, body: Body) -> usize {
        let of = &mut self.queues[queue];
        of.last_id = of.last_id.max(id);
        if let Some(item) = self.by_id.get(&(queue, id)).copied() {
            if !self.items[item].body.fits(body) {
                let what = "has another body than was pushed";
                self.found_of_pushed(Class::Unexpected, item, &[at.call], what);
            }
            return item;
        }
        // An item from QPush is identified by its value, until an answer gives its id.
        let integer = match body {
            Body::Integer(integer) => of.integers.get(&integer).copied().flatten(),
            _ => None,
        };
        let open = self.open.queue(queue);
        if let Some(item) = integer.filter(|item| self.items[*item].id.is_none())
            && !open.is_opaque
        {
            self.items[item].id = Some(id);
            self.by_id.insert((queue, id), item);
            if of.unnamed.remove(&item) {
                of.live.insert(id, item);
            }
            return item;
        }
        let item = self.items.len();
        self.items.push(queue::Item {
            queue,
            id: Some(id),
            body,
            push: None,
            end: None,
            handed: None,
            ready: None,
            missed: None,
            epoch: 0,
        });
        self.by_id.insert((queue, id), item);
        of.live.insert(id, item);
        if of.before.is_some_and(|least| id < least) {
            return item;
        }
        if !of.unnamed.is_empty() {
            // It is one of those, and nobody knows which.
            self.findings.unchecked += 1;
            self.lose_track(queue);
        } else if of.strangers < open.pushed(at.latest) {
            of.strangers += 1;
        } else {
            self.found_of(Class::Unexpected, item, &[at.call], "came, and nobody had pushed it");
        }
        item
    }

    /// A page of a queue's items. `whole`: it has those of all states; whether it is the first page, and the last one.
    pub(super) fn listed(
        &mut self,
        at: At,
        queue: usize,
        items: &[Item],
        whole: Option<(bool, bool)>,
    ) {
        if items.windows(2).any(|pair| pair[0].id >= pair[1].id) {
            self.found(Class::Reordered, &[at.call], "a list is not in the order of ids");
        }
        for listed in items {
            let item = self.identify(at, queue, listed.id, listed.body);
            match self.items[item].end {
                Some(end) => {
                    let what = "is in a list after it had ended";
                    self.found_of(Class::Stale, item, &[end, at.call], what);
                }
                None => self.comes(at, item),
            }
        }
        let Some((is_first, is_last)) = whole.filter(|_| !self.may_be_removed(at, queue)) else {
            return;
        };
        let from = if is_first { Some(0) } else { items.first().map(|first| first.id) };
        let to = if is_last { Some(u64::MAX) } else { items.last().map(|last| last.id) };
        let (Some(from), Some(to)) = (from, to) else {
            return;
        };
        if from > to {
            return;
        }
        let of = &self.queues[queue];
        let lacks = |id: u64| items.binary_search_by_key(&id, |item| item.id).is_err();
        let lacking = of
            .live
            .range(from..=to)
            .filter(|(id, item)| self.items[**item].epoch == of.epoch && lacks(**id));
        let lacking: Vec<usize> = lacking.map(|(_, item)| *item).collect();
        for item in lacking {
            self.items[item].ready = None;
            self.miss(at, item, Missed::Unlisted);
        }
    }

    /// How many items a queue has.
    pub(super) fn counted(&mut self, at: At, told: &ListedQueue) {
        if !self.both.shared.uses(&told.name) || self.unjudged.contains(&told.name) {
            return;
        }
        let queue = self.queue(&told.name);
        self.queues[queue].lacks_limits = true;
        self.queues[queue].paused = Some(told.paused);
        self.queues[queue].was_paused |= told.paused;
        let all = told.counts.iter().copied().fold(0, u64::saturating_add);
        if all < self.queues[queue].sure && !self.may_be_removed(at, queue) {
            let sure = self.queues[queue].sure;
            let what = format!("a queue is said to have {all} items, and has {sure}");
            self.findings.add(Class::Lost, vec![at.call], what);
            self.lose_track(queue);
        }
        self.check_most(at, queue, all);
        if told.counts[0] == 0 {
            self.nothing_ready(at, queue, false);
        }
    }

    /// A queue is said to have so many items, or more.
    pub(super) fn check_most(&mut self, at: At, queue: usize, count: u64) {
        let of = &self.queues[queue];
        let unknown = self.open.queue(queue).pushed(at.latest).saturating_sub(of.strangers);
        let most = of.most() + unknown;
        if of.before.is_none() && of.lacks_schedules && count > most {
            let what = format!("a queue is said to have {count} items, and has {most}");
            self.findings.add(Class::Unexpected, vec![at.call], what);
        }
    }

    /// Items were removed: these, or as many of some state.
    pub(super) fn remove(&mut self, at: At, queue: usize, ids: &[u64], count: u64) {
        if ids.is_empty() {
            let of = &self.queues[queue];
            let is_open = self.open.queue(queue).pushed(at.latest) > of.strangers;
            self.check_most(at, queue, count);
            let of = &self.queues[queue];
            if count >= of.most() && !is_open && of.before.is_none() && of.lacks_schedules {
                let ended: Vec<usize> = of.live.values().chain(&of.unnamed).copied().collect();
                ended.into_iter().for_each(|item| self.end_item(item, at.call));
            } else if count > 0 {
                self.findings.unchecked += 1;
                self.lose_track(queue);
            }
            return;
        }
        let mut ids = ids.to_vec();
        ids.sort_unstable();
        ids.dedup();
        let (mut sure, mut possible) = (0, 0);
        let mut ended = Vec::new();
        for id in &ids {
            let item = self.by_id.get(&(queue, *id)).copied();
            let known = item.map(|item| &self.items[item]);
            possible += u64::from(known.is_none_or(|item| item.end.is_none()));
            sure += u64::from(known.is_some_and(|item| item.epoch == self.queues[queue].epoch));
            ended.extend(item.filter(|item| self.items[*item].end.is_none()));
        }
        if count < sure && !self.may_be_removed(at, queue) {
            let what = format!("{count} items were removed, and {sure} of these were there");
            self.findings.add(Class::Stale, vec![at.call], what);
        } else if count > possible {
            let what = format!("{count} items were removed, and {possible} of these were there");
            self.findings.add(Class::Duplicated, vec![at.call], what);
        }
        // Whichever were there, none is there now.
        ended.into_iter().for_each(|item| self.end_item(item, at.call));
        if count > sure && !self.queues[queue].unnamed.is_empty() {
            // Some may be of those whose ids nobody has told.
            self.findings.unchecked += 1;
            self.lose_track(queue);
        }
    }
}
