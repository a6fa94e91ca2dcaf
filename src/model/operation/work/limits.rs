//! The limits of the calls of `Queues`. The API refuses a call that exceeds them, and no replica decodes one.

/// The longest name of a queue, a group, a worker or a schedule, and the longest key, in bytes. The shortest has one byte.
pub const MAX_NAME: usize = 100;
/// The most items of a push or a commit.
pub const MAX_ITEMS: usize = 100;
/// The most leases or ids in a call.
pub const MAX_IDS: usize = 100;
/// The most names in a receive, and the most batches in a commit.
pub const MAX_NAMES: usize = 8;
/// The longest body of an item, in bytes.
pub const MAX_BODY: usize = 1 << 20;
/// The longest request of a push, in bytes: the longest body, with room for its headers and the names.
pub const MAX_PUSH: usize = MAX_BODY + (8 << 10);
/// The longest checkpoint of a job, and the longest result of a child, in bytes.
pub const MAX_SAVED: usize = 64 << 10;
/// The most bytes that one save appends to a job's archive: the longest value of a step, with room for its name.
pub const MAX_APPEND: usize = MAX_BODY + (4 << 10);
/// The most bytes of a job's archive.
pub const MAX_ARCHIVE: u64 = 64 << 20;
/// The most pieces of an archive. That is enough for 2,000 appends, because only one that exceeds [`MAX_BODY`] has two.
pub const MAX_PIECES: usize = 2_064;
/// The most names that a wait has besides its first.
pub const MAX_OTHER_NAMES: usize = 7;
/// The longest value of a signal, in bytes.
pub const MAX_SIGNAL: usize = 16 << 10;
/// The most signals that a job has not read.
pub const MAX_SIGNALS: usize = 32;
/// The most bytes of their values.
pub const MAX_SIGNAL_BYTES: usize = 32 << 10;
/// What the name of a failure handler's task has after that of the task that died.
pub const HANDLER: &str = ".on_failure";
/// The longest name of a task that has a handler, in bytes.
pub const MAX_HANDLED: usize = MAX_NAME - HANDLER.len();
/// The most headers of an item.
pub const MAX_HEADERS: usize = 16;
/// The most bytes that the lengths of their keys and values take.
pub const MAX_HEADER_LENGTHS: usize = 2 * 3 * MAX_HEADERS;
/// The bytes that their keys and values can have beside the longest body.
pub const MAX_HEADER_BYTES: usize = 4 << 10;
/// The most bytes of an item's headers and body together.
pub const MAX_PAYLOAD: usize = MAX_BODY + MAX_HEADER_BYTES;
/// The most tasks whose jobs one queue counts by name. Such a name has up to [`MAX_NAME`] bytes.
pub const MAX_TASKS: usize = 200;
/// The most annotations of a queue.
pub const MAX_ANNOTATIONS: usize = 200;
/// The longest key of an annotation, in bytes.
pub const MAX_ANNOTATION_KEY: usize = 1_000;
/// The most bytes of a queue's annotations, keys and values.
pub const MAX_ANNOTATION_BYTES: usize = 64 << 10;
/// The longest error that is kept of a failed attempt, in bytes.
pub const MAX_ERROR: usize = 1_000;
/// The longest traceback, in bytes.
pub const MAX_TRACEBACK: usize = 16_000;
/// The most tracebacks of one call.
pub const MAX_TRACEBACKS: usize = 100;
/// The most bytes of their texts.
pub const MAX_TRACEBACK_BYTES: usize = 64 << 10;
/// The most leases that they name.
pub const MAX_TRACEBACK_LEASES: usize = 1_000;
/// How long a lease may be, in seconds.
pub const LEASE: std::ops::RangeInclusive<u32> = 1..=12 * 3_600;
/// The longest retry delay of a queue, in seconds.
pub const MAX_DELAY: u32 = 12 * 3_600;
/// The longest delay that a worker can ask for when it gives an item back, in seconds: 366 days.
pub const MAX_RELEASE_DELAY: u32 = MAX_KEEP;
/// The longest delay and time to live of an item, in milliseconds: 366 days.
pub const MAX_AHEAD: u64 = MAX_KEEP as u64 * 1_000;
/// How long a queue can keep keys and dead items, in seconds: 366 days.
pub const MAX_KEEP: u32 = 366 * 24 * 3_600;
/// The latest time of the calendar, in milliseconds since 1970: in the year 4199.
pub const LATEST: u64 = 1 << 46;
/// The highest limit of a queue on its items or bytes. A kept answer has 48 bits for it.
pub const MAX_LIMIT: u64 = (1 << 48) - 1;
/// The most prefixes and callers that have quotas.
pub const MAX_QUOTAS: usize = 1_000;
/// The most schedules, of all queues together, without the reserve.
pub const MAX_SCHEDULES: usize = 10_000;
/// The most subscriptions, likewise.
pub const MAX_SUBSCRIPTIONS: usize = 10_000;
/// The most items that one call publishes into queues. A single item reaches all subscriptions of a prefix.
pub const MAX_COPIES: usize = MAX_SUBSCRIPTIONS;
/// The longest cron expression, in bytes.
pub const MAX_CRON: usize = 200;
/// The most bytes of body and headers in a schedule's item.
pub const MAX_SCHEDULED: usize = 32 << 10;
/// The most queues or items of one page, and the most items that one operation touches.
pub const MAX_TOUCHED: usize = 1_000;
/// How many bytes of items an answer has at most, unless it has a single item.
pub const MAX_ANSWER: usize = 1 << 20;

/// The period of a rate that names none, in seconds.
pub const HOUR: u32 = 3_600;
/// A queue's default lease, in seconds.
pub const DEFAULT_LEASE: u32 = 60;
/// A queue's default limit on an item's attempts.
pub const DEFAULT_ATTEMPTS: u32 = 20;
/// The highest such limit.
pub const MAX_ATTEMPTS: u32 = 1_000_000;
/// The default for the longest retry delay, in seconds. The first delay is 1 s; each is twice the one before.
pub const LONGEST_DEFAULT_DELAY: u32 = 600;
/// What the name of a FIFO queue of SQS ends in.
pub const FIFO: &str = ".fifo";
/// How long such a queue remembers a deduplication id, in seconds.
pub const FIFO_WINDOW: u32 = 300;

/// How many unanswered tries a receive can name.
pub const MAX_UNANSWERED: usize = 16;

/// The annotation with which `restore` marks a queue that an override had paused before.
pub(crate) const PAUSED_BEFORE: &str = "ftqueue-paused-before-restore";

/// The annotation with the settings of a queue that some app declares: their names in the API, with a space between two.
pub(crate) const DECLARED_SETTINGS: &str = "ftqueue-declared";

/// No job has this id. `export --remove` lists it first, so that the timeline can tell that removal from a purge.
pub(crate) const EXPORT_MARK: u64 = 0;
