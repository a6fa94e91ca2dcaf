//! What each operation does.
//!
//! ```text
//! store      a push or a commit
//! leases     receives, acks, releases, removals and retries
//! labelled   the seven calls for integers
//! listing    the calls that only look
//! schedules  schedules, and their firing
//! timers     what ends by itself
//! refills    the slots of rates
//! uploads    operations that come in pieces
//! ```

pub(super) mod labelled;
pub(super) mod leases;
pub(super) mod listing;
pub(super) mod refills;
pub(super) mod schedules;
pub(super) mod store;
pub(super) mod timers;
pub(super) mod uploads;
