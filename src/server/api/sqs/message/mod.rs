//! Messages and items. What an item has no field for is in headers that begin with `aws.`, which SQS reserves.
//!
//! ```text
//! attributes  message attributes: their checks, their MD5, and their headers
//! celery      the task of a message from Celery
//! sent        a message becomes an item
//! received    an item becomes a message
//! ```

mod attributes;
mod celery;
pub(super) mod received;
pub(super) mod sent;

use md5::{Digest as _, Md5};

use crate::model::text::hex;

/// The header with the attribute `AWSTraceHeader`.
const TRACE: &str = "aws.trace";
/// The headers with a group id and a deduplication id that were too long for an item's group and key.
const GROUP: &str = "aws.group";
const DEDUPLICATION: &str = "aws.deduplication";
/// What stands between the group id and the deduplication id in a key that has both. No id can have it.
const SEPARATOR: char = ' ';

fn md5(bytes: &[u8]) -> String {
    hex(&Md5::digest(bytes))
}
