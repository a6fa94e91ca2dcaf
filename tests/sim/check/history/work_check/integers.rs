//! The calls of `FTQueue` on queues that `Queues` uses too. They give no ids, so items are identified by their values, if
//! these are distinct.

use ftqueue::testing::{Answer, IntegerOp, Name};

use super::replay::{At, Replay};
use crate::check::history::work::Body;
use crate::check::history::{Call, Class};

impl Replay<'_> {
    pub(super) fn integer_call(&mut self, at: At, call: &Call) {
        let Some(answer) = call.answer() else {
            return;
        };
        let id = match call.action {
            IntegerOp::Create { label } => {
                let queue = self.queue(&Name::Label(label));
                let of = &mut self.queues[queue];
                // A queue that the history creates is taken to be new.
                if of.pushed == 0 && of.most() == 0 && !self.open.is_lost {
                    of.is_made();
                }
                return;
            }
            IntegerOp::Id { .. } => return,
            IntegerOp::Destroy { queue }
            | IntegerOp::Push { queue, .. }
            | IntegerOp::Pop { queue }
            | IntegerOp::Top { queue }
            | IntegerOp::Size { queue } => queue,
        };
        if !self.both.shared.has(id) {
            return;
        }
        let Some(name) = self.both.shared.name(id) else {
            self.findings.unchecked += 1;
            return;
        };
        if self.leaves_out(name) {
            return;
        }
        let queue = self.queue(name);
        match (call.action, answer) {
            (IntegerOp::Push { item, .. }, _) => self.add(at, queue, None, Body::Integer(item)),
            (IntegerOp::Pop { .. }, Answer::Item(Some(item))) => self.seen(at, queue, item, true),
            (IntegerOp::Top { .. }, Answer::Item(Some(item))) => self.seen(at, queue, item, false),
            (IntegerOp::Pop { .. }, Answer::Item(None)) => self.nothing_ready(at, queue, true),
            (IntegerOp::Top { .. }, Answer::Item(None))
            | (IntegerOp::Size { .. }, Answer::Size(0)) => {
                self.nothing_ready(at, queue, false);
            }
            (IntegerOp::Size { .. }, Answer::Size(size)) => self.check_most(at, queue, size),
            (IntegerOp::Destroy { .. }, _) => self.delete(queue, at.call),
            _ => self.found(Class::Unexpected, &[at.call], "the answer is one of another call"),
        }
    }

    /// An integer was first in the queue, and was popped or not.
    fn seen(&mut self, at: At, queue: usize, integer: i64, is_popped: bool) {
        let of = &self.queues[queue];
        let open = self.open.queue(queue);
        let item = of.integers.get(&integer).copied();
        let is_opaque = of.is_opaque || open.is_opaque || of.before.is_some();
        let item = match item {
            Some(Some(item)) if !is_opaque => item,
            None if !is_opaque && !open.integers.contains(&integer) => {
                return self.found(
                    Class::Unexpected,
                    &[at.call],
                    "an item came that nobody had pushed",
                );
            }
            // There may be several, or one that is not known.
            _ => {
                self.findings.unchecked += 1;
                if is_popped {
                    self.lose_track(queue);
                }
                return;
            }
        };
        self.comes_first(at, item);
        let known = &self.items[item];
        if let Some(end) = known.end {
            let class = if is_popped { Class::Duplicated } else { Class::Stale };
            return self.found_of(class, item, &[end, at.call], "came after it had ended");
        }
        if let Some(handed) = known.handed
            && at.latest < handed.until
            && !self.open.lease(handed.lease).release.may_be(at.latest)
        {
            let calls = [handed.call, at.call];
            self.found_of(Class::Duplicated, item, &calls, "came while a worker had it");
        }
        self.comes(at, item);
        if is_popped {
            self.end_item(item, at.call);
        }
    }
}
