//! Replicas whose states differ.

use std::collections::BTreeSet;

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use super::words::named;
use crate::net::proto::Comparison;

fn comparisons(answers: &[Answer]) -> impl Iterator<Item = &Comparison> {
    told(answers).filter_map(|status| status.comparison.as_ref())
}

/// Whether replicas differ, and no majority agrees.
pub(crate) fn states_differ(answers: &[Answer]) -> bool {
    comparisons(answers).any(|it| it.no_majority)
}

pub(super) fn diagnose(answers: &[Answer]) -> impl Iterator<Item = Finding> {
    let alarm = states_differ(answers).then(|| {
        Finding::new(
            Severity::Critical,
            "states_differ",
            "The states of the replicas differ, and no majority agrees",
            "Jobs can run twice or never, and nothing is repaired. Start any replica that is down, with its data. If all \
             run, see 'ftqueue check-replicas --help'.",
        )
    });
    alarm.into_iter().chain(differed(answers))
}

fn differed(answers: &[Answer]) -> Option<Finding> {
    let standings = comparisons(answers).flat_map(|it| &it.standings);
    let ids: BTreeSet<_> =
        standings.filter(|it| it.differed_since_start).map(|it| it.replica).collect();
    (!ids.is_empty()).then(|| {
        Finding::new(
            Severity::Warning,
            "state_differed",
            format!("The state of {} differed from that of a majority", named(&Vec::from_iter(ids))),
            "Such a replica repairs itself, but may have given wrong responses. Save the folder differed-* in its data \
             directory, test its memory, and report a bug. Its next restart ends this warning.",
        )
    })
}
