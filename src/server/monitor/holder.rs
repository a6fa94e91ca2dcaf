//! Which queue holds the memory or the disk, as far as a caller may know.

use super::viewer::Viewer;
use crate::core::jobs::queue::{Family, HeldFor, Holder};
use crate::net::proto;
use crate::server::callers::Right;

/// A queue is named if it holds at least this part of what all queues hold.
const LARGE: u64 = 10;

/// The message for the queue that holds the most of `total_bytes`.
pub(super) fn holder(
    largest: Option<&Holder>,
    family: Option<&Family>,
    total_bytes: u64,
    small_queues_fit: bool,
    viewer: &Viewer,
) -> proto::Holder {
    let largest = largest.filter(|it| it.bytes >= total_bytes / LARGE);
    let least = largest.map_or(total_bytes / LARGE, |it| 2 * it.bytes);
    let family = family.filter(|(_, bytes)| *bytes >= least && viewer.sees_all());
    let (prefix, prefix_bytes) = family.cloned().unwrap_or_default();
    let nobody =
        proto::Holder { total_bytes, small_queues_fit, prefix, prefix_bytes, ..Default::default() };
    let Some(largest) = largest else { return nobody };
    let states = ["ready", "leased", "delayed", "dead"].into_iter().zip(largest.items);
    let main = states.filter(|(_, count)| *count > 0).max_by_key(|(_, count)| *count);
    let is_visible = viewer.has(Right::Any, &largest.name);
    let parent = largest.parent.filter(|(_, bytes)| *bytes >= largest.bytes / LARGE);
    let (parent_id, parent_bytes) =
        parent.filter(|_| viewer.has(Right::Read, &largest.name)).unwrap_or_default();
    let held_for = match largest.held_for {
        Some(HeldFor::Flows) => "flows",
        Some(HeldFor::Signals) => "signals",
        Some(HeldFor::GroupRate) => "group_rate",
        Some(HeldFor::KeptKeys) => "kept_keys",
        Some(HeldFor::KeyWindow) => "key_window",
        Some(HeldFor::Annotations) => "annotations",
        Some(HeldFor::DeadLetters) => "dead_letters",
        None => "",
    };
    proto::Holder {
        held_for: held_for.to_owned(),
        parent_id,
        parent_bytes,
        queue_bytes: largest.bytes,
        queue: if is_visible { largest.name.to_string() } else { String::new() },
        state: main.map(|(state, _)| state.to_owned()).unwrap_or_default(),
        paused: largest.paused,
        ..nobody
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_parent_is_named_if_its_results_are_a_tenth_of_its_queue() {
        for (bytes, is_named) in [(99, false), (100, true)] {
            let largest = Holder {
                name: "mail".into(),
                items: [0, 0, 1, 0],
                paused: false,
                bytes: 1_000,
                parent: Some((7, bytes)),
                held_for: None,
            };
            let memory_holder = Some(holder(Some(&largest), None, 1_000, true, &Viewer(None)));
            let advice = crate::server::monitor::diagnosis::memory_advice(&proto::Usage {
                memory_holder,
                ..Default::default()
            });
            assert_eq!(advice.contains("'ftqueue purge mail --id 7'"), is_named, "{advice}");
        }
    }

    #[test]
    fn a_queue_with_a_tenth_is_named_with_its_main_state() {
        for (items, bytes, expected) in [
            ([9, 1, 0, 8], 100, ("mail", "ready", 100)),
            ([1, 2, 0, 0], 100, ("mail", "leased", 100)),
            ([1, 0, 2, 0], 100, ("mail", "delayed", 100)),
            ([1, 1, 1, 2], 900, ("mail", "dead", 900)),
            ([0; 4], 100, ("mail", "", 100)),
            ([9, 0, 0, 0], 99, ("", "", 0)),
        ] {
            let largest = Holder {
                name: "mail".into(),
                items,
                paused: false,
                bytes,
                parent: None,
                held_for: None,
            };
            let told = holder(Some(&largest), None, 1_000, true, &Viewer(None));
            assert_eq!((&*told.queue, &*told.state, told.queue_bytes), expected);
        }
    }
}
