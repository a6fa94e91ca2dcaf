//! The dry run: how the cluster differs from an app's code.

use std::collections::BTreeSet;

use tonic::Status;

use super::app::{App, Wanted};
use super::cluster::Cluster;
use super::deploy::is_declared;
use super::neighbours::{Neighbours, Owners, owner};
use super::notes::{self, Note};
use super::renames::Survey;
use super::report::{Report, quoted};
use super::values::{self, Values};
use super::{advice, names, store, tasks};
use crate::core::jobs::queue::Configured;
use crate::model::operation::work::Schedule;
use crate::net::proto::difference::Kind;
use crate::server::callers::Right;

/// A kind, whether it is drift, and a text.
type Found = Vec<(Kind, bool, String)>;

pub(super) async fn compare(
    cluster: &Cluster<'_>,
    app: &App,
    report: &mut Report,
) -> Result<(), Status> {
    let notes = names::notes_of(cluster, app, Right::Read).await?.and_then(Result::ok);
    let actual = cluster.look(app.queues.keys().cloned().collect(), true).await?;
    let others = Neighbours::of(cluster, app).await?.schedules;
    for (queue, wanted) in &app.queues {
        let mut found = Found::new();
        if let Some(present) = actual.get(queue) {
            of_settings(wanted, present, &mut found);
            of_schedules(wanted.schedules.values().collect(), present, &mut found);
            of_other_schedules(wanted, (queue, present), &others, &mut found);
            let stored = notes.as_ref().map_or(&[][..], |it| notes::of(&it.stored, queue));
            of_subscriptions(wanted, present, stored, &mut found);
        } else if !wanted.is_empty() {
            found.push((Kind::Missing, true, "it does not exist".to_owned()));
        }
        if let Some(target) = store::implied_dead_queue(app, queue)
            && cluster.may(Right::Any, target)
            && cluster.look(vec![target.to_owned()], false).await?.is_empty()
        {
            let text = format!("its dead-letter queue {} does not exist", quoted(target));
            found.push((Kind::Missing, true, text));
        }
        found.iter().for_each(|(kind, drift, text)| report.differs(queue, *kind, *drift, text));
    }
    for request in tasks::changes(cluster, app, true).await? {
        let handlers = request.on_failure.keys().map(|task| ("on_failure", task));
        let attempts = request.task_attempts.keys().map(|task| ("max_attempts", task));
        let undoes = request.undoes.keys().map(|task| ("undoes", task));
        for (what, task) in BTreeSet::from_iter(handlers.chain(attempts).chain(undoes)) {
            let text = format!("{what} of the task {} differs", quoted(task));
            report.differs(&request.queue, Kind::Differs, true, &text);
        }
    }
    let Some(notes) = notes else { return Ok(()) };
    let renamed = Survey::new(cluster, app, &notes).await?.warnings;
    for (queue, text) in renamed.iter().chain(&advice::shared_topics(cluster, app).await?) {
        report.differs(queue, Kind::Differs, true, text);
    }
    let running = BTreeSet::from_iter(notes.workers.iter().map(|it| &it.release));
    let running = notes.releases.iter().filter(|it| running.contains(&it.release));
    let served = BTreeSet::from_iter(running.flat_map(|it| &it.queues));
    for left in advice::left_behind(cluster, app, &notes, &BTreeSet::new()).await? {
        let fills_up = left.is_subscription && !served.contains(&left.queue);
        report.differs(&left.queue, Kind::Undeclared, fills_up, &left.text);
    }
    Ok(())
}

fn of_settings(wanted: &Wanted, present: &Configured, found: &mut Found) {
    let (stored, in_force) = (Values::beneath(Some(present)), Values::in_force(Some(present)));
    if let Some((changes, texts)) = &wanted.settings {
        let declared = stored.with(changes, texts);
        for name in
            values::names(changes).into_iter().filter(|it| stored.get(it) != declared.get(it))
        {
            let text = versus(values::short(name), &stored.shown(name), &declared.shown(name));
            found.push((Kind::Differs, true, text));
        }
    }
    let overrides = present.summary.texts.iter().filter_map(|it| it.overrides.as_ref());
    for name in overrides.flat_map(|it| it.settings().names()) {
        let (setting, now, later) = (values::short(name), in_force.shown(name), stored.shown(name));
        let text = format!("{setting} is overridden with {now}, and returns to {later}");
        found.push((Kind::Overridden, false, text));
    }
}

/// `to_store` are the app's, as a deploy step would store them now.
fn of_schedules(to_store: Vec<&Schedule>, present: &Configured, found: &mut Found) {
    let mut add = |name: &str, kind, drift, text: &str| {
        found.push((kind, drift, format!("schedule {}: {text}", quoted(name))));
    };
    for declared @ Schedule { name, .. } in to_store {
        match present.schedules.get(name) {
            Some(stored) => {
                changes(stored, declared).iter().for_each(|it| add(name, Kind::Differs, true, it))
            }
            None => add(name, Kind::Missing, true, "it is missing in the cluster"),
        }
    }
}

fn of_other_schedules(
    wanted: &Wanted,
    (queue, present): (&str, &Configured),
    others: &Owners,
    found: &mut Found,
) {
    for (name, stored) in
        present.schedules.iter().filter(|(it, _)| !wanted.schedules.contains_key(*it))
    {
        let (drift, why) = match owner(others, queue, name) {
            Some(app) => (false, format!("the app {} has it", quoted(app))),
            None if is_declared(stored) => (true, "the code no longer has it".to_owned()),
            None => (false, "it was set by hand".to_owned()),
        };
        found.push((Kind::Undeclared, drift, format!("schedule {}: {why}", quoted(name))));
    }
}

fn changes(stored: &Schedule, declared: &Schedule) -> Vec<String> {
    let texts =
        [("cron", &stored.cron, &declared.cron), ("time_zone", &stored.zone, &declared.zone)];
    let texts = texts.into_iter().filter(|(_, there, here)| there != here);
    let mut all = Vec::from_iter(
        texts.map(|(name, there, here)| versus(name, &quoted(there), &quoted(here))),
    );
    let (there, here) = (&stored.item, &declared.item);
    let parts = [
        ("body", there.body() != here.body()),
        ("headers", there.headers() != here.headers()),
        ("options", there.options() != here.options()),
    ];
    let parts = Vec::from_iter(parts.iter().filter(|(_, differs)| *differs).map(|(name, _)| *name));
    all.extend((!parts.is_empty()).then(|| format!("its job differs in {}", parts.join(", "))));
    all
}

fn of_subscriptions(wanted: &Wanted, present: &Configured, stored: &[Note], found: &mut Found) {
    for pattern in
        BTreeSet::from_iter(wanted.subscriptions.keys().chain(present.subscriptions.keys()))
    {
        let is_noted = || stored.iter().any(|it| it.patterns.contains(pattern.as_str()));
        let (kind, text) =
            match (present.subscriptions.get(pattern), wanted.subscriptions.get(pattern)) {
                (there, here) if there == here => continue,
                (Some(there), Some(here)) => {
                    (Kind::Differs, versus("lossy", &there.to_string(), &here.to_string()))
                }
                (None, _) => (Kind::Missing, "it is missing in the cluster".to_owned()),
                _ if is_noted() => {
                    (Kind::Undeclared, "a worker of this code will unsubscribe it".to_owned())
                }
                _ => (Kind::Undeclared, "the code does not have it".to_owned()),
            };
        // A deploy step leaves an undeclared one. As drift, it would keep the next worker's deploy from passing the check.
        let text = format!("subscription {}: {text}", quoted(pattern.as_str()));
        found.push((kind, kind != Kind::Undeclared, text));
    }
}

fn versus(name: &str, stored: &str, declared: &str) -> String {
    format!("{name} is {stored} in the cluster, and {declared} in the code")
}
