//! What each operation does.
//!
//! ```text
//! execute        where each operation begins
//! store          a push or a commit
//! acks           what their acks take away
//! new_items      what their keys decide
//! publish        a call that publishes
//! subscriptions  queues subscribe to topics
//! leases         receives, acks and releases
//! by_id          acks, renewals and releases of items that are named by their ids
//! save           a job saves its place, starts children and waits
//! results        what children give to their parents
//! parents        how parents count their children, and wake
//! signals        a job gets a signal
//! life           what follows a death: children, handlers, turns, retries and removals
//! frozen         the same in release 0.6.0, for old logs and a held upgrade
//! moves          items that go to another queue
//! letters        when dead items go to their dead-letter queue
//! manage         settings, removals and keys
//! restored       how a restored cluster begins
//! labelled       the seven calls for integers
//! listing        the calls that only look
//! schedules      schedules, and their firing
//! timers         what ends by itself
//! refills        the slots of rates
//! test_server    what differs in a test server
//! actions        what the timeline shows of a call
//! changes        what the audit log shows of a call
//! ```

mod acks;
mod actions;
mod by_id;
mod changes;
mod execute;
mod frozen;
mod labelled;
mod leases;
mod letters;
pub(super) mod life;
mod listing;
mod manage;
pub(super) mod moves;
mod new_items;
mod parents;
mod publish;
mod refills;
mod restored;
mod results;
mod save;
pub(super) mod schedules;
mod signals;
mod store;
mod subscriptions;
mod test_server;
mod timers;
