//! How much a call of `Queues` may ask for. The API refuses what is more; no replica decodes it.

/// The longest name of a queue, in bytes. The shortest has one.
pub const MAX_NAME: usize = 100;
/// The most items of a push.
pub const MAX_ITEMS: usize = 100;
/// The most leases or ids in a call.
pub const MAX_IDS: usize = 100;
/// The most names in a receive.
pub const MAX_NAMES: usize = 8;
/// The longest body of an item, in bytes.
pub const MAX_BODY: usize = 1 << 20;
/// The longest request of a push, in bytes: the longest body, with room for its headers and the names.
pub const MAX_PUSH: usize = MAX_BODY + (8 << 10);
/// The most headers of an item, and their bytes in all, keys and values.
pub const MAX_HEADERS: usize = 16;
/// See [`MAX_HEADERS`].
pub const MAX_HEADER_BYTES: usize = 4 << 10;
/// The longest error that is kept of a failed attempt, in bytes.
pub const MAX_ERROR: usize = 1_000;
/// How long a lease may be, in seconds.
pub const LEASE: std::ops::RangeInclusive<u32> = 1..=12 * 3_600;
/// The longest delay of a retry, in seconds.
pub const MAX_DELAY: u32 = 12 * 3_600;
/// The most queues or items of one page, and the most items that one operation touches.
pub const MAX_TOUCHED: usize = 1_000;
/// How many bytes of items an answer has at most, unless it has a single item.
pub const MAX_ANSWER: usize = 1 << 20;

/// The lease of a queue that nobody has set, in seconds.
pub const DEFAULT_LEASE: u32 = 60;
/// The attempts of an item in a queue that nobody has set.
pub const DEFAULT_ATTEMPTS: u32 = 20;
/// The longest delay of a retry that nobody has set, in seconds. The first one is 1 s; each is twice the one before.
pub const LONGEST_DEFAULT_DELAY: u32 = 600;
