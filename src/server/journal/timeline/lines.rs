//! Which calls share a line of the timeline, and which lines are kept.

use std::collections::VecDeque;

use crate::net::proto::QueueAction;

/// Calls of one command follow each other within so many milliseconds, also if a replica fails in between.
const ONE_COMMAND: u64 = 30_000;
/// How many losses are kept, in all and under one name. As many other lines are kept, so routine never pushes out a loss.
const MOST: usize = 1_000;
const MOST_OF_NAME: usize = 100;

/// A line of the timeline.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Line {
    pub action: QueueAction,
    /// Whether a later queue with its name has had a line. That stays known when the later line is gone.
    pub is_superseded: bool,
}

#[derive(Default)]
pub(super) struct Lines {
    /// In the order of their last calls.
    pub(super) all: VecDeque<Line>,
    /// Whether they differ from the file.
    pub(super) has_changed: bool,
}

impl Lines {
    /// Adds a call, unless a start executes it again.
    pub(super) fn add(&mut self, mut new: QueueAction) {
        if self.all.back().is_some_and(|it| it.action.last_position >= new.last_position) {
            return;
        }
        if let Some(Line { action, .. }) = self.begun(&new).and_then(|at| self.all.remove(at)) {
            (new.first_position, new.count) = (action.first_position, new.count + action.count);
        } else {
            for line in self.all.iter_mut().filter(|it| it.action.queue == new.queue) {
                line.is_superseded |= line.action.queue_id != new.queue_id;
            }
            self.make_room(MOST_OF_NAME, |it| it.loss == new.loss && it.queue == new.queue);
            self.make_room(MOST, |it| it.loss == new.loss);
        }
        self.all.push_back(Line { action: new, is_superseded: false });
        self.has_changed = true;
    }

    /// The place of the line that a call continues. A move can alternate between targets, so that need not be the last one.
    fn begun(&self, new: &QueueAction) -> Option<usize> {
        let actions = self.all.iter().map(|it| &it.action).enumerate().rev();
        let own = actions.filter(|(_, it)| {
            (it.queue_id, &it.queue, &it.caller, &it.address)
                == (new.queue_id, &new.queue, &new.caller, &new.address)
        });
        let mut run = own.take_while(|(_, it)| {
            (&it.kind, it.late) == (&new.kind, new.late)
                && it.count > 0
                && it.time_ms.abs_diff(new.time_ms) <= ONE_COMMAND
        });
        run.find(|(_, it)| it.detail == new.detail).map(|(at, _)| at)
    }

    /// Removes the oldest of some lines, if there are `most` of them.
    fn make_room(&mut self, most: usize, counts: impl Fn(&QueueAction) -> bool) {
        let mut places = self.all.iter().enumerate().rev().filter(|(_, it)| counts(&it.action));
        if let Some((oldest, _)) = places.nth(most - 1) {
            self.all.remove(oldest);
        }
    }

    /// Removes the lines before this time, in milliseconds since 1970.
    pub(super) fn forget(&mut self, before: u64) {
        let count = self.all.len();
        self.all.retain(|it| it.action.time_ms >= before);
        self.has_changed |= self.all.len() < count;
    }
}
