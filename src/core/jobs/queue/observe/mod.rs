//! What the monitor, the journal, the metrics and the access check read. Nothing here decides what an operation does.
//!
//! ```text
//! activity   what happened in which queue
//! recorder   what happened to which item
//! actions    what operators did to which queue
//! search     a key, a group or a message, without knowing its queue
//! find       items that match a filter, and what they wait for
//! facts      one queue at one moment
//! stats      all queues, in steps
//! tasks      the jobs of one queue, by task
//! held       the oldest lease of a queue
//! holders    the queue that holds the most memory or disk
//! lookup     the queue of an id or a lease
//! ```

pub(super) mod actions;
pub(super) mod activity;
pub(super) mod facts;
pub(super) mod find;
pub(super) mod held;
pub(super) mod holders;
pub(super) mod lookup;
pub(super) mod recorder;
pub(super) mod search;
pub(super) mod stats;
pub(super) mod tasks;
