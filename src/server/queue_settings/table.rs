//! One row for each setting, in the order in which people see them.

use super::value::Field;
use super::{Kind, Setting};

const NO_LIMIT: &str = "no limit";

/// The row of this field of `SetQueueRequest`, without its texts.
macro_rules! field {
    (policy.$name:ident, $kind:ident) => {
        field!(
            $name,
            $kind,
            true,
            |it| it.policy.as_ref()?.$name,
            it.policy.get_or_insert_default().$name
        )
    };
    ($name:ident, $kind:ident) => {
        field!($name, $kind, false, |it| it.$name, it.$name)
    };
    ($name:ident, $kind:ident, $in_policy:literal, |$it:ident| $read:expr, $written:expr) => {
        Setting {
            name: stringify!($name),
            in_policy: $in_policy,
            kind: Kind::$kind,
            is_limit: false,
            label: "",
            shown: "{}",
            off: "",
            help: "",
            phrase: "",
            get: |$it| $read.as_ref().map(Field::value),
            set: |$it, value| Field::of(value).map(|value| $written = Some(value)).is_some(),
        }
    };
}

pub(crate) static SETTINGS: &[Setting] = &[
    Setting { label: "Paused", shown: "yes", ..field!(paused, Switch) },
    Setting {
        is_limit: true,
        label: "Lease",
        help: "Visibility timeout: how long a worker has a job before another one gets it, from 1s to 12h; 1m in a new queue",
        phrase: "lease {}",
        ..field!(lease_duration, Delay)
    },
    Setting {
        is_limit: true,
        label: "Max attempts",
        off: NO_LIMIT,
        help: "After how many failed attempts a job is dead; 0 for never; 20 in a new queue",
        phrase: "{} attempts",
        ..field!(max_attempts, Count)
    },
    Setting {
        is_limit: true,
        label: "Max jobs",
        off: NO_LIMIT,
        help: "Max jobs, for backpressure: refuse jobs beyond this many, in all states; 0 for no limit",
        phrase: "at most {} jobs",
        ..field!(policy.max_items, Count)
    },
    Setting {
        is_limit: true,
        label: "Max bytes",
        off: NO_LIMIT,
        help: "Refuse jobs beyond this size of all bodies and headers, such as 500MB; 0 for no limit",
        phrase: "at most {}",
        ..field!(policy.max_bytes, Size)
    },
    Setting {
        is_limit: true,
        label: "Concurrency limit",
        off: NO_LIMIT,
        help: "Concurrency limit: max running jobs, across all workers; 0 for no limit",
        phrase: "{} at a time",
        ..field!(policy.max_leased, Count)
    },
    Setting {
        is_limit: true,
        label: "Concurrency per group",
        off: NO_LIMIT,
        help: "Concurrency limit of each group; 0 for no limit. 1 in a new queue, which keeps each group in order",
        phrase: "{} at a time per group",
        ..field!(policy.max_leased_per_group, Count)
    },
    Setting {
        is_limit: true,
        label: "Rate limit",
        off: NO_LIMIT,
        help: "Rate limit for starting jobs, such as 10/s, 100/min, 1/10s or 500/day; 0 for no limit",
        phrase: "rate {}",
        ..field!(policy.rate, Rate)
    },
    Setting {
        is_limit: true,
        label: "Rate limit per group",
        off: NO_LIMIT,
        help: "Rate limit of each group, such as 10/s or 500/day; 0 for no limit. Jobs without a group are exempt",
        phrase: "rate {} per group",
        ..field!(policy.rate_per_group, Rate)
    },
    Setting {
        label: "Wakes",
        shown: "exempt from the rate limit per group",
        help: "Do not count it against --rate-per-group when a job wakes from a wait for its children or a signal, or from a sleep",
        phrase: "wakes exempt",
        ..field!(policy.exempt_wakes, Switch)
    },
    Setting {
        label: "Keep arguments",
        shown: "their first 200 bytes",
        off: "off",
        help: "Keep the first 200 bytes of each finished job's body in the job history",
        phrase: "arguments kept",
        ..field!(policy.keep_arguments, Switch)
    },
    Setting {
        is_limit: true,
        label: "First retry delay",
        help: "The delay after the first failed attempt, from 1s to 12h; 1s in a new queue. It doubles with each further one",
        phrase: "retries after {}",
        ..field!(policy.retry_delay, Delay)
    },
    Setting {
        is_limit: true,
        label: "Max retry delay",
        help: "The longest delay of the exponential backoff, from 1s to 12h; 10m in a new queue",
        ..field!(policy.max_retry_delay, Delay)
    },
    Setting {
        label: "Retry jitter",
        help: "Lengthen each retry delay by a random part, up to half",
        ..field!(policy.retry_jitter, Switch)
    },
    Setting {
        label: "Keys are kept",
        help: "Also skip a job while one with its key runs, and for this long after that one is done; 0s to turn it off",
        phrase: "keys kept for {}",
        ..field!(policy.keep_keys, Time)
    },
    Setting {
        label: "Key window",
        shown: "{} from the push",
        help: "Skip a job for this long after one with its key was sent, and no longer; it overrides --keep-keys; 0s to turn it off",
        phrase: "key window {}",
        ..field!(policy.key_window, Time)
    },
    Setting {
        label: "Dead-letter queue",
        off: "none",
        help: "Dead-letter queue: move a job there when its last attempt fails, or its worker gives it up",
        phrase: "dead-letter queue {}",
        ..field!(policy.dead_queue, Queue)
    },
    Setting {
        label: "Dead jobs are kept",
        off: "until they are removed",
        help: "Remove dead jobs after this time; 0s to keep them forever",
        phrase: "dead jobs kept for {}",
        ..field!(policy.keep_dead, Time)
    },
    Setting {
        label: "Any job is removed after",
        off: NO_LIMIT,
        help: "Remove jobs this long after they were sent, in any state, also those that already wait; 0s to turn it off",
        phrase: "jobs removed after {}",
        ..field!(policy.max_age, Time)
    },
    Setting {
        label: "Deleted if idle for",
        off: NO_LIMIT,
        help: "Delete the queue with its jobs once no worker has used it for this long; 0s to turn it off",
        phrase: "deleted if idle for {}",
        ..field!(policy.max_idle, Time)
    },
];
