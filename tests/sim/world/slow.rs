//! The checks of rule V9: slow members take no turns, and who does is seldom changed.

use std::collections::BTreeMap;

use ftqueue::testing::ReplicaId;

use super::World;
use crate::options::Broken;

/// The views that were proposed to change who takes turns.
#[derive(Default)]
pub(super) struct OtherTurns {
    /// By machine, how many its replica has counted.
    counted: BTreeMap<usize, u64>,
    proposed_at: Vec<u64>,
}

impl OtherTurns {
    pub(super) fn last(&self) -> Option<u64> {
        self.proposed_at.last().copied()
    }
}

impl World {
    pub(super) fn note_other_turns(&mut self, index: usize) {
        let Some(replica) = &self.nodes[index].replica else { return };
        let count = replica.counters().views_proposed_for_turns;
        // A restart counts from 0 again.
        if self.other_turns.counted.insert(index, count) != Some(count) && count > 0 {
            self.other_turns.proposed_at.push(self.now);
        }
    }

    /// Once the faults have ended, each replica can become passive and active again, but no more. Returns how many such views
    /// were proposed.
    pub(super) fn check_turns_settle(&self) -> usize {
        let is_late = |at: &&u64| self.level_at.is_some_and(|level| **at > level);
        let proposed = self.other_turns.proposed_at.iter().filter(is_late).count();
        assert!(
            proposed <= 2 * self.nodes.len() || self.options.slowness_period.is_some(),
            "who takes turns was changed {proposed} times once all was level"
        );
        proposed
    }

    /// A replica that keeps pausing most of the time would hold up all others for ever.
    pub(super) fn check_stutterers_take_no_turns(&self) {
        let for_long =
            |how: &Broken| matches!(how, Broken::Stutters { stands, runs } if stands > runs);
        for (one, _) in self.options.broken.iter().filter(|(_, how)| for_long(how)) {
            let id = ReplicaId(*one as u8);
            for node in self.whole() {
                let view = self.nodes[node].replica.as_ref().and_then(|replica| replica.view());
                let waits = view.is_some_and(|view| {
                    view.incarnation_of(id).is_some() && !view.passive.contains(id)
                });
                assert!(!waits, "r{node} waits for r{one}, which stands still most of the time");
            }
        }
    }
}
