//! Notices a task that was renamed, or has moved. Its jobs and keys go by its name and queue, so they would stop counting.
//!
//! A rename is a task that goes while a new one comes. A task that returns, as in a rollback, counts as new only if the queue
//! keeps keys. It only warns, because the two can be unrelated. All times are seconds since 1970.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::json;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Cluster, refusal};
use super::notes::{Notes, key_of, new_note};
use super::report::{Report, about, quoted};
use super::tasks;
use crate::core::jobs::queue::Configured;
use crate::model::operation::work::State;
use crate::model::operation::work::filter::Filter;
use crate::net::proto::notice::Level;
use crate::net::proto::{DeclaredTask, SetQueueRequest};
use crate::server::api::errors::Failure;
use crate::server::api::queues::times::now;
use crate::server::callers::Right;

/// For how long a task is remembered after its warning. Old workers would store its rules again.
const MEMORY: u64 = 86_400;
const ACCEPT: &str = "To accept the change, declare the app once in a deploy step";

/// The note `tasks/QUEUE`.
#[derive(Default, Serialize, Deserialize)]
struct Tasks {
    tasks: BTreeSet<String>,
    /// Those that have gone at some time, and when the warning of each ends.
    gone: BTreeMap<String, u64>,
}

/// The note `moves/tasks`. For each task: 0 for its present queue, and for each earlier one when its kept keys end.
type Places = BTreeMap<String, BTreeMap<String, u64>>;

/// What has changed since the notes were written.
#[derive(Default)]
pub(super) struct Survey {
    /// A queue and a text for each.
    pub(super) warnings: Vec<(String, String)>,
    queues: Vec<(String, Tasks, Option<Configured>)>,
    places: Places,
}

impl Survey {
    /// It only reads.
    pub(super) async fn new(
        cluster: &Cluster<'_>,
        app: &App,
        notes: &Notes,
    ) -> Result<Self, Failure> {
        let mut by_queue = BTreeMap::from_iter(app.serves.iter().map(|it| (it, Vec::new())));
        app.tasks.values().for_each(|it| by_queue.entry(&it.queue).or_default().push(it));
        by_queue.retain(|queue, _| cluster.may(Right::Any, queue));
        let mut actual =
            cluster.look(by_queue.keys().map(|it| (*it).clone()).collect(), false).await?;
        let mut survey = Self { places: noted(notes, "moves", "tasks"), ..Self::default() };
        for (queue, own) in by_queue {
            survey.add_queue(
                app,
                (queue, actual.remove(queue)),
                &own,
                noted(notes, "tasks", queue),
            );
        }
        for task in app.tasks.values() {
            survey.add_task(cluster, task).await?;
        }
        Ok(survey)
    }

    /// Warns, and writes the notes. With `accepts`, these warnings are the last. Jobs must run even without room for notes.
    pub(super) async fn finish(
        mut self,
        cluster: &Cluster<'_>,
        (app, notes): (&App, &Notes),
        accepts: bool,
        report: &mut Report,
    ) -> Result<(), Status> {
        self.warnings
            .iter()
            .for_each(|(queue, text)| report.say(Level::Warning, about(queue, text)));
        let (now, mut all) = (now() / 1_000, Vec::new());
        for (queue, mut note, present) in self.queues {
            for (task, end) in note.gone.clone() {
                let is_over = end.saturating_add(MEMORY) < now;
                if is_over
                    && (app.tasks.contains_key(&task)
                        || drop_rules(cluster, &present, &task).await?)
                {
                    note.gone.remove(&task);
                } else if accepts {
                    note.gone.insert(task, end.min(now));
                }
            }
            all.push((key_of("tasks", &queue), json!(note)));
        }
        for task in app.tasks.values().filter(|_| accepts) {
            self.places.insert(task.name.clone(), [(task.queue.clone(), 0)].into());
        }
        all.push((key_of("moves", "tasks"), json!(self.places)));
        all.retain(|(key, fields)| notes.others.get(key) != Some(fields));
        let all = all.into_iter().map(|(key, fields)| new_note(key, &fields, true));
        refusal(notes.write(cluster, all.collect()).await, &[Code::InvalidArgument]).map(drop)
    }

    fn add_queue(
        &mut self,
        app: &App,
        (queue, present): (&str, Option<Configured>),
        own: &[&DeclaredTask],
        Tasks { tasks: before, mut gone }: Tasks,
    ) {
        // Events go by their topic.
        let own = BTreeSet::from_iter(
            own.iter().filter(|it| !it.handles_events).map(|it| it.name.clone()),
        );
        let added = &own - &before;
        let has_new = added.iter().any(|it| !gone.contains_key(it));
        let kept = if added.is_empty() { 0 } else { key_time(present.as_ref()) };
        let now = now() / 1_000;
        for task in before.iter().filter(|it| !app.tasks.contains_key(*it)) {
            let end = gone.entry(task.clone()).or_default();
            *end = (*end).max(now + kept);
        }
        for (task, end) in gone.iter().filter(|(it, _)| !app.tasks.contains_key(*it)) {
            if *end > now || has_new && before.contains(task) {
                let text = format!(
                    "the app has lost the task {}, and has gained another. If that is a rename or its rollback, its keys no longer \
                     count and its jobs find no worker: give the new task the old name. {ACCEPT}",
                    quoted(task)
                );
                self.warnings.push((queue.to_owned(), text));
            }
        }
        // A queue can also have rules for the tasks of other queues.
        let texts = present.iter().filter_map(|it| it.summary.texts.as_ref());
        let ruled = texts.flat_map(|it| it.on_failure.iter().chain(it.task_attempts.keys()));
        let known = before.into_iter().chain(ruled.map(|it| it.to_string()));
        let tasks = known.filter(|it| app.tasks.contains_key(it)).chain(own).collect();
        self.queues.push((queue.to_owned(), Tasks { tasks, gone }, present));
    }

    /// Tasks that the app lacks stay noted, because they can return in another queue.
    async fn add_task(
        &mut self,
        cluster: &Cluster<'_>,
        task: &DeclaredTask,
    ) -> Result<(), Failure> {
        let (now, mut places) = (now() / 1_000, BTreeMap::from([(task.queue.clone(), 0)]));
        let before = self.places.remove(&task.name).unwrap_or_default();
        for (queue, end) in Vec::from_iter(before.into_iter().filter(|(it, _)| *it != task.queue)) {
            let actual = cluster.look(vec![queue.clone()], false).await?;
            let end = if end > 0 { end } else { now + key_time(actual.get(&queue)) };
            let why = if end > now {
                "its kept keys do not count: keep its queue until the keys have expired"
            } else if [Right::Read, Right::Manage].iter().any(|it| cluster.may(*it, &queue))
                && has_keyed_jobs(cluster, &queue, &task.name).await?
            {
                "sends, cancels and signals by key miss its delayed jobs: keep its queue until those have ended"
            } else {
                continue;
            };
            let (name, home) = (quoted(&task.name), quoted(&task.queue));
            let text =
                format!("the task {name} has moved to the queue {home}, where {why}. {ACCEPT}");
            self.warnings.push((queue.clone(), text));
            places.insert(queue, end);
        }
        self.places.insert(task.name.clone(), places);
        Ok(())
    }
}

/// A note that makes no sense counts as none.
fn noted<T: DeserializeOwned + Default>(notes: &Notes, kind: &str, name: &str) -> T {
    notes.others.get(&key_of(kind, name)).and_then(|it| T::deserialize(it).ok()).unwrap_or_default()
}

fn key_time(queue: Option<&Configured>) -> u64 {
    queue.map_or(0, |it| it.summary.settings.keep_keys.max(it.summary.settings.key_window).into())
}

/// It looks at the first hundred. Jobs that are ready will soon be gone.
async fn has_keyed_jobs(cluster: &Cluster<'_>, queue: &str, task: &str) -> Result<bool, Failure> {
    let states = [State::Delayed].into_iter().collect();
    let filter = Filter { states, task: Some(task.into()), ..Filter::default() };
    Ok(cluster.find(queue, filter, 100).await?.iter().any(|it| it.content.options().key.is_some()))
}

/// Says whether none is left. They stay while the task has jobs, because another app can have taken it over.
async fn drop_rules(
    cluster: &Cluster<'_>,
    queue: &Option<Configured>,
    task: &str,
) -> Result<bool, Status> {
    let has_rule = |it: &&Configured| {
        let texts = it.summary.texts.as_ref();
        texts.is_some_and(|it| it.on_failure.contains(task) || it.task_attempts.contains_key(task))
    };
    let texts = queue.as_ref().and_then(|it| it.summary.texts.as_ref());
    let remove_undoes =
        Vec::from_iter(texts.filter(|it| it.undoes.contains_key(task)).map(|_| task.to_owned()));
    let Some(queue) = queue.as_ref().filter(has_rule).map(|it| it.summary.name.to_string()) else {
        return Ok(true);
    };
    let filter = Filter { task: Some(task.into()), ..Filter::default() };
    if !cluster.may(Right::Manage, &queue) || !cluster.find(&queue, filter, 1).await?.is_empty() {
        return Ok(false);
    }
    let (on_failure, task_attempts) =
        ([(task.to_owned(), false)].into(), [(task.to_owned(), 0)].into());
    let request =
        SetQueueRequest { queue, on_failure, task_attempts, remove_undoes, ..<_>::default() };
    Ok(refusal(tasks::store(cluster, request).await, &[Code::ResourceExhausted])?.is_none())
}
