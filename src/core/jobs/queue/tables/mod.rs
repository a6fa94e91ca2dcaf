//! What the state keeps across its queues. Each table knows only itself.
//!
//! ```text
//! queues         the queues, by their ids
//! rankings       which queues hold the most, or are due next
//! schedules      the schedules
//! subscriptions  which queues subscribe to which topics
//! untold         what parents have yet to learn about their children
//! uploads        operations that come in pieces
//! ```

pub(super) mod queues;
pub(super) mod rankings;
pub(super) mod schedules;
pub(super) mod subscriptions;
pub(super) mod untold;
pub(super) mod uploads;
