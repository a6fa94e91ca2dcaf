//! Pieces of sentences.

use crate::model::types::{ReplicaId, in_words};

pub(super) const SMALL_QUEUES_GO_ON: &str = "Small queues still take pushes.";

/// Such as "replicas 1 and 2".
pub(super) fn named(ids: &[u32]) -> String {
    let id = |id: &u32| ReplicaId(u8::try_from(*id).unwrap_or(u8::MAX));
    in_words(&Vec::from_iter(ids.iter().map(id)))
}

/// A text with a capital.
pub(super) fn sentence(text: &str) -> String {
    let mut rest = text.chars();
    rest.next().map_or_else(String::new, |first| first.to_uppercase().chain(rest).collect())
}

/// A duration in its largest unit.
pub(crate) fn time(milliseconds: u64) -> String {
    let seconds = milliseconds / 1_000;
    match seconds {
        0..10 => format!("{seconds}.{} s", milliseconds % 1_000 / 100),
        10..120 => format!("{seconds} s"),
        120..7_200 => format!("{} min", seconds / 60),
        7_200..172_800 => format!("{} h", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}
