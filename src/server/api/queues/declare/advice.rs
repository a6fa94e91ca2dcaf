//! Warnings of declarations that are valid, and probably wrong.

use std::collections::{BTreeMap, BTreeSet};

use super::app::App;
use super::cluster::Cluster;
use super::neighbours::{Neighbours, owner};
use super::notes::Notes;
use super::releases::overlaps;
use super::report::{Report, about, quoted};
use super::values;
use crate::model::operation::RELEASES;
use crate::model::operation::work::Schedule;
use crate::net::proto::notice::Level;
use crate::server::api::errors::Failure;

/// A queue and a text for each subscription whose events also go to the workers of another app.
pub(super) async fn shared_topics(
    cluster: &Cluster<'_>,
    app: &App,
) -> Result<Vec<(String, String)>, Failure> {
    let own = app.serves.iter().map(|it| (it, BTreeSet::from_iter(app.wanted(it).patterns())));
    let own = BTreeMap::from_iter(own.filter(|(_, patterns)| !patterns.is_empty()));
    if own.is_empty() {
        return Ok(Vec::new());
    }
    let mut all = Neighbours::of(cluster, app).await?.subscriptions;
    all.retain(|(queue, pattern), _| own.get(queue).is_some_and(|own| overlaps(own, pattern)));
    let line = |((queue, pattern), app): ((String, String), String)| {
        let (notes, app, pattern) =
            (quoted(&format!("{RELEASES}{app}")), quoted(&app), quoted(&pattern));
        let text = format!(
            "the app {app} handles {pattern} here too, so each app gets only some of the events: give the subscriber a queue of \
             its own. If that app is retired, delete the queue {notes}"
        );
        (queue, text)
    };
    Ok(all.into_iter().map(line).collect())
}

/// A schedule or subscription of this app that another release has left in another queue.
pub(super) struct LeftBehind {
    pub(super) queue: String,
    pub(super) is_subscription: bool,
    pub(super) text: String,
}

/// Those outside the app's queues, and outside the ones that are `cleaned` anyway.
pub(super) async fn left_behind(
    cluster: &Cluster<'_>,
    app: &App,
    notes: &Notes,
    cleaned: &BTreeSet<&str>,
) -> Result<Vec<LeftBehind>, Failure> {
    let is_foreign = |it: &&String| !app.queues.contains_key(*it) && !cleaned.contains(&***it);
    let foreign = Vec::from_iter(notes.stored.keys().filter(is_foreign).cloned());
    let patterns = BTreeSet::from_iter(app.queues.values().flat_map(|it| it.patterns()));
    let schedules = BTreeSet::from_iter(app.queues.values().flat_map(|it| it.schedules.keys()));
    let mut found = Vec::new();
    for (queue, present) in cluster.look(foreign, true).await? {
        let noted = || notes.stored.get(&queue).into_iter().flatten();
        let topics = present.subscriptions.keys().map(|it| it.as_str());
        let topics = topics.filter(|it| {
            overlaps(&patterns, it) && noted().any(|note| note.patterns.contains(*it))
        });
        let names = present.schedules.keys().filter(|it| schedules.contains(it)).map(|it| &**it);
        let names = names.filter(|it| noted().any(|note| note.schedules.contains(*it)));
        let all = topics.map(|it| (true, it)).chain(names.map(|it| (false, it)));
        found.extend(
            all.map(|(is_subscription, name)| (queue.clone(), is_subscription, name.to_owned())),
        );
    }
    if found.iter().any(|(_, is_subscription, _)| *is_subscription) {
        let others = Neighbours::of(cluster, app).await?.subscriptions;
        found.retain(|(queue, _, name)| owner(&others, queue, name).is_none());
    }
    let line = |(queue, is_subscription, name): (String, bool, String)| {
        let (what, command) = match is_subscription {
            true => ("subscription", "unsubscribe"),
            false => ("schedule", "schedule delete"),
        };
        let text = format!(
            "it also has the {what} {}, from another release. If its task has moved, its jobs are sent twice: keep this queue in \
             the app for one deploy, or use `ftqueue {command}`",
            quoted(&name)
        );
        LeftBehind { queue, is_subscription, text }
    };
    Ok(found.into_iter().map(line).collect())
}

/// What a worker's start and a deploy step say of the code and its overrides.
pub(super) async fn tell(
    cluster: &Cluster<'_>,
    app: &App,
    report: &mut Report,
) -> Result<(), Failure> {
    let actual = cluster.look(app.queues.keys().cloned().collect(), false).await?;
    for (queue, wanted) in &app.queues {
        let name = quoted(queue);
        if let Some((changes, _)) = &wanted.settings {
            let overrides =
                actual.get(queue).and_then(|it| it.summary.texts.as_ref()?.overrides.as_ref());
            let overridden = overrides.map(|it| it.settings().names()).unwrap_or_default();
            for setting in (&values::names(changes) & &overridden).into_iter().map(values::short) {
                let text = format!(
                    "{setting} of queue {name} is overridden: the app's value returns when that is cleared"
                );
                report.say(Level::Info, text);
            }
            if app.name.is_empty() && changes.keep_keys.max(changes.key_window) > Some(0) {
                let text = format!(
                    "queue {name} keeps keys, and a renamed task would lose them unnoticed: give the app a name"
                );
                report.say(Level::Warning, text);
            }
        }
        of_schedules(wanted.schedules.values(), report);
    }
    for (queue, text) in shared_topics(cluster, app).await? {
        report.say(Level::Error, about(&queue, &text));
    }
    Ok(())
}

/// For those of one queue.
fn of_schedules<'a>(all: impl Iterator<Item = &'a Schedule>, report: &mut Report) {
    let mut first_with_key = BTreeMap::new();
    for schedule in all {
        let (name, options) = (quoted(&schedule.name), schedule.item.options());
        if lacks_summer_time(&schedule.zone) && !schedule.is_interval() {
            let zone = quoted(&schedule.zone);
            let text = format!(
                "the time zone {zone} of the schedule {name} has no daylight saving time: name a city, such as Europe/London"
            );
            report.say(Level::Warning, text);
        }
        let Some(key) = options.key else { continue };
        let first = *first_with_key.entry((key.clone(), options.key_scope)).or_insert(schedule);
        if first.item.body() != schedule.item.body() {
            let (first, key) = (quoted(&first.name), quoted(&key));
            let text = format!(
                "the schedules {first} and {name} share the key {key}, so one can skip the other: give each its own"
            );
            report.say(Level::Warning, text);
        }
    }
}

/// Whether its name suggests a place, although its clocks never change.
fn lacks_summer_time(zone: &str) -> bool {
    let zone = zone.to_ascii_uppercase();
    let offset =
        zone.trim_start_matches("ETC/").strip_prefix("GMT").and_then(|it| it.parse::<i8>().ok());
    matches!(&*zone, "EST" | "MST" | "GMT") || offset.is_some_and(|hours| hours != 0)
}
