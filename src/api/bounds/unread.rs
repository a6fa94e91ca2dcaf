//! Answers that wait for their callers to read them: each has its place among the calls until then.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The answers of one connection that are not read yet. Time goes by in turns: how long each waits need not be measured.
#[derive(Debug, Default)]
pub(in crate::api) struct Unread {
    /// This turn's place in `answers`.
    turn: AtomicUsize,
    /// How many are left of this turn, and of those before it.
    answers: [AtomicUsize; 2],
}

impl Unread {
    /// An answer is there.
    pub(in crate::api) fn add(self: &Arc<Self>) -> Answer {
        let turn = self.turn.load(Relaxed);
        self.answers[turn].fetch_add(1, Relaxed);
        Answer { unread: Arc::clone(self), turn }
    }

    /// Begins the next turn, unless an answer is left of the one before this. Says whether that is so: it was there for all of
    /// this turn.
    pub(in crate::api) fn has_waited_for_a_turn(&self) -> bool {
        let next = 1 - self.turn.load(Relaxed);
        if self.answers[next].load(Relaxed) > 0 {
            return true;
        }
        self.turn.store(next, Relaxed);
        false
    }
}

/// An answer that is read, or given up, once this is dropped.
#[derive(Debug)]
pub(in crate::api) struct Answer {
    unread: Arc<Unread>,
    turn: usize,
}

impl Drop for Answer {
    fn drop(&mut self) {
        self.unread.answers[self.turn].fetch_sub(1, Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_that_is_left_for_a_whole_turn_is_told() {
        let unread = Arc::new(Unread::default());
        for _ in 0..5 {
            let answers = [unread.add(), unread.add()];
            assert!(!unread.has_waited_for_a_turn(), "it came in this turn");
            let later = unread.add();
            assert!(unread.has_waited_for_a_turn());
            drop(answers);
            assert!(!unread.has_waited_for_a_turn(), "the later one came in this turn");
            drop(later);
        }
    }
}
