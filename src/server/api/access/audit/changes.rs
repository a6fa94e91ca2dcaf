//! What has changed, from what to what: queues, schedules and callers.

use std::collections::BTreeMap;

use tracing::field::display;
use tracing::info;

use super::TARGET;
use crate::core::jobs::queue::Change;
use crate::model::text::beginning;
use crate::server::callers::Roster;

/// How many annotations and failure handlers of one call get a line. A call can change hundreds.
const MOST_TEXTS: usize = 60;
/// How many characters are logged of their names and values.
const LONGEST: usize = 200;

/// The keys whose values differ, with the old and the new one.
fn differences<'a, T: PartialEq>(
    before: &'a BTreeMap<String, T>,
    after: &'a BTreeMap<String, T>,
) -> impl Iterator<Item = (&'a str, Option<&'a T>, Option<&'a T>)> {
    let added = after.keys().filter(move |key| !before.contains_key(*key));
    let keys = before.keys().chain(added);
    let all = keys.map(move |key| (key.as_str(), before.get(key), after.get(key)));
    all.filter(|(_, from, to)| from != to)
}

/// Logs what a call of this replica has changed. The event loop calls it, so a caller that hangs up cannot suppress the lines.
pub(in crate::server::api) fn log_change(Change { sequence, actor, before, after }: &Change) {
    let ((Some(summary), _) | (_, Some(summary))) = (&before.queue, &after.queue) else { return };
    let queue = summary.name.to_string();
    let caller = actor.as_ref().map(|it| it.caller.as_str()).filter(|it| !it.is_empty());
    let address = actor.as_ref().map(|it| display(it.address.as_str()));
    if before.queue.is_none() {
        info!(target: TARGET, caller, address, queue, sequence, "audit: queue created");
    } else if after.queue.is_none() {
        let jobs: u64 = summary.counts.iter().sum();
        let schedules = before.all_schedules.saturating_sub(after.all_schedules);
        info!(target: TARGET, caller, address, queue, jobs, schedules, sequence, "audit: queue deleted");
    }

    let (settings, texts) =
        ((before.settings(), after.settings()), (before.texts(), after.texts()));
    let mut texts = differences(&texts.0, &texts.1);
    let shown = differences(&settings.0, &settings.1).chain(texts.by_ref().take(MOST_TEXTS));
    for (setting, from, to) in shown {
        let setting = beginning(setting.as_bytes(), LONGEST);
        let [from, to] = [from, to].map(|it| it.map(|text| beginning(text.as_bytes(), LONGEST)));
        info!(target: TARGET, caller, address, queue, setting, from, to, sequence, "audit: queue changed");
    }
    let count = texts.count();
    if count > 0 {
        info!(target: TARGET, caller, address, queue, count, sequence, "audit: more annotations changed");
    }

    let (old, new) = (before.schedule.as_ref(), after.schedule.as_ref());
    let (schedule, verb) = match (old, new) {
        (None, None) => return,
        (None, Some(it)) => (&*it.name, "created"),
        (Some(_), Some(it)) => (&*it.name, "changed"),
        (Some(it), None) => (&*it.name, "deleted"),
    };
    let (from_cron, from_zone) = old.map(|it| (&*it.cron, &*it.zone)).unzip();
    let (to_cron, to_zone) = new.map(|it| (&*it.cron, &*it.zone)).unzip();
    let job_changed = old.zip(new).map(|(old, new)| old.item != new.item);
    info!(
        target: TARGET, caller, address, queue, schedule, from_cron, from_zone, to_cron, to_zone, job_changed, sequence,
        "audit: schedule {verb}"
    );
}

/// Logs how a callers file that is now in force differs from the one before.
pub(crate) fn log_callers(before: &Roster, after: &Roster) {
    let (before, after, none) = (before.outline(), after.outline(), BTreeMap::new());
    for (caller, old, new) in differences(&before, &after) {
        if old.is_none() {
            info!(target: TARGET, caller, "audit: caller added");
        } else if new.is_none() {
            info!(target: TARGET, caller, "audit: caller removed");
        }
        for (setting, from, to) in differences(old.unwrap_or(&none), new.unwrap_or(&none)) {
            info!(target: TARGET, caller, setting, from, to, "audit: caller changed");
        }
    }
}
