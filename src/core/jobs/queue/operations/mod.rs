//! What each operation does.
//!
//! ```text
//! execute        where each operation begins
//! store          a push or a commit
//! acks           what their acks take away
//! new_items      what their keys decide
//! versions       which items a new one replaces, at once or after their attempts
//! publish        a call that publishes
//! subscriptions  queues subscribe to topics
//! leases         receives, acks and releases
//! by_id          acks, renewals and releases of items that are named by their ids
//! save           a job saves its place, starts children and waits
//! results        what children give to their parents
//! parents        how parents count their children, and wake
//! signals        a job gets a signal
//! handlers       a job that dies gets its failure handler
//! moves          items that go to another queue
//! letters        when dead items go to their dead-letter queue
//! manage         settings, retries, cancellations and removals
//! duplicates     which dead jobs stay, because their keys were used since
//! superseded     which dead jobs no longer answer for their keys
//! pause_all      a restored cluster that begins paused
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
mod duplicates;
mod execute;
mod handlers;
mod labelled;
mod leases;
mod letters;
mod listing;
mod manage;
pub(super) mod moves;
mod new_items;
mod parents;
mod pause_all;
mod publish;
mod refills;
mod results;
mod retries;
mod save;
mod schedules;
mod signals;
mod store;
mod subscriptions;
mod superseded;
mod test_server;
mod timers;
mod versions;
