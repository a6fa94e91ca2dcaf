//! Which replicas the cluster has, and how that changes while calls go on (docs/internals/members.md). The voters change
//! where a view begins, so `views` has the rules for safety. This room has all that comes before and after.
//!
//! ```text
//! places    whom this replica talks to, and whose votes count
//! call      the call that asks for another list
//! telling   what replicas tell each other about the list       CONFIGURATION, ATTAINED, ENDPOINT
//! change    when a view takes up the wanted voters, and when that is in force
//! fate      a replica that has lost its place, or got one      LISTED, DISMISSED
//! progress  how far a change is, for people
//! ```

mod call;
mod change;
pub(super) mod fate;
mod places;
pub(super) mod progress;
mod telling;
#[cfg(test)]
mod tests;

use self::change::Change;
use self::fate::Ends;
use self::places::Places;
use self::telling::Telling;
use crate::config::Config;

/// What a replica knows about the list, besides its log. None of it is on disk.
#[derive(Debug)]
pub(crate) struct Listing {
    places: Places,
    telling: Telling,
    change: Change,
    ends: Ends,
}

impl Listing {
    pub(crate) fn new(config: &Config) -> Self {
        let (telling, change, ends) = Default::default();
        Self { places: Places::new(config), telling, change, ends }
    }
}
