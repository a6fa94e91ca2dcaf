//! What the state keeps across its queues. Each table knows only itself.
//!
//! ```text
//! queues         the queues, by their ids
//! agenda         the jobs that may be able to go on in their life cycle
//! holdings       what each prefix holds
//! overdrafts     what each prefix has grown beyond its lines
//! quotas         what prefixes and callers can hold
//! rankings       which queues hold the most, or are due next
//! schedules      the schedules
//! subscriptions  which queues subscribe to which topics
//! tries          which leases the latest receives got
//! untold         what parents have yet to learn about their children
//! uploads        operations that come in pieces
//! ```

pub(super) mod agenda;
pub(super) mod holdings;
pub(super) mod overdrafts;
pub(super) mod queues;
pub(super) mod quotas;
pub(super) mod rankings;
pub(super) mod schedules;
pub(super) mod subscriptions;
pub(super) mod tries;
pub(super) mod untold;
pub(super) mod uploads;
