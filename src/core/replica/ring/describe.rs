//! What an operation waits for, in words for its caller.

use crate::core::replica::Replica;
use crate::model::types::{Instant, in_words};

impl Replica {
    /// What a call that was not multicast waits for.
    pub(in crate::core::replica) fn describe_unsent(&self, now: Instant) -> String {
        format!(
            "its turn to be sent, after {} messages of this replica that have no number yet; they wait for {}",
            self.unnumbered(),
            self.describe_turn(now)
        )
    }

    /// What a call that was multicast waits for.
    pub(in crate::core::replica) fn describe_undelivered(&self, now: Instant) -> String {
        let committed = self.marks().committed;
        if self.unnumbered() > 0 {
            self.describe_turn(now)
        } else if self.log.ordered_through() < self.highest_seq() {
            format!("entry {}, which this replica lacks", self.log.ordered_through().next().0)
        } else {
            format!(
                "acks of entry {} by {} replicas",
                committed.next().0,
                self.quorum().voters.majority()
            )
        }
    }

    fn describe_turn(&self, now: Instant) -> String {
        let seq = self.highest_seq().next();
        match self.status.view() {
            None => "the next view".to_owned(),
            Some(view) => {
                let sequencer = view.sequencer_of(seq);
                let heard = match self.peers.unheard_for(sequencer, now) {
                    Some(unheard) => format!("last heard {} ms ago", unheard.as_millis()),
                    None => "this replica itself".to_owned(),
                };
                format!("{} to give out number {} ({heard})", in_words(&[sequencer]), seq.0)
            }
        }
    }
}
