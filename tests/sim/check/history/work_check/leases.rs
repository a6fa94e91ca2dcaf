//! Hand-outs and leases: one worker at a time, in the order of pushes, and each attempt counted.

use ftqueue::testing::Name;

use super::queue::HandOut;
use super::replay::{At, Replay, surely};
use crate::check::history::Class;
use crate::check::history::work::{Back, Item};

impl Replay<'_> {
    /// Items were handed out, or none.
    pub(super) fn receive(&mut self, at: At, queues: &[Name], most: usize, items: &[Item]) {
        if items.len() > most {
            self.found(Class::Unexpected, &[at.call], "more items came than were asked for");
        }
        self.findings.unchecked += usize::from(queues.iter().any(|it| self.unjudged.contains(it)));
        for item in items {
            if !queues.contains(&item.queue) {
                self.found(Class::Unexpected, &[at.call], "an item came of another queue");
            }
            self.hand_out(at, item);
        }
        // Later queues have their turn when earlier ones have nothing more.
        let last =
            items.last().and_then(|last| queues.iter().position(|queue| *queue == last.queue));
        for queue in &queues[..last.unwrap_or(if items.is_empty() { queues.len() } else { 0 })] {
            let queue = self.queue(queue);
            self.nothing_ready(at, queue, true);
        }
    }

    fn hand_out(&mut self, at: At, given: &Item) {
        let queue = self.queue(&given.queue);
        let last = self.handed.checked_sub(1).map_or(0, |last| self.leases[last]);
        if given.lease <= last {
            let by = self.by_lease.get(&last).and_then(|item| self.items[*item].handed);
            let calls: Vec<usize> = by.map(|by| by.call).into_iter().chain([at.call]).collect();
            self.found(Class::Reordered, &calls, "the lease's number is not above all before");
        }
        if self.unjudged.contains(&given.queue) {
            self.handed += 1;
            self.unjudged_leases.insert(given.lease);
            return;
        }
        let item = self.identify(at, queue, given.id, given.body);
        self.comes_first(at, item);
        self.check_timeout(at, queue, item);
        self.check_free(at, item, given);
        self.comes(at, item);
        let open = self.open.queue(queue);
        // A queue that was deleted and made again is not paused.
        let is_open = open.pauses.may_be(at.latest) || open.removals.may_be(at.latest);
        if self.queues[queue].paused == Some(true) && !is_open {
            self.found_of(Class::Stale, item, &[at.call], "came while its queue was paused");
        }
        self.queues[queue].paused = Some(false);
        self.handed += 1;
        let mark = self.mark(at);
        self.items[item].ready = None;
        self.items[item].handed = Some(HandOut {
            lease: given.lease,
            call: at.call,
            mark,
            attempts: given.attempts,
            lasts: given.lasts,
            until: at.earliest.saturating_add(surely(given.lasts)),
            back: None,
            retried: false,
        });
        self.by_lease.insert(given.lease, item);
        let may_be_acked = self.open.lease(given.lease).ack.may_ever_be();
        self.be_sure(item, !may_be_acked);
    }

    /// Whether an item can be handed out now, and with so many attempts.
    fn check_free(&mut self, at: At, item: usize, given: &Item) {
        let known = &self.items[item];
        let queue = known.queue;
        if let Some(end) = known.end {
            let what = "was handed out after it had ended";
            return self.found_of(Class::Duplicated, item, &[end, at.call], what);
        }
        let Some(before) = known.handed else {
            // An item whose push is not known may have been handed out before the history began.
            if known.push.is_some() {
                self.check_attempts(at, item, given, (0, 0));
            }
            return;
        };
        let retried = before.retried || self.may_be_retried(at, queue, before.mark.sequence);
        let given_back = self.open.lease(before.lease).release.may_be(at.latest);
        let calls = [before.call, at.call];
        if before.back == Some(Back::Dead) && !retried {
            let what = "was dead, and came though nobody had retried it";
            return self.found_of(Class::Unexpected, item, &calls, what);
        }
        if at.latest < before.until && !given_back {
            let what = match before.back {
                None => "was handed out again while a worker had it",
                Some(_) => "was handed out again before its delay was over",
            };
            return self.found_of(Class::Duplicated, item, &calls, what);
        }
        let untried = matches!(before.back, Some(Back::Untried(_)));
        let most = before.attempts.saturating_sub(untried.into());
        let least = if retried { 0 } else { most.saturating_sub(given_back.into()) };
        self.check_attempts(at, item, given, (least, most));
    }

    /// `before`: how many attempts counted before this one, at least and at most.
    fn check_attempts(&mut self, at: At, item: usize, given: &Item, (least, most): (u64, u64)) {
        let known = &self.items[item];
        let unknown = if self.open.queue(known.queue).receives.may_be(at.latest) {
            known.handed.map_or(u64::MAX, |handed| self.unknown_since(handed.mark))
        } else {
            0
        };
        let (least, most) = (least + 1, (most + 1).saturating_add(unknown));
        if !(least..=most).contains(&given.attempts) {
            let range =
                if least == most { least.to_string() } else { format!("{least} to {most}") };
            let what = format!("came with {} attempts, and must have {range}", given.attempts);
            let calls: Vec<usize> =
                known.handed.map(|handed| handed.call).into_iter().chain([at.call]).collect();
            self.found_of(Class::Unexpected, item, &calls, &what);
        }
    }

    fn may_be_retried(&self, at: At, queue: usize, since: u64) -> bool {
        self.queues[queue].retried > since || self.open.queue(queue).retries.may_be(at.latest)
    }

    /// No worker waits long for an item that is ready.
    fn check_timeout(&mut self, at: At, queue: usize, item: usize) {
        let (Some(timeout), Some(ready)) = (&self.timeout, self.items[item].ready) else {
            return;
        };
        let may_be_taken =
            self.open.queue(queue).receives.may_be(at.latest) && self.unknown_since(ready) > 0;
        let may_be_paused = self.open.queue(queue).pauses.may_be(at.latest);
        if may_be_taken
            || may_be_paused
            || self.queues[queue].was_paused
            || !self.queues[queue].lacks_limits
        {
            return;
        }
        let work = &self.both.work.calls[at.call - self.both.calls.calls.len()];
        // Check the worker that got it, and any other worker that was already waiting when that one's call began.
        let own = work.ended().saturating_sub(work.invoked.max(ready.latest));
        let waits = timeout.waits.get(&queue).map_or(&[][..], |waits| waits);
        let since = work.invoked.saturating_sub(timeout.most);
        let begun = waits.partition_point(|(began, _)| *began < since);
        let others = begun.checked_sub(1).is_some_and(|last| waits[last].1 > work.invoked);
        if own > timeout.most || others && ready.latest < since {
            let what = "was ready while a worker waited too long";
            self.found_of_pushed(Class::Stale, item, &[at.call], what);
        }
    }

    /// A worker names its lease, and is told whether that still counts. Gives the item if it does.
    pub(super) fn claim(&mut self, at: At, lease: u64, is_lost: bool) -> Option<usize> {
        let Some(item) = self.by_lease.get(&lease).copied() else {
            self.check_strange(at, lease, is_lost);
            return None;
        };
        let known = &self.items[item];
        let Some(handed) = known.handed else {
            unreachable!("it has a lease");
        };
        if is_lost {
            let open = self.open.lease(lease);
            // An item that may have ended is not certain to exist.
            let may_be_lost = known.epoch != self.queues[known.queue].epoch
                || handed.lease != lease
                || handed.back.is_some()
                || at.latest >= handed.until
                || open.ack.may_be(at.latest)
                || open.release.may_be(at.latest)
                || self.may_be_removed(at, known.queue);
            if !may_be_lost {
                let calls = [handed.call, at.call];
                let what = format!("had lease {lease}, which was said to be lost too soon");
                self.found_of(Class::Unexpected, item, &calls, &what);
            }
            return None;
        }
        let (class, calls, what) = if let Some(end) = known.end {
            (Class::Duplicated, [end, at.call], "had ended")
        } else if handed.lease != lease {
            (Class::Stale, [handed.call, at.call], "had been handed out again")
        } else if handed.back.is_some() {
            (Class::Stale, [handed.call, at.call], "had been given back")
        } else {
            return Some(item);
        };
        self.found_of(class, item, &calls, &format!("{what} when its lease {lease} still counted"));
        None
    }

    /// These leases were acked with another call, by now at the latest.
    pub(super) fn acked_by_now(&mut self, at: At, leases: &[u64], lost: &[u64]) {
        for lease in leases.iter().filter(|lease| !lost.contains(lease)) {
            match self.by_lease.get(lease).copied() {
                // A removal that came after the ack may have named it too.
                Some(item) if self.items[item].end.is_some() => {}
                _ => {
                    if let Some(item) = self.claim(at, *lease, false) {
                        self.end_item(item, at.call);
                    }
                }
            }
        }
    }

    /// Checks a lease that counts, although no known call received it.
    fn check_strange(&mut self, at: At, lease: u64, is_lost: bool) {
        // It can be from before the history, or from a receive of unknown outcome.
        let is_old =
            self.least_ids.is_some() && self.leases.first().is_none_or(|first| lease < *first);
        let is_unjudged = self.unjudged_leases.contains(&lease);
        if !is_lost && !is_old && !is_unjudged && !self.open.receives.may_be(at.latest) {
            self.found(
                Class::Unexpected,
                &[at.call],
                &format!("lease {lease} counted, and nobody had got it"),
            );
        }
    }

    pub(super) fn renew(&mut self, at: At, item: usize, lasts: Option<u64>) {
        if let Some(handed) = &mut self.items[item].handed {
            // A call of unknown outcome may have made it shorter.
            let is_open = self.open.lease(handed.lease).release.may_be(at.latest);
            handed.lasts = lasts.unwrap_or(if is_open { 0 } else { handed.lasts });
            handed.until = at.earliest.saturating_add(surely(handed.lasts));
        }
    }

    /// A delay counts from when a replica took the call. That can be long before its turn in the order, but not before `invoked`.
    pub(super) fn release(&mut self, at: At, invoked: u64, item: usize, back: Back) {
        let ready = self.mark(at);
        let known = &mut self.items[item];
        let Some(handed) = &mut known.handed else {
            return;
        };
        handed.back = Some(back);
        let delay = match back {
            Back::Failed(delay) | Back::Untried(delay) => delay,
            Back::Dead => 0,
        };
        handed.until = invoked.saturating_add(surely(delay));
        // Others may be dead by now.
        if back == Back::Untried(0) {
            known.ready = Some(ready);
            self.queues[known.queue].returned.push_back((item, at.sequence));
        }
    }

    /// Dead items were made ready.
    pub(super) fn retry(&mut self, at: At, queue: usize, ids: &[u64], count: u64) {
        if count > 0 && ids.is_empty() {
            self.queues[queue].retried = at.sequence;
        }
        for id in ids {
            let item = self.by_id.get(&(queue, *id));
            if let Some(handed) = item.and_then(|item| self.items[*item].handed.as_mut()) {
                handed.retried |= count > 0;
            }
        }
    }
}
