//! Why a call was not executed, or not answered.

use std::time::Duration;

use crate::types::ReplicaId;

/// Why a replica did not answer a call with an executed operation.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Refusal {
    /// As many calls wait as may. Nothing was executed.
    Overloaded {
        /// How many may wait.
        limit: usize,
    },
    /// More bytes wait to be multicast than can leave in time. Nothing was executed.
    Backlogged {
        /// How many bytes can wait, at the present speed of the ring.
        limit: usize,
    },
    /// Storage has no room left, and every operation takes some. Nothing was executed.
    StorageFull,
    /// No majority of the replicas has room on its disks for more items. Nothing was executed.
    DisksShort {
        /// The replicas whose disks are nearly full, in id order.
        replicas: Vec<ReplicaId>,
    },
    /// The call's deadline came first.
    DeadlineExceeded {
        /// Whether the operation was multicast: then it may be executed still, or was.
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
        /// Whether the operation was multicast: then it may be executed still, or was.
        sent: bool,
        /// More of the reason, for people: lower case, no full stop.
        detail: String,
    },
}

/// Why a replica cannot answer at all.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Unavailable {
    /// It is in no view (yet).
    NoView,
    /// It cannot reach a majority of the replicas, or not one that can take part.
    NoMajority {
        /// Whom it reaches, itself included, in id order.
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
    },
    /// The call counts from now, and no majority of the clocks agrees on when that is.
    ClocksDiffer,
}
