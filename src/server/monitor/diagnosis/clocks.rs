//! Whether the replicas' wall clocks agree.

use std::time::Duration;

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use crate::net::proto::StatusResponse;

/// From this difference on, in milliseconds, a person is warned.
const DIFFERENT: u64 = 1_000;

/// None if the clocks agree.
pub(super) fn diagnose(answers: &[Answer]) -> Option<Finding> {
    let clocks = told(answers).map(clocks).max_by_key(Vec::len)?;
    let (middle, reference) = *clocks.get((clocks.len() - 1) / 2)?;
    let differing = clocks.iter().filter(|(offset, _)| offset.abs_diff(middle) >= DIFFERENT);
    let differing = differing.map(|(offset, id)| {
        let seconds = offset.abs_diff(middle).saturating_add(500) / 1_000;
        let by = humantime::format_duration(Duration::from_secs(seconds));
        format!("replica {id} is {by} {}", if *offset > middle { "ahead" } else { "behind" })
    });
    let differing: Vec<_> = differing.collect();
    (!differing.is_empty()).then(|| {
        Finding::new(
            Severity::Warning,
            "clocks",
            format!("The clocks differ: compared with replica {reference}, {}", differing.join(" and ")),
            "Delays, times to live and schedules go by the majority, and are refused if no majority agrees within 5 s. Set \
             the clocks, for example with NTP.",
        )
    })
}

/// The clocks that one replica knows, as offsets from its own and ids, the earliest first.
fn clocks(status: &StatusResponse) -> Vec<(i64, u32)> {
    let peers = status.peers.iter().filter_map(|peer| Some((peer.clock_offset_ms?, peer.replica)));
    let mut clocks: Vec<_> = peers.chain([(0, status.replica)]).collect();
    clocks.sort_unstable();
    clocks
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::Peer;

    /// What is said if replica 0 sees these offsets of the others.
    fn said(offsets: [Option<i64>; 2]) -> String {
        let peer =
            |(replica, clock_offset_ms)| Peer { replica, clock_offset_ms, ..Peer::default() };
        let peers = (1..).zip(offsets).map(peer).collect();
        let status = StatusResponse { peers, ..StatusResponse::default() };
        diagnose(&[(String::new(), Ok(status))]).map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn the_clock_that_differs_from_the_others_is_named() {
        assert_eq!(said([Some(400), Some(-400)]), "");
        assert_eq!(said([None, None]), "");
        assert!(said([Some(3), Some(89_990)]).contains("replica 1, replica 2 is 1m 30s ahead."));
        assert!(said([Some(7_000), Some(7_001)]).contains("replica 1, replica 0 is 7s behind."));
        assert!(said([Some(-7_000), None]).contains("replica 1, replica 0 is 7s ahead."));
    }
}
