//! What queues must know of tasks: which have failure handlers, what those undo, and which want more attempts than the default.

use std::collections::{BTreeMap, BTreeSet};

use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Actual, Cluster, refusal};
use super::report::{ROUND, Report, quoted};
use super::values::Values;
use crate::model::operation::work::limits::{DEFAULT_ATTEMPTS, MAX_ATTEMPTS, MAX_HANDLED};
use crate::net::proto::notice::Level;
use crate::net::proto::{DeclaredTask, SetQueueRequest};
use crate::server::api::errors::Failure;
use crate::server::api::queues::request::Check;

/// Tasks times queues can be millions. A later call finds the rest.
const MOST_CHANGES: usize = 20_000;

/// The attempts that a queue must store for a task; 0 for none.
fn attempts(task: &DeclaredTask) -> u32 {
    let is_stored = task.max_attempts > DEFAULT_ATTEMPTS && task.name.len() <= MAX_HANDLED;
    if is_stored { task.max_attempts.min(MAX_ATTEMPTS) } else { 0 }
}

fn has_rule(task: &DeclaredTask) -> bool {
    task.on_failure || attempts(task) > 0
}

/// It means nothing without a handler. If the code does not say it, what an operator has set stays.
fn undoes(task: &DeclaredTask) -> Option<bool> {
    task.undoes.filter(|_| task.on_failure)
}

/// What the first queues lack. A job of any task can be sent to any queue that the worker serves.
///
/// Only with `is_exact` is anything turned off or lowered. A worker can be of an older deploy, and a death without its handler
/// would be lost for good.
pub(super) async fn changes(
    cluster: &Cluster<'_>,
    app: &App,
    is_exact: bool,
) -> Result<Vec<SetQueueRequest>, Failure> {
    let ruled = Vec::from_iter(app.tasks.values().filter(|it| has_rule(it)));
    if ruled.is_empty() && !is_exact {
        return Ok(Vec::new());
    }
    let own = app.tasks.values().filter(|it| has_rule(it) || is_exact && !it.only_sent);
    let queues = BTreeSet::from_iter(own.map(|it| &it.queue).chain(&app.serves));
    let actual = cluster.look(queues.iter().map(|it| (*it).clone()).collect(), false).await?;
    let mut by_queue = BTreeMap::<_, Vec<_>>::new();
    ruled.iter().for_each(|it| by_queue.entry(&it.queue).or_default().push(*it));
    let (mut all, mut count) = (Vec::new(), 0);
    for queue in queues {
        if count > MOST_CHANGES {
            break;
        }
        let is_served = app.serves.contains(queue);
        let wanted = if is_served { Some(&ruled) } else { by_queue.get(queue) };
        let texts = actual.get(queue).and_then(|it| it.summary.texts.clone()).unwrap_or_default();
        let stored = texts.on_failure.iter().chain(texts.task_attempts.keys());
        let stored = stored.filter_map(|it| app.tasks.get(&**it));
        let mut request = SetQueueRequest { queue: queue.clone(), ..<_>::default() };
        for task in wanted.into_iter().flatten().copied().chain(stored) {
            if task.queue != *queue && !is_served {
                continue;
            }
            let may_lower = is_exact && !task.only_sent;
            let has_handler = texts.on_failure.contains(&*task.name);
            if task.on_failure != has_handler && (task.on_failure || may_lower) {
                request.on_failure.insert(task.name.clone(), task.on_failure);
            }
            let stored = texts.undoes.get(&*task.name);
            request.undoes.extend(
                undoes(task).filter(|it| stored != Some(it)).map(|it| (task.name.clone(), it)),
            );
            if stored.is_some() && !task.on_failure && may_lower {
                request.remove_undoes.push(task.name.clone());
            }
            let most = texts.task_attempts.get(&*task.name).copied().unwrap_or(0);
            if attempts(task) > most || attempts(task) < most && may_lower {
                request.task_attempts.insert(task.name.clone(), attempts(task));
            }
        }
        let changes = request.on_failure.len() + request.task_attempts.len() + request.undoes.len();
        count += changes;
        all.extend((changes > 0).then_some(request));
    }
    Ok(all)
}

/// Stores one of [`changes`].
pub(super) async fn store(cluster: &Cluster<'_>, request: SetQueueRequest) -> Result<(), Status> {
    let (mut check, queue) = (Check::default(), request.queue.clone());
    let (work, _) = check.set(request, &cluster.viewer);
    check.finish().map_err(|wrong| Failure::Invalid(wrong).about(Some(("queue", queue)), None))?;
    cluster.execute(work).await.map(drop)
}

/// A worker's part. Its jobs run whatever the cluster says.
pub(super) async fn keep(
    cluster: &Cluster<'_>,
    app: &App,
    report: &mut Report,
) -> Result<(), Status> {
    let mut lacking = BTreeMap::new();
    for request in changes(cluster, app, false).await? {
        let codes = [Code::PermissionDenied, Code::ResourceExhausted, Code::InvalidArgument];
        if let Some(why) = refusal(store(cluster, request.clone()).await, &codes)? {
            lacking.insert(
                request.queue.clone(),
                (request, format!("{}; trying again", why.message())),
            );
        }
    }
    tell(cluster, app, lacking, report).await
}

/// The same for a worker that stores nothing.
pub(super) async fn watch(
    cluster: &Cluster<'_>,
    app: &App,
    report: &mut Report,
) -> Result<(), Status> {
    let why = "this worker declares nothing: declare the app in a deploy step";
    let all = changes(cluster, app, false).await?.into_iter();
    tell(cluster, app, all.map(|it| (it.queue.clone(), (it, why.to_owned()))).collect(), report)
        .await
}

async fn tell(
    cluster: &Cluster<'_>,
    app: &App,
    lacking: BTreeMap<String, (SetQueueRequest, String)>,
    report: &mut Report,
) -> Result<(), Status> {
    // A queue can be deleted, or another release declared.
    if app.tasks.values().any(has_rule) {
        report.renew_after.get_or_insert(ROUND);
    }
    for queue in BTreeSet::from_iter(app.tasks.values().map(|it| &it.queue).chain(&app.serves)) {
        let name = quoted(queue);
        if let Some((request, why)) = lacking.get(queue) {
            let loss = match request.on_failure.is_empty() {
                true if request.task_attempts.is_empty() => {
                    format!("retries in queue {name} do not know what its handlers undo")
                }
                true => format!("no job of queue {name} gets more attempts than its queue"),
                false => format!("jobs that die in queue {name} get no on_failure"),
            };
            report.say_once([queue, "tasks"], Level::Error, format!("{loss}: {why}"));
        } else if report.had([queue, "tasks"]) {
            let text =
                format!("now in force: the failure handlers and max attempts of queue {name}");
            report.say(Level::Info, text);
        }
    }
    if report.is_start {
        warn_of_caps(
            app,
            &cluster.look(app.serves.iter().cloned().collect(), false).await?,
            report,
        );
    }
    Ok(())
}

fn warn_of_caps(app: &App, actual: &Actual, report: &mut Report) {
    for task in app.tasks.values().filter(|it| app.serves.contains(&it.queue)) {
        let settings = Values::in_force(actual.get(&task.queue)).0;
        // The cluster finds a task's own limit by the job's header, and events have none.
        let wins = settings.has_default_attempts() && !task.handles_events && attempts(task) > 0;
        if (1..task.max_attempts).contains(&settings.max_attempts) && !wins {
            let (name, queue, most) =
                (quoted(&task.name), quoted(&task.queue), settings.max_attempts);
            let text = format!(
                "task {name} gets only {most} attempts: raise max_attempts of queue {queue}"
            );
            report.say(Level::Warning, text);
        }
    }
}
