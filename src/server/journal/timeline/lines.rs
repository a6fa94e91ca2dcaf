//! Which calls share a line of the timeline, and which lines are kept.

use std::cmp::Reverse;
use std::collections::{HashMap, VecDeque};

use crate::model::operation::prefix_of;
use crate::net::proto::QueueAction;

/// Calls of one command follow each other within so many milliseconds, also if a replica fails in between.
const ONE_COMMAND: u64 = 30_000;
/// How many lines of each rank are kept, in all and under one name.
const MOST: usize = 1_000;
const MOST_OF_NAME: usize = 100;

/// A line pushes out only lines of its own rank. The file has these numbers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Rank {
    Routine = 0,
    Change = 1,
    /// Also the deletion of a queue after a loss, because it leads to that queue's events.
    Loss = 2,
}

/// A line of the timeline.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Line {
    pub action: QueueAction,
    pub rank: Rank,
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
    pub(super) fn add(&mut self, is_routine: bool, mut new: QueueAction) {
        if self.all.back().is_some_and(|it| it.action.last_position >= new.last_position) {
            return;
        }
        let is_its_loss = |it: &Line| it.action.loss && it.action.queue_id == new.queue_id;
        let rank = if new.loss || new.kind == "deleted" && self.all.iter().any(is_its_loss) {
            Rank::Loss
        } else if is_routine {
            Rank::Routine
        } else {
            Rank::Change
        };
        if let Some(Line { action, .. }) = self.begun(&new).and_then(|at| self.all.remove(at)) {
            (new.first_position, new.count) = (action.first_position, new.count + action.count);
        } else {
            self.make_room(MOST_OF_NAME, |it| it.rank == rank && it.action.queue == new.queue);
            self.make_room_in_rank(rank);
        }
        self.all.push_back(Line { action: new, rank });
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
    fn make_room(&mut self, most: usize, counts: impl Fn(&Line) -> bool) {
        let mut places = self.all.iter().enumerate().rev().filter(|(_, it)| counts(it));
        if let Some((oldest, _)) = places.nth(most - 1) {
            self.all.remove(oldest);
        }
    }

    /// The prefix with the most lines loses its oldest, so no team's actions push out those of another.
    fn make_room_in_rank(&mut self, rank: Rank) {
        let of_rank = || self.all.iter().enumerate().filter(|(_, it)| it.rank == rank);
        if of_rank().nth(MOST - 1).is_none() {
            return;
        }
        let mut by_prefix = HashMap::new();
        for (at, line) in of_rank() {
            by_prefix.entry(prefix_of(&line.action.queue)).or_insert((0, Reverse(at))).0 += 1;
        }
        if let Some((_, Reverse(oldest))) = by_prefix.into_values().max() {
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
