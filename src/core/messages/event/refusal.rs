//! Why a call was not executed, or not answered.

use std::time::Duration;

use crate::model::types::ReplicaId;

/// Why a replica did not answer a call with an executed operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// The limit of waiting calls is reached. Nothing was executed.
    Overloaded {
        /// That limit.
        limit: usize,
    },
    /// More bytes wait to be multicast than can leave in time. Nothing was executed.
    Backlogged {
        /// How many bytes can wait, at the present speed of the ring.
        limit: usize,
    },
    /// Storage has no space left, and every operation needs some. Nothing was executed.
    StorageFull,
    /// No majority of the replicas has disk space for more items. Nothing was executed.
    DisksShort {
        /// The replicas whose disks are nearly full, in id order.
        replicas: Vec<ReplicaId>,
    },
    /// The call's deadline came first.
    DeadlineExceeded {
        /// Whether the operation was multicast. If so, it may have been executed, or may still be.
        sent: bool,
        /// How long the call waited.
        waited: Duration,
        /// What was being waited for, for people: lower case, no full stop.
        waiting_for: String,
    },
    /// This replica cannot answer.
    Unavailable {
        /// Why.
        reason: Unavailable,
        /// Whether the operation was multicast. If so, it may have been executed, or may still be.
        sent: bool,
        /// Details of the reason, for people: lower case, no full stop.
        detail: String,
    },
}

/// Why a replica cannot answer at all.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Unavailable {
    /// It is in no view (yet).
    NoView,
    /// It cannot reach a majority of replicas that can take part.
    NoMajority {
        /// The replicas that it reaches, itself included, in id order.
        reachable: Vec<ReplicaId>,
    },
    /// It is stopping.
    ShuttingDown,
    /// It no longer belongs to the cluster.
    Removed,
    /// Some replicas may not know the operation yet.
    UpgradeUnderWay {
        /// Which, in id order.
        waiting_for: Vec<ReplicaId>,
        /// Whether this replica holds the upgrade, which can last for days.
        is_held: bool,
    },
    /// The call needs the time of day, and no majority of the clocks agrees on it.
    ClocksDiffer,
}
