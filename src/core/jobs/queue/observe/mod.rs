//! What the monitor, the metrics, the access check and the service read. Nothing here changes the state.
//!
//! ```text
//! search   a key, a group or a message, without knowing its queue
//! find     items that match a filter, and what they wait for
//! job      one job, by its id, its key or its lease
//! facts    one queue at one moment
//! configured  a queue's settings, schedules and subscriptions
//! silent   schedules that skip their firings, or are late
//! demand   how many of its jobs could be running at once
//! stats    all queues, in steps
//! turns    how prefixes share the places of a bounded list
//! tasks    the jobs of one queue, by task
//! tree     the descendants of a job
//! retries  what a retry takes, and what it leaves dead
//! held     the oldest lease of a queue
//! holders  the queue that holds the most memory or disk
//! shares   what each prefix holds
//! lookup   the queue of an id or a lease, and the leases of a try
//! on_disk  what the state takes in a snapshot, and the limit that follows from a disk
//! effects  the running hash of what operations did
//! frozen   what only a held upgrade asks
//! ```

pub(super) mod configured;
mod demand;
mod effects;
pub(super) mod facts;
mod find;
mod frozen;
mod held;
pub(super) mod holders;
pub(super) mod job;
pub(super) mod lookup;
pub(super) mod on_disk;
pub(super) mod retries;
mod search;
pub(super) mod shares;
pub(super) mod silent;
pub(super) mod stalls;
pub(super) mod stats;
pub(super) mod tasks;
pub(super) mod tree;
pub(super) mod turns;
