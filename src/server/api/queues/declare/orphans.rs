//! The jobs of a schedule whose task the app lacks, as after a rename.
//!
//! Old workers can still finish them, and can outlast the call that deletes the schedule. So a note keeps what is needed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde_json::json;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{AT_ONCE, Cluster, refusal};
use super::notes::{Note, Notes, key_of, new_note};
use super::report::{Report, quoted};
use crate::core::jobs::queue::{Configured, Queues};
use crate::model::operation::Name;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{
    Content, Item, ItemAction, ItemOptions, JobOp, JobReply, Schedule, Selection, State,
};
use crate::net::proto::NewItem;
use crate::net::proto::notice::Level;
use crate::server::api::errors::Failure;
use crate::server::api::queues::scopes::shortened;
use crate::server::api::queues::times::now;

/// How long a worker that has the task leaves a note, in milliseconds. A deploy step writes it before the new workers start.
const FOR_SUCCESSORS: u64 = 24 * 3_600_000;

/// Deletes schedules of a queue, once the app's own are stored.
pub(super) async fn delete_schedules(
    cluster: &Cluster<'_>,
    app: &App,
    notes: Option<&Notes>,
    present: &Configured,
    names: &BTreeSet<&str>,
    report: &mut Report,
) -> Result<(), Status> {
    let queue = present.summary.name.to_string();
    let deleted = Vec::from_iter(names.iter().filter_map(|it| present.schedules.get(*it)));
    let noted = Vec::from_iter(deleted.iter().filter_map(|it| note_of(it, &deleted, present, app)));
    if let Some(notes) = notes
        && let Some(why) = notes.write(cluster, noted).await?
    {
        report.say(Level::Warning, can_stay(&queue, &why));
    }
    let delete =
        |it: &&Schedule| JobOp::DeleteSchedule { queue: (*queue).into(), name: (*it.name).into() };
    let results = cluster.execute_all(deleted.iter().map(delete).collect()).await;
    for (schedule, result) in deleted.iter().zip(results) {
        result?;
        let (name, queue) = (quoted(&schedule.name), quoted(&queue));
        let text = format!("deleted schedule {name} of queue {queue}: the app no longer has it");
        report.say(Level::Info, text);
    }
    Ok(())
}

/// By name, the schedules of a queue whose keys a job of an unknown task holds: each with a spare key, and that task.
///
/// No worker runs the jobs of a renamed task, so they would skip each firing.
pub(super) async fn with_spare_keys(
    cluster: &Cluster<'_>,
    app: &App,
    queue: &str,
) -> Result<BTreeMap<Arc<str>, (Schedule, String)>, Failure> {
    let keyed = app.wanted(queue).schedules.values().filter(|it| it.item.options().key.is_some());
    let (keyed, mut found) = (Vec::from_iter(keyed.cloned()), BTreeMap::new());
    for some in keyed.chunks(AT_ONCE) {
        let (some, queue) = (some.to_vec(), Name::from(queue));
        let read = move |queues: &Queues| {
            let with_holder = |schedule: Schedule| {
                let ItemOptions { key, key_scope, .. } = schedule.item.options();
                let job =
                    queues.newest_with_key(&queue, (&key?, key_scope.as_deref()), |_| true)?;
                let holds = job.state != State::Dead && job.content.options().topic.is_none();
                holds.then(|| (schedule, String::from_utf8_lossy(job.content.task()).into_owned()))
            };
            Vec::from_iter(some.into_iter().filter_map(with_holder))
        };
        for (schedule, task) in cluster.read(read).await? {
            if !task.is_empty() && !app.tasks.contains_key(&task) {
                let (item, options) = (&schedule.item, schedule.item.options());
                let key = options
                    .key
                    .as_ref()
                    .map(|key| shortened(&format!("{}{key}", spare_prefix(item))));
                let item = Content::with_options(
                    0,
                    &ItemOptions { key, ..options },
                    item.headers(),
                    item.body(),
                );
                found.insert(schedule.name.clone(), (Schedule { item, ..schedule }, task));
            }
        }
    }
    Ok(found)
}

fn spare_prefix(item: &Content) -> String {
    format!("{}:", String::from_utf8_lossy(item.task()))
}

/// None if the app has its task, or none of its jobs can matter.
fn note_of(
    old: &Schedule,
    deleted: &[&Schedule],
    present: &Configured,
    app: &App,
) -> Option<NewItem> {
    let (task, fired) = (String::from_utf8_lossy(old.item.task()), old.last_pushed());
    let ItemOptions { group, key, .. } = old.item.options();
    if task.is_empty() || app.tasks.contains_key(&*task) || fired == 0 && group.is_none() {
        return None;
    }
    let queue = present.summary.name.to_string();
    let own = app.wanted(&queue).schedules.keys().filter_map(|it| present.schedules.get(it));
    let new = Vec::from_iter(own.filter(|it| it.last_pushed() == 0 && is_alike(it, old)));
    let is_certain = new.len() == 1 && deleted.iter().filter(|it| is_alike(it, old)).count() == 1;
    let fields = json!({
        "queue": queue,
        "task": task,
        "group": group.as_deref().unwrap_or_default(),
        "job_key": key.as_deref().unwrap_or_default(),
        "fired": fired,
        "successor": if is_certain { &*new[0].name } else { "" },
    });
    Some(new_note(key_of("deleted", &format!("{queue}/{}/{fired}", old.name)), &fields, false))
}

/// Whether they agree in all that a rename keeps.
fn is_alike(one: &Schedule, other: &Schedule) -> bool {
    let names = |it: &Schedule| {
        let ItemOptions { group, key, .. } = it.item.options();
        (group, key.map(|key| key.strip_prefix(&spare_prefix(&it.item)).unwrap_or(&key).to_owned()))
    };
    (&one.cron, &one.zone, one.item.body()) == (&other.cron, &other.zone, other.item.body())
        && names(one) == names(other)
}

/// Cancels the jobs that hold up their group, and replaces the last firing's job. Says whether the note is done.
///
/// No worker with other declarations may serve the queue, because that one could have the task.
pub(super) async fn settle(
    cluster: &Cluster<'_>,
    app: &App,
    note: &Note,
    report: &mut Report,
) -> Result<bool, Status> {
    if note.task.is_empty() || app.tasks.contains_key(&note.task) {
        return Ok(note.time + FOR_SUCCESSORS < now());
    }
    let (queue, task) = (quoted(&note.queue), quoted(&note.task));
    let group = (!note.group.is_empty()).then(|| (*note.group).into());
    let filter = Filter {
        states: [State::Ready, State::Delayed, State::Leased].into_iter().collect(),
        task: Some((*note.task).into()),
        since: group.is_none().then_some(note.fired / 1_000 * 1_000),
        group,
        ..Filter::default()
    };
    let mut jobs = cluster.find(&note.queue, filter, MAX_TOUCHED).await?;
    jobs.truncate(MAX_TOUCHED);
    let has_key = |it: &&Item| it.content.options().key.is_some_and(|key| *key == note.job_key);
    let blocks = |it: &&Item| !note.group.is_empty() && (note.job_key.is_empty() || has_key(it));
    let mut ids = BTreeSet::from_iter(jobs.iter().filter(blocks).map(|it| it.id));
    let has_more = ids.len() == MAX_TOUCHED;
    let is_last = |it: &&Item| note.fired > 0 && it.content.options().due_time == Some(note.fired);
    if let Some(last) = jobs.iter().find(is_last) {
        // A new job would repeat the steps that this one has saved.
        let has_saved = last.flow.as_ref().is_some_and(|it| it.saved.is_some());
        let successor = app.wanted(&note.queue).schedules.get(&*note.successor);
        if last.state == State::Leased {
            return Ok(false);
        } else if let Some(successor) = successor.filter(|_| !has_saved) {
            if !make_up(cluster, note, last, successor).await? {
                return Ok(false);
            }
            ids.insert(last.id);
            let (name, id) = (quoted(&note.successor), last.id);
            report.say(Level::Info, format!("schedule {name} of queue {queue} makes up job {id}"));
        } else {
            let text = format!(
                "no schedule makes up job {} of queue {queue}, the last firing of the missing task {task}",
                last.id
            );
            report.say_once([&note.queue, &note.key], Level::Warning, text);
        }
    }
    if ids.is_empty() {
        return Ok(true);
    }
    let (count, states) = (ids.len(), [State::Ready, State::Delayed].into_iter().collect());
    let selection = Selection { ids: ids.into_iter().collect(), states, before_lease: 0 };
    let work = JobOp::Change { queue: (*note.queue).into(), action: ItemAction::Cancel, selection };
    let changed = match cluster.execute(work).await {
        Ok(JobReply::Changed(changed) | JobReply::ChangedExcept(changed, _)) => changed as usize,
        other => return refusal(other, &[Code::NotFound]).map(|_| true),
    };
    if changed > 0 {
        let text = format!(
            "cancelled {changed} job(s) of queue {queue}: the app no longer has the task {task}"
        );
        report.say(Level::Warning, text);
    }
    Ok(changed == count && !has_more)
}

/// Sends the successor's job for the last firing. Says whether that has found room.
async fn make_up(
    cluster: &Cluster<'_>,
    note: &Note,
    last: &Item,
    successor: &Schedule,
) -> Result<bool, Status> {
    let (Schedule { item, name, .. }, queue) = (successor, &*note.queue);
    let (old, mut options) = (last.content.options(), item.options());
    options.due_time = Some(note.fired);
    // The job that it replaces would skip it.
    let scopes = old.key_scope.as_ref().zip(options.key_scope.as_ref());
    if old.key == options.key && scopes.is_none_or(|(one, other)| one == other) {
        (options.key, options.key_scope, options.replace) = (None, None, None);
    }
    // As at a firing, the key that an earlier one has kept must not skip it.
    if let Some(key) = options.key.as_deref() {
        let scope = options.key_scope.as_deref().map(Box::from);
        let free = JobOp::FreeKey { queue: queue.into(), key: key.into(), scope };
        refusal(cluster.execute(free).await, &[Code::NotFound])?;
    }
    let items = vec![Content::with_options(now(), &options, item.headers(), item.body())];
    // All workers of the release do this, and the name makes it count once.
    let once = format!("firing/{queue}/{name}/{}", note.fired);
    let pushed = cluster.push_once(&once, JobOp::Push { queue: queue.into(), items }).await;
    Ok(refusal(pushed, &[Code::ResourceExhausted])?.is_none())
}

fn can_stay(queue: &str, why: &str) -> String {
    let queue = quoted(queue);
    format!(
        "old jobs of a deleted schedule can stay in queue {queue}, and hold up their group: {why}"
    )
}
