//! What each operation does.
//!
//! ```text
//! store          a push or a commit
//! new_items      what their keys decide
//! versions       which items a new one replaces, at once or after their attempts
//! publish        a call that publishes
//! subscriptions  which queues subscribe to which topics
//! leases         receives, acks and releases
//! by_id          acks, renewals and releases of items that are named by their ids
//! save           a job saves its place, starts children and waits
//! results        what children give to their parents
//! parents        how parents count their children, and wake
//! moves          items that go to another queue
//! letters        when dead items go to their dead-letter queue
//! manage         settings, retries, cancellations and removals
//! labelled       the seven calls for integers
//! listing        the calls that only look
//! schedules      schedules, and their firing
//! timers         what ends by itself
//! refills        the slots of rates
//! uploads        operations that come in pieces
//! ```

mod by_id;
pub(super) mod labelled;
pub(super) mod leases;
mod letters;
pub(super) mod listing;
pub(super) mod manage;
pub(super) mod moves;
mod new_items;
pub(super) mod parents;
mod publish;
pub(super) mod refills;
mod results;
mod save;
pub(super) mod schedules;
pub(super) mod store;
pub(super) mod subscriptions;
pub(super) mod timers;
pub(super) mod uploads;
mod versions;
