//! Makes queues as an app declares them. It orders only what differs.

use std::collections::{BTreeMap, BTreeSet};
use std::mem::discriminant;

use serde_json::json;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{AT_ONCE, Actual, Cluster, refusal};
use super::marks;
use super::notes::{self, Notes, key_of, new_note};
use super::report::{Report, quoted};
use super::values::{self, Values};
use crate::core::jobs::queue::Configured;
use crate::model::operation::work::{JobOp, Schedule};
use crate::net::proto::NewItem;
use crate::net::proto::notice::Level;
use crate::server::callers::Right;

/// By queue, the operations that found no room, and why the first did not.
pub(super) type Refused = BTreeMap<String, (Vec<JobOp>, Status)>;

/// The notes by which declared settings can return to their present values. An earlier note of a setting stays.
pub(super) fn values_before(
    app: &App,
    notes: &Notes,
    queue: &str,
    actual: &Actual,
) -> Vec<NewItem> {
    let present = Values::beneath(actual.get(queue));
    let names = app.wanted(queue).settings.iter().flat_map(|(changes, _)| values::names(changes));
    let noted = notes::of(&notes.settings, queue);
    let unnoted = names.filter(|name| noted.iter().all(|it| it.setting != values::short(name)));
    let note = |name| {
        let setting = values::short(name);
        let fields = json!({ "queue": queue, "setting": setting, "value": present.get(name) });
        new_note(key_of("setting", &format!("{setting}/{queue}")), &fields, false)
    };
    unnoted.map(note).collect()
}

/// Stores all that fits. Also gives the queues that it has changed.
pub(super) async fn store(
    cluster: &Cluster<'_>,
    app: &App,
    queues: &[String],
) -> Result<(Refused, Vec<String>), Status> {
    let targets = queues.iter().filter_map(|it| implied_dead_queue(app, it).map(str::to_owned));
    let mut actual = cluster.look(targets.collect(), false).await?;
    actual.extend(cluster.look(queues.to_vec(), true).await?);
    let (mut settings, mut rest) = (Vec::new(), Vec::new());
    for queue in queues {
        for work in app.wanted(queue).operations(queue) {
            if is_in_force(&work, actual.get(queue)) {
                continue;
            }
            let list = if matches!(work, JobOp::Set { .. }) { &mut settings } else { &mut rest };
            list.push((queue, work));
        }
        // Without its dead-letter queue, a job would stay dead in its own.
        let target = implied_dead_queue(app, queue)
            .filter(|it| !actual.contains_key(*it) && cluster.may(Right::Manage, it));
        let create = |it: &str| JobOp::Set {
            queue: it.into(),
            changes: <_>::default(),
            texts: <_>::default(),
        };
        rest.extend(target.map(|it| (queue, create(it))));
    }
    // A change of what is there needs no room, so a refusal of a new one must not stand for it.
    rest.sort_by_key(|(queue, work)| !is_there(work, actual.get(*queue)));
    let (mut refused, mut counts) = (Refused::new(), BTreeMap::<_, usize>::new());
    settings.iter().chain(&rest).for_each(|(queue, _)| *counts.entry(*queue).or_default() += 1);
    // Limits hold before the first job arrives.
    for all in [settings, rest] {
        for some in all.chunks(AT_ONCE) {
            store_some(cluster, some, &mut refused).await?;
        }
    }
    mark(cluster, app, queues).await?;
    counts.retain(|queue, count| refused.get(*queue).is_none_or(|(all, _)| all.len() < *count));
    Ok((refused, counts.into_keys().cloned().collect()))
}

/// Deletes schedules of a queue, once the app's own are stored. Their jobs stay.
pub(super) async fn delete_schedules(
    cluster: &Cluster<'_>,
    queue: &str,
    names: &BTreeSet<&str>,
    report: &mut Report,
) -> Result<(), Status> {
    let delete = |name: &&str| JobOp::DeleteSchedule { queue: queue.into(), name: (*name).into() };
    let results = cluster.execute_all(names.iter().map(delete).collect()).await;
    for (name, result) in names.iter().zip(results) {
        result?;
        let (name, queue) = (quoted(name), quoted(queue));
        let text = format!("deleted schedule {name} of queue {queue}: the app no longer has it");
        report.say(Level::Info, text);
    }
    Ok(())
}

/// One refusal stands for the rest of its kind, so that a thousand schedules do not cost a thousand operations in each round.
async fn store_some(
    cluster: &Cluster<'_>,
    some: &[(&String, JobOp)],
    refused: &mut Refused,
) -> Result<(), Status> {
    let mut tried = Vec::new();
    for (queue, work) in some {
        match refused.get_mut(*queue) {
            Some((all, _)) if all.iter().any(|it| discriminant(it) == discriminant(work)) => {
                all.push(work.clone());
            }
            _ => tried.push((*queue, work)),
        }
    }
    let results = cluster.execute_all(tried.iter().map(|(_, it)| (*it).clone()).collect()).await;
    for ((queue, work), result) in tried.into_iter().zip(results) {
        if let Some(why) = refusal(result, &[Code::ResourceExhausted])? {
            refused.entry(queue.clone()).or_insert_with(|| (Vec::new(), why)).0.push(work.clone());
        }
    }
    Ok(())
}

/// Apart from the settings, because a mark needs memory and most settings need none.
async fn mark(cluster: &Cluster<'_>, app: &App, queues: &[String]) -> Result<(), Status> {
    let mut all = Vec::new();
    for (queue, present) in cluster.look(queues.to_vec(), false).await? {
        let (marked, settings) = (marks::of(Some(&present)), &app.wanted(&queue).settings);
        let names = BTreeSet::from_iter(settings.iter().flat_map(|(it, _)| values::names(it)));
        all.extend((!names.is_subset(&marked)).then(|| marks::set(&queue, &(&names | &marked))));
    }
    let results = cluster.execute_all(all).await.into_iter();
    results.map(|it| refusal(it, &[Code::ResourceExhausted])).try_for_each(|it| it.map(drop))
}

/// A queue's dead-letter queue, if the app creates that without having declared it.
pub(super) fn implied_dead_queue<'a>(app: &'a App, queue: &str) -> Option<&'a str> {
    let target = app.wanted(queue).settings.as_ref()?.1.dead_queue.as_deref();
    target.filter(|it| !it.is_empty() && app.wanted(it).settings.is_none())
}

/// Whether a declaration would change nothing.
pub(super) fn is_in_force(work: &JobOp, queue: Option<&Configured>) -> bool {
    let Some(present) = queue else { return false };
    match work {
        JobOp::Set { changes, texts, .. } => {
            let beneath = Values::beneath(queue);
            beneath.with(changes, texts) == beneath
        }
        JobOp::Subscribe { pattern, lossy, .. } => {
            present.subscriptions.get(pattern) == Some(lossy)
        }
        JobOp::SetSchedule { schedule: Schedule { name, cron, zone, item, .. }, .. } => {
            let stored = present.schedules.get(name);
            stored.is_some_and(|it| (&it.cron, &it.zone, &it.item) == (cron, zone, item))
        }
        _ => false,
    }
}

/// Whether the queue has a subscription or a schedule, in any form.
pub(super) fn is_there(work: &JobOp, queue: Option<&Configured>) -> bool {
    queue.is_some_and(|it| match work {
        JobOp::Subscribe { pattern, .. } => it.subscriptions.contains_key(pattern),
        JobOp::SetSchedule { schedule, .. } => it.schedules.contains_key(&schedule.name),
        _ => false,
    })
}

/// A declaration of this queue in a sentence.
pub(super) fn name_of(work: &JobOp, of: &str) -> String {
    match work {
        JobOp::Subscribe { pattern, .. } => {
            format!("the subscription {}", quoted(pattern.as_str()))
        }
        JobOp::SetSchedule { schedule, .. } => format!("the schedule {}", quoted(&schedule.name)),
        JobOp::Set { queue, .. } if **queue != *of => {
            format!("the dead-letter queue {}", quoted(queue))
        }
        _ => "the settings".to_owned(),
    }
}
