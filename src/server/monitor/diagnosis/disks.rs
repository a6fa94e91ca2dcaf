//! Disks that are full, or nearly.

use std::collections::BTreeSet;

use super::advice::{disk_advice, who_goes_on};
use super::answers::{Answer, has_member, hears, told, usages};
use super::finding::{Finding, Severity};
use super::share::{NEARLY_FULL, percent};
use super::words::{named, sentence};
use crate::net::proto::Usage;

/// How much is taken of the disk without its reserve, in percent. The disk is short at 100.
pub(crate) fn disk_percent(usage: &Usage) -> Option<u64> {
    if usage.disk_is_short {
        return Some(100);
    }
    let used = usage.disk_size_bytes.saturating_sub(usage.disk_free_bytes);
    let usable = usage.disk_size_bytes.saturating_sub(usage.disk_reserve_bytes);
    percent(used, usable).map(|percent| percent.min(100))
}

pub(super) fn diagnose(answers: &[Answer]) -> impl Iterator<Item = Finding> {
    [short(answers), unseen_limits(answers), filling(answers)].into_iter().flatten()
}

fn short(answers: &[Answer]) -> Option<Finding> {
    let serving = || usages(answers).filter(|(status, _)| status.serving);
    let refuse = serving().any(|(_, it)| it.disks_refuse_pushes());
    let mut ids = BTreeSet::new();
    for (status, usage) in serving() {
        ids.extend(usage.disk_is_short.then_some(status.replica));
        let peers = status.peers.iter().filter(|peer| peer.disk_is_short).map(|peer| peer.replica);
        // What a replica says of itself is newer.
        let unasked = peers.filter(|id| told(answers).all(|other| other.replica != *id));
        // The verdict already names a replica that has left the view for its disk.
        ids.extend(unasked.filter(|id| hears(status, *id) && (refuse || has_member(status, *id))));
    }
    let full = match Vec::from_iter(ids).as_slice() {
        [] if refuse => "The disks are full".to_owned(),
        [] => return None,
        ids => format!("{} full", disks_are(ids)),
    };
    let (severity, headline, advice) = match refuse {
        true => (Severity::Critical, full + "; pushes are refused", "Workers go on."),
        false => (Severity::Warning, full, "Pushes go on while a majority has room."),
    };
    let small_fit =
        serving().all(|(_, it)| it.disk_holder.as_ref().is_some_and(|it| it.small_queues_fit));
    let finding = Finding::new(severity, "disk_full", headline, advice);
    let others = serving().next().filter(|_| refuse && small_fit).map(|(_, it)| who_goes_on(it));
    Some(finding.and(others).and(advice_for_fullest(answers)))
}

/// Writes fail for lack of room, although the file system has far more free than the reserve.
fn unseen_limits(answers: &[Answer]) -> Option<Finding> {
    let limited = usages(answers).filter(|(_, usage)| {
        usage.disk_is_short && usage.disk_free_bytes / 2 > usage.disk_reserve_bytes
    });
    let ids: Vec<_> = limited.map(|(status, _)| status.replica).collect();
    (!ids.is_empty()).then(|| {
        Finding::new(
            Severity::Warning,
            "disk_quota",
            format!("{} full although the file system reports free space", disks_are(&ids)),
            "A quota is probably used up, or the inodes. Raise the quota, and give it as --disk-quota, so that pushes are \
             refused while workers can still go on.",
        )
    })
}

fn filling(answers: &[Answer]) -> Option<Finding> {
    let (ids, percents): (Vec<_>, Vec<_>) = usages(answers)
        .filter(|(status, usage)| !usage.disk_is_short && status.reason != "STORAGE_FULL")
        .filter_map(|(status, usage)| Some((status.replica, disk_percent(usage)?)))
        .filter(|(_, percent)| *percent >= NEARLY_FULL)
        .unzip();
    let (least, most) = (percents.iter().min()?, percents.iter().max()?);
    let range = if least == most { format!("{most}%") } else { format!("{least} to {most}%") };
    let headline = format!("{} {range} full", disks_are(&ids));
    let advice = "At 100% a replica refuses pushes, first those of the prefix that holds the most.";
    Some(
        Finding::new(Severity::Warning, "disk_nearly_full", headline, advice)
            .and(advice_for_fullest(answers)),
    )
}

/// A replica that serves is preferred: the others can have outdated queues.
fn advice_for_fullest(answers: &[Answer]) -> Option<String> {
    let fullest =
        usages(answers).max_by_key(|(status, usage)| (status.serving, disk_percent(usage)));
    fullest.map(|(_, usage)| disk_advice(usage))
}

fn disks_are(ids: &[u32]) -> String {
    let (disks, are) = if ids.len() == 1 { ("disk", "is") } else { ("disks", "are") };
    sentence(&format!("the {disks} of {} {are}", named(ids)))
}
