//! What the service can read of the protocol. It can change nothing there.

use crate::core::messages::event::Unavailable;
use crate::model::types::{Instant, Level, LocalSeq, Quorum, ReplicaId, ReplicaSet};

/// The cluster, as one replica sees it. Texts are for people: lower case, no full stop.
pub(crate) trait Cluster {
    /// This replica's position among the members of its view, from 0. Slow members come last. None if it is no member.
    fn rank(&self) -> Option<usize>;
    /// The members of its view. Empty if it is no member.
    fn members(&self) -> ReplicaSet;
    /// Whether it was told to stop.
    fn is_leaving(&self) -> bool;
    /// Which replicas vote.
    fn quorum(&self) -> Quorum;
    /// The replicas that it hears and that hear it, itself included.
    fn connected(&self, now: Instant) -> ReplicaSet;
    /// Those of them that could be members now.
    fn able(&self, now: Instant) -> ReplicaSet;
    /// The replicas that it may have to catch up with. Empty for a member.
    fn sources(&self, now: Instant) -> ReplicaSet;
    /// Whether all replicas are members, and have the first entry of the view.
    fn all_take_part(&self) -> bool;
    /// Whether it is a member, and has executed all that earlier views ordered.
    fn is_caught_up(&self) -> bool;
    /// Each replica, with the highest level that it accepts. None until it has told that since it last started.
    fn levels(&self) -> impl Iterator<Item = (ReplicaId, Option<Level>)>;

    /// Why calls are refused on arrival, if they are.
    fn cannot_answer(&self, now: Instant) -> Option<(Unavailable, String)>;
    /// The same, if the reason is that no majority can take part.
    fn lacks_majority(&self, now: Instant) -> Option<(Unavailable, String)>;
    /// Why this replica was removed, once it cannot learn of any further delivery.
    fn removed_for_good(&self, now: Instant) -> Option<String>;
    /// What an operation is waiting for before it is multicast.
    fn describe_unsent(&self, now: Instant) -> String;
    /// What an operation is waiting for after it was multicast.
    fn describe_undelivered(&self, now: Instant) -> String;

    /// The number that this replica's next message gets.
    fn next_message(&self) -> LocalSeq;
    /// How long that message can be, in bytes. Only for a member.
    fn message_limit(&self) -> usize;
    /// Whether a message of this replica may be waiting for a later slice. It is not lost then, and repeating it would only
    /// add work.
    fn waits_for_slice(&self, local: LocalSeq) -> bool;

    /// The time that a majority of the clocks has reached, in milliseconds since 1970. None unless this replica is caught up.
    fn calendar(&self, now: Instant) -> Option<u64>;
    /// The time from which a call counts, in the same unit. None unless a majority of the clocks agrees.
    fn time_of_call(&self, now: Instant) -> Option<u64>;

    /// Whether the last write to the log did not fit on the disk.
    fn disk_is_full(&self) -> bool;
    /// Whether the last body file did not fit on the disk.
    fn cannot_spill(&self) -> bool;
}
