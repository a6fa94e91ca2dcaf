//! An upgrade that is held, or not finished.

use std::collections::BTreeSet;

use super::answers::{Answer, told};
use super::finding::{Finding, Severity};
use super::words::named;
use crate::model::types::Level;
use crate::net::proto::{StatusResponse, Upgrade};

const KIND: &str = "upgrade";

/// What this release brings only once its upgrade has finished.
pub(crate) const INACTIVE: [&str; 3] =
    ["the libraries of this release", "tasks and topics as the scopes of keys", "private results"];

/// An upgrade after which the cluster still works as an earlier release.
pub(crate) struct Unfinished<'a> {
    pub(crate) active_version: &'a str,
    pub(crate) target_version: &'a str,
    /// Whether a replica that answered holds it.
    pub(crate) is_held: bool,
    pub(crate) waiting_for: Vec<u32>,
}

impl<'a> Unfinished<'a> {
    /// None if it has finished, or if no upgraded replica serves: any other can have an outdated state.
    pub(crate) fn of(answers: &'a [Answer]) -> Option<Self> {
        let serving = || of_latest(answers).filter(|(status, _)| status.serving).map(|(_, it)| it);
        let known = serving().find(|it| !it.active_version.is_empty())?;
        let waiting_for = BTreeSet::from_iter(serving().flat_map(|it| &it.waiting_for).copied());
        finished(answers).is_none().then(|| Self {
            active_version: &known.active_version,
            target_version: &known.target_version,
            is_held: !holders(answers).is_empty(),
            waiting_for: waiting_for.into_iter().collect(),
        })
    }

    pub(crate) fn how_to_finish(&self) -> String {
        if self.waiting_for.is_empty() {
            return "It finishes once all replicas serve.".to_owned();
        }
        format!(
            "To finish it, restart {} with {} and without --hold-upgrade (FTQUEUE_HOLD_UPGRADE){}. That ends the way back.",
            named(&self.waiting_for),
            self.target_version,
            if self.waiting_for.len() > 1 { ", one at a time" } else { "" },
        )
    }
}

fn upgrades(answers: &[Answer]) -> impl Iterator<Item = (&StatusResponse, &Upgrade)> {
    told(answers).filter_map(|status| Some((status, status.upgrade.as_ref()?)))
}

/// Those of the replicas that run the latest release among them. To the others, their own upgrade has finished.
fn of_latest(answers: &[Answer]) -> impl Iterator<Item = (&StatusResponse, &Upgrade)> {
    let level = |upgrade: &Upgrade| Level::of_release(&upgrade.target_version);
    let latest = upgrades(answers).filter_map(|(_, it)| level(it)).max();
    upgrades(answers).filter(move |(_, it)| level(it) == latest)
}

/// The version to which the upgrade has finished, if it has.
fn finished(answers: &[Answer]) -> Option<&str> {
    let (_, upgrade) = of_latest(answers).find(|(_, it)| it.active_version == it.target_version)?;
    Some(&upgrade.active_version)
}

fn holders(answers: &[Answer]) -> Vec<u32> {
    of_latest(answers).filter(|(_, it)| it.holds).map(|(status, _)| status.replica).collect()
}

pub(super) fn diagnose(answers: &[Answer]) -> Option<Finding> {
    if let Some(version) = finished(answers) {
        let earlier = upgrades(answers).filter(|(_, it)| it.target_version != version);
        let earlier = earlier.map(|(status, _)| status.replica);
        if let earlier @ [_, ..] = &Vec::from_iter(earlier)[..] {
            let headline = format!("An earlier release than {version} runs on {}", named(earlier));
            let advice = format!("It cannot read the cluster's state. Install {version} there.");
            return Some(Finding::new(Severity::Warning, KIND, headline, advice));
        }
        let holders = Some(holders(answers)).filter(|it| !it.is_empty())?;
        return Some(Finding::new(
            Severity::Note,
            KIND,
            format!(
                "The hold on {} has no effect: the upgrade to {version} has finished",
                named(&holders)
            ),
            "Only a restore leads back. Remove --hold-upgrade (FTQUEUE_HOLD_UPGRADE).",
        ));
    }
    let upgrade = Unfinished::of(answers)?;
    let Unfinished { active_version, target_version, is_held, .. } = upgrade;
    let state = if is_held { "is held" } else { "has not finished" };
    let advice = format!(
        "The cluster works and stores as {active_version}, so you can still roll back. Not active yet: {}.",
        INACTIVE.join(", ")
    );
    let headline = format!("The upgrade to {target_version} {state}");
    Some(Finding::new(Severity::Note, KIND, headline, advice).and([upgrade.how_to_finish()]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::server::monitor::diagnosis::tests::cluster;

    /// What is said if replica 0 reports this, and the others run 0.6.0.
    fn said(words: &str, active: &str, holds: bool, waiting_for: &[u32]) -> String {
        let mut answers = cluster(words);
        for status in answers.iter_mut().filter_map(|(_, it)| it.as_mut().ok()) {
            let [active_version, target_version] = ["0.6.0"; 2].map(str::to_owned);
            status.upgrade = Some(Upgrade { active_version, target_version, ..Upgrade::default() });
        }
        answers[0].1.as_mut().unwrap().upgrade = Some(Upgrade {
            active_version: active.to_owned(),
            target_version: "0.7.0".to_owned(),
            holds,
            waiting_for: waiting_for.to_vec(),
        });
        diagnose(&answers).map(|it| it.to_string()).unwrap_or_default()
    }

    #[test]
    fn an_unfinished_upgrade_names_the_replicas_that_it_waits_for() {
        let rolling = said("ok ok ok", "0.6.0", false, &[1, 2]);
        assert!(rolling.starts_with("The upgrade to 0.7.0 has not finished. "), "{rolling}");
        assert!(rolling.contains("restart replicas 1 and 2 with 0.7.0"), "{rolling}");
        assert!(said("ok ok ok", "0.6.0", true, &[0]).starts_with("The upgrade to 0.7.0 is held."));
        assert!(said("ok ok down", "0.6.0", false, &[]).ends_with("once all replicas serve."));
    }

    #[test]
    fn no_way_back_is_promised_by_a_new_cluster_or_by_a_replica_that_is_behind() {
        assert_eq!(said("ok ok ok", "", false, &[1]), "");
        assert_eq!(said("behind ok ok", "0.6.0", true, &[0]), "");
        assert_eq!(said("ok down down", "0.7.0", false, &[]), "");
        assert!(
            said("ok down down", "0.7.0", true, &[])
                .starts_with("The hold on replica 0 has no effect")
        );
    }

    #[test]
    fn a_replica_of_an_earlier_release_is_named_once_the_upgrade_has_finished() {
        let said = said("ok behind down", "0.7.0", false, &[]);
        assert!(said.starts_with("An earlier release than 0.7.0 runs on replica 1."), "{said}");
    }
}
