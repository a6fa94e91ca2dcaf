//! The numbers of a call. Queues, labels and items all are 64-bit integers, which a newcomer may not expect.

use std::num::IntErrorKind;

use crate::model::operation::QueueId;

/// Reads a queue's id.
///
/// # Errors
/// Says what an id is, and where it comes from.
pub(super) fn queue_id(text: &str) -> Result<QueueId, String> {
    let id = integer(
        text,
        "queues are named by numbers here: `ftqueue create LABEL` prints a queue's id. For a queue with a name, use `ftqueue send NAME BODY`, `receive`, `peek` or `delete`",
    )?;
    if id > 0 { Ok(id) } else { Err("queue ids are numbers from 1".to_owned()) }
}

/// Reads a queue's label.
///
/// # Errors
/// Says what a label is.
pub(super) fn label(text: &str) -> Result<i64, String> {
    integer(
        text,
        "queues are named by numbers here: a label is any 64-bit integer, such as 7. `ftqueue send NAME BODY` creates a queue with a name",
    )
}

/// Reads an item.
///
/// # Errors
/// Says what an item is.
pub(super) fn item(text: &str) -> Result<i64, String> {
    integer(
        text,
        "queues hold numbers: an item is any 64-bit integer, such as the id of a record elsewhere. For text, use `ftqueue send NAME BODY`",
    )
}

fn integer(text: &str, expected: &str) -> Result<i64, String> {
    text.parse().map_err(|error: std::num::ParseIntError| match error.kind() {
        IntErrorKind::PosOverflow | IntErrorKind::NegOverflow => {
            format!("a 64-bit integer lies between {} and {}", i64::MIN, i64::MAX)
        }
        _ => expected.to_owned(),
    })
}
