//! Datagrams in and out.
//!
//! ```text
//! intake   opens a datagram, and passes each chunk to its handler
//! outbox   packs the chunks that leave together
//! notices  the same for replicas whose ordinary datagrams are not accepted
//! paths    finds out what passes to each replica, and splits longer datagrams
//! upgrade  what the others know while replicas are upgraded one by one
//! rekey    takes a new cluster key
//! rivals   keeps out a second replica with the same id
//! ```

mod intake;
mod notices;
pub(super) mod outbox;
mod paths;
mod rekey;
mod rivals;
mod upgrade;

use self::paths::Paths;
use self::rivals::Rivals;
use self::upgrade::Upgrade;
use crate::core::config::Config;
use crate::core::messages::wire::{ClusterKey, Dropped, Opener, Sealer};
use crate::model::types::{Incarnation, Instant, ids_of};

/// What a replica needs to seal and open datagrams.
pub(crate) struct Datagrams {
    sealer: Sealer,
    opener: Opener,
    paths: Paths,
    upgrade: Upgrade,
    rivals: Rivals,
    /// When and why the last datagram was dropped that may be from a replica with other settings.
    stranger: Option<(Instant, Dropped)>,
}

impl Datagrams {
    pub(crate) fn new(config: &Config, incarnation: Incarnation, key: &ClusterKey) -> Self {
        let opener = Opener::new(key, config.id, ids_of(&config.list).end());
        #[cfg(feature = "planted-bugs")]
        let opener = {
            let mut opener = opener;
            opener.accept_replays =
                crate::core::planted::planted!(in config.planted, AcceptReplays);
            opener
        };
        Self {
            sealer: Sealer::new(key, config.id, incarnation),
            opener,
            paths: Paths::new(config),
            upgrade: Upgrade::default(),
            rivals: Rivals::default(),
            stranger: None,
        }
    }

    /// Ordinary datagrams that have this id or a higher one are dropped.
    pub(crate) fn replicas(&self) -> usize {
        self.opener.replicas()
    }

    pub(crate) fn set_replicas(&mut self, replicas: usize) {
        self.opener.set_replicas(replicas);
    }

    /// Whether another replica holds this one's id.
    pub(crate) fn id_is_taken(&self) -> bool {
        self.rivals.has_holder()
    }
}
