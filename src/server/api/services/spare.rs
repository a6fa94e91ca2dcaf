//! Whether the cluster can spare a replica, so that a tool can wait before it stops that one.

use crate::core::replica::{Progress, SlotReport};
use crate::model::types::{ReplicaId, ReplicaSet};

/// Whether calls would stop, or could lack bodies, if replica `me` stopped now.
///
/// It goes by what each replica has, so that a change of view does not let a needed replica go. But one that stays outside a
/// view replaces no member: a wrong address or a cut can keep it from ever joining.
pub(super) fn is_needed(me: ReplicaId, slots: &[SlotReport]) -> bool {
    let voters_that = |test: fn(Progress) -> bool| -> ReplicaSet {
        slots.iter().filter(|slot| slot.votes && test(slot.progress)).map(|slot| slot.id).collect()
    };
    let voters = voters_that(|_| true);
    let ready = voters_that(|it| it == Progress::Ready);
    let members = voters_that(|it| it == Progress::Member);
    let able = members | ready | voters_that(|it| matches!(it, Progress::FetchingBodies { .. }));
    let complete = if members.is_empty() { ready } else { members };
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
        for letters in ["mm-", "rr-", "mmc", "mmb", "mb-", "bm-", "mmm--", "mm-nn", "mmr", "mmmrr"]
        {
            assert!(is_first_needed(letters), "{letters}");
        }
        for letters in
            ["m", "mmm", "rrr", "cmm", "bmm", "cm-", "m--", "mmmm-", "mm---", "nmm-", "rmm"]
        {
            assert!(!is_first_needed(letters), "{letters}");
        }
    }
}
