//! Paths between replicas that lose long datagrams.

use std::collections::{BTreeMap, BTreeSet};

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use super::words::named;
use crate::net::proto::Peer;

/// A finding for each cause.
pub(super) fn diagnose(answers: &[Answer]) -> Vec<Finding> {
    let peers = told(answers).flat_map(|status| &status.peers);
    let mut findings = Vec::new();
    if let Some(bytes) = peers.filter_map(|peer| peer.datagram_limit_bytes).min() {
        let narrow = paths(answers, |peer| peer.datagram_limit_bytes.is_some());
        findings.push(Finding::new(
            Severity::Note,
            "long_datagrams",
            format!("The network drops long datagrams {narrow}"),
            format!(
                "The replicas send shorter ones there, down to {bytes} bytes. This is a little slower: check the MTU of \
                 tunnels and overlays on the way."
            ),
        ));
    }
    let without_offload = paths(answers, |peer| peer.offload_fails);
    if !without_offload.is_empty() {
        findings.push(Finding::new(
            Severity::Note,
            "offload",
            format!("UDP segmentation offload loses datagrams {without_offload}"),
            "The replicas send them one by one there, which takes more processor time. Update the kernel or the network \
             driver, or start the replicas with --no-offload.",
        ));
    }
    findings
}

/// The paths that are affected, in words. Empty if there are none.
fn paths(answers: &[Answer], is_affected: impl Fn(&Peer) -> bool) -> String {
    let mut receivers: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for status in told(answers) {
        for peer in status.peers.iter().filter(|peer| is_affected(peer)) {
            receivers.entry(status.replica).or_default().insert(peer.replica);
        }
    }
    let words = |ids: &BTreeSet<u32>| named(&Vec::from_iter(ids.iter().copied()));
    let all: BTreeSet<_> = receivers.keys().chain(receivers.values().flatten()).copied().collect();
    if !all.is_empty() && receivers.values().flatten().count() == all.len() * (all.len() - 1) {
        return format!("between {}", words(&all));
    }
    let each = receivers.iter().map(|(from, to)| format!("from replica {from} to {}", words(to)));
    each.collect::<Vec<_>>().join(", and ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::StatusResponse;

    /// What is said if these paths are narrow, and offload fails on those.
    fn said(narrow: &[(u32, u32)], offload_fails: &[(u32, u32)]) -> String {
        let answer = |from| {
            let peer = |to| Peer {
                replica: to,
                datagram_limit_bytes: narrow.contains(&(from, to)).then_some(1_232 - 80 * from),
                offload_fails: offload_fails.contains(&(from, to)),
                ..Peer::default()
            };
            let peers = (0..3).filter(|to| *to != from).map(peer).collect();
            let status = StatusResponse { replica: from, peers, ..StatusResponse::default() };
            (String::new(), Ok(status))
        };
        diagnose(&[0, 1, 2].map(answer)).iter().map(Finding::to_string).collect()
    }

    #[test]
    fn each_cause_is_named_with_its_paths() {
        assert_eq!(said(&[], &[]), "");
        let both_ways = said(&[(0, 1), (1, 0)], &[]);
        assert!(both_ways.contains("long datagrams between replicas 0 and 1."), "{both_ways}");
        assert!(both_ways.contains("1152 bytes") && !both_ways.contains("offload"));
        let offload = said(&[], &[(0, 1), (0, 2), (2, 1)]);
        let paths = "from replica 0 to replicas 1 and 2, and from replica 2 to replica 1.";
        assert!(offload.contains(paths) && !offload.contains("MTU"), "{offload}");
    }
}
