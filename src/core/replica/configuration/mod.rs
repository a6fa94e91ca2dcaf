//! Which replicas the cluster has, and how that changes while calls go on (docs/internals/members.md). The voters change
//! when a view begins, so `views` has the rules for safety. This module has all that comes before and after.
//!
//! ```text
//! slots        which replicas this one talks to, and whose votes count
//! call         the call that asks for another list
//! gossip       what replicas tell each other about the list          CONFIGURATION, ATTAINED, ENDPOINT
//! change       when a view switches to the wanted voters, and when that is in force
//! exit_reason  a replica that has lost its slot, or was given one    LISTED, DISMISSED
//! progress     how far a change is, for people
//! ```

mod call;
mod change;
pub(super) mod exit_reason;
mod gossip;
pub(super) mod progress;
mod slots;
#[cfg(test)]
mod tests;

use self::change::Change;
use self::exit_reason::Ends;
use self::gossip::Gossip;
use self::slots::Slots;
use crate::core::config::Config;

/// What a replica knows about the list, besides its log. None of it is on disk.
#[derive(Debug)]
pub(crate) struct Membership {
    slots: Slots,
    gossip: Gossip,
    change: Change,
    ends: Ends,
}

impl Membership {
    pub(crate) fn new(config: &Config) -> Self {
        let (gossip, change, ends) = Default::default();
        Self { slots: Slots::new(config), gossip, change, ends }
    }
}
