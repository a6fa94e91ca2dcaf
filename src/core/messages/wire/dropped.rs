//! Why a datagram was dropped.

use std::fmt;

use crate::model::codec::Malformed;
use crate::model::types::{Incarnation, ReplicaId};

/// The sender of a datagram whose id another replica holds.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Rival {
    /// The id.
    pub id: ReplicaId,
    /// The incarnation of the datagram's sender.
    pub incarnation: Incarnation,
    /// Which of its sender's datagrams it is.
    pub number: u64,
}

/// Why a datagram was dropped. Dropping changes nothing but a counter; whatever the cause, a sender that is alive
/// will send again.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Dropped {
    /// It is too short or too long to be a datagram of ours.
    Malformed(Malformed),
    /// Its format version is not ours.
    UnknownVersion,
    /// It is of another cluster.
    ForeignCluster,
    /// It is sealed under a key that this replica does not have.
    UnknownKey,
    /// Its sender is not one of the configured replicas.
    UnknownSender,
    /// Its sender has this replica's id: it was reflected, or two replicas have the same configuration.
    OwnSender,
    /// Its sender has restarted since.
    OldIncarnation,
    /// Another replica, at another address, holds its sender's id.
    IdInUse(Rival),
    /// It is below the replay window, so it may have arrived before.
    Late,
    /// It has arrived before.
    Replayed,
    /// Its tag does not verify: the sender lacks the cluster's secret, or it was damaged in transit.
    BadTag,
    /// Its tag verifies, but its body is not chunks: its sender has a bug, or speaks a newer format.
    MalformedBody(Malformed),
}

impl Dropped {
    /// Whether its sender may be configured differently from this replica. Damage in transit can look the same.
    pub fn is_of_stranger(self) -> bool {
        use Dropped::{
            BadTag, ForeignCluster, OwnSender, UnknownKey, UnknownSender, UnknownVersion,
        };
        matches!(
            self,
            BadTag | ForeignCluster | OwnSender | UnknownKey | UnknownSender | UnknownVersion
        )
    }

    /// The most likely cause, in words that follow "a datagram".
    pub fn in_words(self) -> &'static str {
        match self {
            Self::UnknownVersion => "of another version of FTQueue",
            Self::ForeignCluster => "of another --cluster-name",
            Self::UnknownKey | Self::BadTag => "sealed with another cluster key",
            Self::UnknownSender => "of a replica that is not in the --cluster list",
            Self::OwnSender => "of another replica with the same --id",
            Self::OldIncarnation => "of an earlier start of its sender",
            Self::IdInUse(_) => "of a replica whose --id is in use",
            Self::Late | Self::Replayed => "that came before",
            Self::Malformed(_) | Self::MalformedBody(_) => "that cannot be read",
        }
    }

    /// The names of all causes, for counters.
    pub const NAMES: [&'static str; 12] = [
        "malformed",
        "unknown_version",
        "foreign_cluster",
        "unknown_key",
        "unknown_sender",
        "own_sender",
        "old_incarnation",
        "id_in_use",
        "late",
        "replayed",
        "bad_tag",
        "malformed_body",
    ];

    /// The cause's name; one of [`Self::NAMES`].
    pub fn name(self) -> &'static str {
        match self {
            Self::Malformed(_) => "malformed",
            Self::UnknownVersion => "unknown_version",
            Self::ForeignCluster => "foreign_cluster",
            Self::UnknownKey => "unknown_key",
            Self::UnknownSender => "unknown_sender",
            Self::OwnSender => "own_sender",
            Self::OldIncarnation => "old_incarnation",
            Self::IdInUse(_) => "id_in_use",
            Self::Late => "late",
            Self::Replayed => "replayed",
            Self::BadTag => "bad_tag",
            Self::MalformedBody(_) => "malformed_body",
        }
    }
}

impl fmt::Display for Dropped {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Malformed(malformed) | Self::MalformedBody(malformed) => {
                write!(f, "{}: {}", self.name(), malformed.0)
            }
            _ => f.write_str(self.name()),
        }
    }
}
