//! Which replicas a cluster has, by what they say, and what an operator must know about a change of that.

use std::collections::BTreeSet;

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use super::trouble::{Trouble, Troubles};
use super::words::sentence;
use crate::net::proto::{Configuration, StatusResponse};

/// The latest list that one of these replicas knows.
pub(crate) fn latest<'a>(
    told: impl IntoIterator<Item = &'a StatusResponse>,
) -> Option<&'a Configuration> {
    let lists = told.into_iter().filter_map(|it| Some((it.configuration.as_ref()?, it.serving)));
    Some(lists.max_by_key(|(list, serving)| (list.number, list.in_force, *serving))?.0)
}

/// The ids of the replicas that vote. Those that leave do so for as long as others only join.
pub(super) fn voters(answers: &[Answer]) -> BTreeSet<u32> {
    let Some(list) = latest(told(answers)) else {
        let replicas =
            told(answers).filter(|it| it.reason != "JOINING").map(|it| it.peers.len() + 1);
        return (0..).take(replicas.max().unwrap_or(0)).collect();
    };
    let some_join = list.places.iter().any(|place| place.role == "joining");
    let votes = |role: &str| role == "voter" || role == "leaving" && some_join;
    list.places.iter().filter(|place| votes(&place.role)).map(|place| place.replica).collect()
}

/// Whether the process that answered is no voter, but waits to be one or was one.
pub(super) fn is_apart(status: &StatusResponse, voters: &BTreeSet<u32>) -> bool {
    ["JOINING", "REMOVED"].contains(&status.reason.as_str())
        || !status.serving && !voters.contains(&status.replica)
}

/// How many of the endpoints count for a majority.
pub(crate) fn counted(answers: &[Answer]) -> usize {
    let voters = voters(answers);
    let counted = answers.len() - told(answers).filter(|it| is_apart(it, &voters)).count();
    // Endpoints that are silent may be those of removed machines.
    match latest(told(answers)) {
        Some(list) if list.number > 1 => counted.min(voters.len()),
        _ => counted,
    }
}

/// Whether a place in this state copies what it missed.
pub(super) fn is_catching_up(state: &str) -> bool {
    ["recovering", "catching_up", "fetching_bodies"].contains(&state)
}

/// That the list is being changed, if it is, and which new replicas the change waits for.
pub(super) fn diagnose(answers: &[Answer]) -> Option<Finding> {
    let list = latest(told(answers)).filter(|list| !list.in_force)?;
    let mut troubles = Troubles::default();
    for place in list.places.iter().filter(|place| place.role == "joining") {
        match place.state.as_str() {
            "unheard" => troubles.add(Trouble::Down, place.replica),
            "unable" => troubles.add(Trouble::Unable, place.replica),
            state if is_catching_up(state) => troubles.add(Trouble::Behind, place.replica),
            _ => {}
        }
    }
    let remedy = troubles.remedy().map(|(remedy, _)| format!("{remedy}."));
    let severity = if remedy.is_some() { Severity::Warning } else { Severity::Note };
    let advice = format!("Configuration {} is not in force yet.", list.number);
    let finding =
        Finding::new(severity, "configuration", "The list of replicas is being changed", advice)
            .and((!troubles.is_empty()).then(|| format!("{}.", sentence(&troubles.matter()))));
    Some(finding.and(remedy).and(["'ftqueue replicas list' shows how far the change is."]))
}
