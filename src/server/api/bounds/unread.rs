//! Answers that their callers have not read yet. Each holds its call's permit until then.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// The unread answers of one connection. They are counted by turns, so that no answer needs its own timer.
#[derive(Debug, Default)]
pub(in crate::server::api) struct Unread {
    /// The current turn's index in `answers`.
    turn: AtomicUsize,
    /// How many answers of the current turn and of the previous turn are unread.
    answers: [AtomicUsize; 2],
}

impl Unread {
    /// Counts a new unread answer.
    pub(in crate::server::api) fn add(self: &Arc<Self>) -> Answer {
        let turn = self.turn.load(Relaxed);
        self.answers[turn].fetch_add(1, Relaxed);
        Answer { unread: Arc::clone(self), turn }
    }

    /// Returns true if an answer of the previous turn is still unread: it has waited through the whole current turn.
    /// Otherwise begins the next turn.
    pub(in crate::server::api) fn has_waited_for_a_turn(&self) -> bool {
        let next = 1 - self.turn.load(Relaxed);
        if self.answers[next].load(Relaxed) > 0 {
            return true;
        }
        self.turn.store(next, Relaxed);
        false
    }
}

/// An unread answer. Dropping this marks it as read or abandoned.
#[derive(Debug)]
pub(in crate::server::api) struct Answer {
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
