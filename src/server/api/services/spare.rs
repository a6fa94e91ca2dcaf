//! Whether the cluster can spare a replica, so that a tool can wait before it stops that one.

use crate::core::replica::{Progress, SlotReport};
use crate::model::types::{ReplicaId, ReplicaSet};

/// Whether calls would stop, or could lack bodies, if replica `me` stopped now.
///
/// It goes by what each replica has, not by the view, so that a change of view does not let a needed replica go.
pub(super) fn is_needed(me: ReplicaId, slots: &[SlotReport]) -> bool {
    let voters_that = |test: fn(Progress) -> bool| -> ReplicaSet {
        slots.iter().filter(|slot| slot.votes && test(slot.progress)).map(|slot| slot.id).collect()
    };
    let voters = voters_that(|_| true);
    let complete = voters_that(|it| matches!(it, Progress::Ready | Progress::Member));
    let able = complete | voters_that(|it| matches!(it, Progress::FetchingBodies { .. }));
    // For the only replica, and without a majority, waiting would gain nothing.
    voters.len() > 1
        && able.contains(me)
        && voters.has_majority_in(able)
        && !voters.has_majority_in(complete.filter(|id| id != me))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A letter for each replica, from replica 0 on. `n` takes part, but does not vote.
    fn is_first_needed(letters: &str) -> bool {
        let slot = |(id, letter)| SlotReport {
            id: ReplicaId(id),
            address: String::new(),
            generation: 0,
            endpoint: None,
            votes: letter != 'n',
            wanted: true,
            progress: match letter {
                'm' | 'n' => Progress::Member,
                'r' => Progress::Ready,
                'b' => Progress::FetchingBodies { percent: None },
                'c' => Progress::CatchingUp { percent: None },
                _ => Progress::Unheard,
            },
        };
        is_needed(ReplicaId(0), &(0..).zip(letters.chars()).map(slot).collect::<Vec<_>>())
    }

    #[test]
    fn a_replica_is_needed_if_the_majority_rests_on_it() {
        for letters in ["mm-", "rr-", "mmc", "mmb", "mb-", "bm-", "mmm--", "mm-nn"] {
            assert!(is_first_needed(letters), "{letters}");
        }
        for letters in ["m", "mmm", "rrr", "cmm", "bmm", "cm-", "m--", "mmmm-", "mm---", "nmm-"] {
            assert!(!is_first_needed(letters), "{letters}");
        }
    }
}
