//! What holds a deduplication key.

use std::time::Duration;

use crate::cli::queues::flags::options::format_length;
use crate::client::KeyInfo;

/// What holds a key, in words. None if it is free.
pub(crate) fn holders(info: &KeyInfo) -> Option<String> {
    Some(match (info.holder, info.kept_for.map(rounded)) {
        (None, None) => return None,
        (Some(id), None) => format!("job {id} holds it"),
        (None, Some(time)) => format!("its job was done, and it is kept for {time} more"),
        // In a window, that job can be in any state, or gone.
        (Some(id), Some(time)) => format!("job {id} took it, and it is kept for {time} more"),
    })
}

/// Up to whole minutes or hours, if it is long.
fn rounded(time: Duration) -> String {
    let unit = [3_600, 60].into_iter().find(|unit| time.as_secs() >= 2 * unit).unwrap_or(1);
    format_length(Duration::from_secs(time.as_secs().next_multiple_of(unit)))
}
