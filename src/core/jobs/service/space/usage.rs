//! How full a replica is, for `ftqueue status` and the metrics.

use crate::core::jobs::service::{Cluster, Service};

/// How full a replica is, and how far its long tasks are. All amounts are in bytes.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Usage {
    /// The memory that it can use.
    pub memory: u64,
    /// What queues and items count for.
    pub items_memory: u64,
    /// Beyond this, pushes to large queues are refused.
    pub items_memory_limit: u64,
    /// Whether that follows from the disks, and not from the memory.
    pub disks_lower_limit: bool,
    /// The size of its file system; 0 until that is known.
    pub disk_size: u64,
    /// What is free of that.
    pub disk_free: u64,
    /// With less free, the disk is short.
    pub disk_reserve: u64,
    /// Whether it is, or writes fail although it is not.
    pub disk_is_short: bool,
    /// The long bodies of all items.
    pub body_bytes: u64,
    /// Those among them that are in memory.
    pub loose_bytes: u64,
    /// How many it has neither in memory nor in a file.
    pub missing_bodies: u64,
    /// Their bytes.
    pub missing_bytes: u64,
    /// How many of the missing ones no replica has. The protocol fills in this field and the next two.
    pub lost_bodies: u64,
    /// How many bodies it has found damaged since it started.
    pub damaged_bodies: u64,
    /// Whether it still fetches or stores bodies that were missing.
    pub is_healing: bool,
    /// How far a check of all bodies is. The runtime fills this in.
    pub check_percent: Option<u8>,
    /// How far its copy of another replica's log is, or else the fetching of missing bodies: 0 to 100. The protocol fills this in.
    pub copy_percent: Option<u8>,
    /// How far a snapshot is. The runtime fills this in.
    pub snapshot_percent: Option<u8>,
    /// How far a backup is. The runtime fills this in.
    pub backup_percent: Option<u8>,
}

impl Service {
    pub(in crate::core::jobs::service) fn usage(&self, cluster: &impl Cluster) -> Usage {
        let (bodies, space) =
            (self.state.queues.bodies(), self.space_usage.space.unwrap_or_default());
        let (items_memory, items_memory_limit) = self.state.queues.fill();
        Usage {
            memory: self.config.memory,
            items_memory,
            items_memory_limit,
            disks_lower_limit: self.state.queues.disk_limit().is_some(),
            disk_size: space.size,
            disk_free: space.free,
            disk_reserve: self.reserve(),
            disk_is_short: self.disk_is_short(cluster) || cluster.disk_is_full(),
            body_bytes: bodies.bytes(),
            loose_bytes: bodies.loose_bytes(),
            missing_bodies: bodies.missing().len() as u64,
            missing_bytes: bodies.missing_bytes(),
            ..Usage::default()
        }
    }
}
