//! Whether a replica can answer calls, and why not.

/// Whether a replica can answer calls.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Readiness {
    /// It can.
    Ready,
    /// It cannot. Why, for programs and for people: lower case, no full stop.
    NotReady(Reason, String),
}

/// Why a replica cannot answer calls, for programs.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Reason {
    /// It has just started.
    Starting,
    /// It is stopping.
    Stopping,
    /// Its disk is full, or nearly so.
    StorageFull,
    /// Its memory is too small for the queues that the others hold.
    MemoryFull,
    /// Its disk does not finish a write.
    DiskStalled,
    /// Its disk is new, and it waits until all replicas are there for the cluster's first start.
    FirstStart,
    /// Its disk was lost, and it recovers from the others.
    Recovering,
    /// It does not reach a majority that can take part.
    NoMajority,
    /// The replicas are changing to another view.
    ChangingView,
    /// It is behind the others, and learns what they delivered.
    CatchingUp,
    /// It is in no view, and waits to be added to one.
    NoView,
    /// It delivered what the others did not.
    Diverged,
    /// It and another replica were restored from different backups.
    OtherBackup,
    /// The same operations gave it another state than a majority has.
    StateDiffers,
    /// Another process has its id.
    IdInUse,
    /// Its directory is empty, and it waits for a new cluster, or to be added to the list of one.
    Joining,
    /// It no longer belongs to the cluster.
    Removed,
}

impl Reason {
    /// Its name in the API, which does not change.
    pub fn name(self) -> &'static str {
        match self {
            Self::Starting => "STARTING",
            Self::Stopping => "SHUTTING_DOWN",
            Self::StorageFull => "STORAGE_FULL",
            Self::MemoryFull => "MEMORY_FULL",
            Self::DiskStalled => "DISK_STALLED",
            Self::FirstStart => "FIRST_START",
            Self::Recovering => "RECOVERING",
            Self::NoMajority => "NO_MAJORITY",
            Self::ChangingView => "CHANGING_VIEW",
            Self::CatchingUp => "CATCHING_UP",
            Self::NoView => "NO_VIEW",
            Self::Diverged => "DIVERGED",
            Self::OtherBackup => "OTHER_BACKUP",
            Self::StateDiffers => "STATE_DIFFERS",
            Self::IdInUse => "ID_IN_USE",
            Self::Joining => "JOINING",
            Self::Removed => "REMOVED",
        }
    }
}
