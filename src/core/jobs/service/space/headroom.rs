//! What the protocol must know about this replica's memory and disk.

use crate::core::jobs::service::Service;
use crate::core::messages::event::Reason;

/// Whether a replica has space.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Headroom {
    /// Why it leaves the view to the others, if it does: [`Reason::StorageFull`] or [`Reason::MemoryFull`].
    pub(crate) lack: Option<Reason>,
    /// Whether it has space for the entries that it lacks.
    pub(crate) can_learn: bool,
    /// Whether it must catch up by a copy: the entries that it missed for lack of space would fill it again.
    pub(crate) needs_copy: bool,
    /// Whether less than the reserve of its disk is free.
    pub(crate) is_short: bool,
    /// Whether it is short, but so are the others, and the next snapshot still leaves space for acks.
    pub(crate) shares_shortage: bool,
    /// How many bytes a new body file can take. The log keeps a quarter of its reserve: without space for acks, nothing drains.
    pub(crate) for_file: u64,
    /// The bytes in body files that a sweep would look at. None until storage has told.
    pub(crate) stored: Option<u64>,
    /// How many bytes the log can take between two snapshots. It is less on a small disk.
    pub(crate) for_log: u64,
}

impl Headroom {
    pub(in crate::core::jobs::service) fn of(service: &Service) -> Self {
        let space_usage = &service.space_usage;
        let for_file =
            space_usage.space.map(|it| it.free.saturating_sub(service.log_reserve(it.size) / 4));
        Self {
            lack: space_usage.aside,
            can_learn: space_usage.aside.is_none() || space_usage.learns_to_free,
            needs_copy: space_usage.learns_to_free || space_usage.was_outgrown,
            is_short: space_usage.is_short,
            shares_shortage: space_usage.is_short
                && space_usage.aside.is_none()
                && service.fits_snapshot(),
            for_file: for_file.unwrap_or(u64::MAX),
            stored: space_usage.space.map(|space| space.stored),
            for_log: service.log_reserve(space_usage.space.map_or(u64::MAX, |space| space.size)),
        }
    }
}
