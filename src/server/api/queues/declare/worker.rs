//! A worker's call: it notes that its release runs, and brings the queues that this release owns up to date.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::json;
use tokio::time::timeout;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Actual, Cluster, refusal};
use super::notes::{self, Note, Notes, key_of, new_note};
use super::releases::Releases;
use super::renames::Survey;
use super::report::{ROUND, Report, about, quoted};
use super::store::{self, Refused};
use super::undo::Undo;
use super::values::Values;
use super::{advice, names, tasks};
use crate::model::operation::work::JobOp;
use crate::net::proto::NewItem;
use crate::net::proto::notice::Level;
use crate::server::api::queues::times::now;
use crate::server::callers::Right;

/// The time until the next call while something finds no room.
const SOON: Duration = Duration::from_secs(2);
/// Further workers of a release have no notes, so that a call costs the same with any number of them.
const MOST_WORKERS: usize = 64;
const MOST_NAMED: usize = 10;

pub(super) async fn renew(
    cluster: &Cluster<'_>,
    app: &App,
    report: &mut Report,
) -> Result<(), Status> {
    let (mut notes, mut trouble) = match names::notes_of(cluster, app, Right::Manage).await? {
        Some(Ok(notes)) => (Some(notes), None),
        Some(Err(why)) => (None, Some(why)),
        None => (None, None),
    };
    let began = now();
    if let Some(notes) = &mut notes {
        trouble = notes.write(cluster, signs_of_life(app, notes)).await?;
        *notes = Notes::read(cluster, notes.queue.clone()).await?;
    }
    report.next.noted = if trouble.is_none() { Some(began) } else { report.before.noted };
    let until = report.before.noted.map_or(began, |last| last.min(began));
    let releases = notes.as_ref().map(|notes| Releases::new(app, notes, until));

    let actual = cluster.look(app.queues.keys().cloned().collect(), false).await?;
    let due = due(app, &actual, releases.as_ref().filter(|_| trouble.is_none()), report);
    let due = Vec::from_iter(
        due.into_iter().filter(|it| releases.as_ref().is_none_or(|all| all.owns(it))),
    );
    // The notes come first, so that whatever is stored can be undone after a crash.
    if let Some(releases) = releases.as_ref().filter(|_| trouble.is_none()) {
        trouble = releases.notes.write(cluster, notes_of(app, releases, &due, &actual)).await?;
    }
    let (mut refused, changed) = store::store(cluster, app, &due).await?;
    let mut unsettled = BTreeSet::new();
    if let Some(releases) = releases.as_ref().filter(|_| trouble.is_none()) {
        unsettled.extend(due.iter().filter(|it| releases.is_early() || releases.is_contested(it)));
        // A newer release can have stored these queues during this call. A later note makes it do so again.
        releases
            .notes
            .write(cluster, changed.iter().map(|it| note_of_queue(app, it)).collect())
            .await?;
        subscribe_to_old_names(cluster, app, releases).await?;
        if clean(cluster, app, releases, &due, report).await? {
            (refused, _) = store::store(cluster, app, &Vec::from_iter(refused.into_keys())).await?;
        }
    }
    // Without its own note, a worker cannot tell who is silent, because the cluster may take those of nobody.
    if let Some(releases) =
        releases.as_ref().filter(|_| report.next.noted == Some(began) || report.is_start)
    {
        releases.notes.remove(cluster, releases.outdated()).await?;
    }

    let after = cluster.look(app.queues.keys().cloned().collect(), false).await?;
    for queue in app.queues.keys() {
        let owns = releases.as_ref().is_none_or(|it| it.owns(queue));
        let is_stored = owns && !refused.contains_key(queue) && !unsettled.contains(queue);
        // A queue that was deleted during this call is due in the next one.
        let id = actual.get(queue).or_else(|| after.get(queue)).map_or(0, |it| it.summary.id);
        report.next.stored.push(is_stored.then_some(id));
        tell_of_queue(app, queue, (owns, &refused), &after, report);
    }
    if notes.is_some() || trouble.is_some() || app.queues.values().any(|it| !it.is_empty()) {
        report.renew_after = Some(if refused.is_empty() { ROUND } else { SOON });
    }
    tasks::keep(cluster, app, report).await?;
    tell_of_notes(app, trouble.as_deref(), report);
    if !report.before.is_advised {
        // No job must wait for warnings. On a slow cluster, the next call gives them.
        let advice =
            tell_at_start(cluster, app, releases.as_ref().filter(|_| trouble.is_none()), report);
        let Ok(told) = timeout(cluster.left() / 2, advice).await else {
            report.renew_after = Some(SOON);
            return Ok(());
        };
        told?;
    }
    report.next.is_advised = true;
    Ok(())
}

/// Lets an older release take over without waiting for this worker's silence.
pub(super) async fn leave(cluster: &Cluster<'_>, app: &App) -> Result<(), Status> {
    let (notes, end) =
        (Notes::read(cluster, notes::queue_of(app)).await?, format!("/{}", app.worker));
    let can_manage = |it: &&Note| it.queues.iter().any(|it| cluster.may(Right::Manage, it));
    let allowed =
        BTreeSet::from_iter(notes.releases.iter().filter(can_manage).map(|it| &it.release));
    let is_granted = cluster.may(Right::Manage, &notes.queue);
    let own = notes.workers.iter().filter(|it| it.key.ends_with(&end));
    let own = own.filter(|it| is_granted || allowed.contains(&it.release));
    notes.remove(cluster, own.map(|it| it.id).collect()).await
}

fn signs_of_life(app: &App, notes: &Notes) -> Vec<NewItem> {
    let (key, mut all) = (key_of("worker", &format!("{}/{}", app.release, app.worker)), Vec::new());
    if notes.releases.iter().all(|it| it.release != app.release) {
        let fields = json!({ "release": app.release, "queues": app.claims, "code": app.code });
        all.push(new_note(key_of("release", &app.release), &fields, false));
    }
    // The notes of killed workers must not keep this one from speaking for its release.
    let recent = now().saturating_sub(2 * ROUND.as_millis() as u64);
    let others = notes.workers.iter().filter(|it| it.release == app.release && it.time > recent);
    if others.count() < MOST_WORKERS || notes.workers.iter().any(|it| it.key == key) {
        all.push(new_note(key, &json!({ "release": app.release, "queues": app.serves }), true));
    }
    all
}

/// The queues that this worker has not stored yet, or that were deleted or stored by another release since.
///
/// It leaves the others alone, so an operator's change holds until the next start.
fn due(
    app: &App,
    actual: &Actual,
    releases: Option<&Releases<'_>>,
    report: &mut Report,
) -> Vec<String> {
    let mut all = Vec::new();
    for (place, (queue, wanted)) in app.queues.iter().enumerate() {
        let stored = report.before.stored.get(place).copied().flatten();
        let id = actual.get(queue).map_or(0, |it| it.summary.id);
        let owns = releases.is_none_or(|it| it.owns(queue));
        if owns && stored.is_some_and(|it| it != 0 && it != id) && !wanted.is_empty() {
            let text =
                format!("queue {} was deleted: the worker has declared it again", quoted(queue));
            report.say(Level::Warning, text);
        }
        if stored != Some(id) || releases.is_some_and(|it| !it.was_last_in(&app.release, queue)) {
            all.push(queue.clone());
        }
    }
    all
}

fn notes_of(app: &App, releases: &Releases<'_>, due: &[String], actual: &Actual) -> Vec<NewItem> {
    let unnoted = due.iter().filter(|it| !releases.was_last_in(&app.release, it));
    let settings = due.iter().flat_map(|it| store::values_before(app, releases.notes, it, actual));
    unnoted.map(|it| note_of_queue(app, it)).chain(settings).collect()
}

fn note_of_queue(app: &App, queue: &str) -> NewItem {
    let wanted = app.wanted(queue);
    let fields = json!({
        "queue": queue,
        "release": app.release,
        "schedules": Vec::from_iter(wanted.schedules.keys().map(|it| &**it)),
        "patterns": Vec::from_iter(wanted.patterns()),
    });
    new_note(key_of("stored", &format!("{}/{queue}", app.release)), &fields, true)
}

/// In a rollback, this worker's release publishes to a renamed topic before it owns the queue again.
async fn subscribe_to_old_names(
    cluster: &Cluster<'_>,
    app: &App,
    releases: &Releases<'_>,
) -> Result<(), Status> {
    for (queue, patterns) in releases.renamed_by_newer() {
        let actual = cluster.look(vec![queue.to_owned()], true).await?;
        let is_old = |work: &JobOp| matches!(work, JobOp::Subscribe { pattern, .. } if patterns.contains(pattern.as_str()));
        let missing = app.wanted(queue).operations(queue).filter(is_old);
        let missing = Vec::from_iter(missing.filter(|it| !store::is_there(it, actual.get(queue))));
        // The note makes the owner remove them once this release has stopped.
        if !missing.is_empty()
            && releases.notes.write(cluster, vec![note_of_queue(app, queue)]).await?.is_none()
        {
            for result in cluster.execute_all(missing).await {
                refusal(result, &[Code::ResourceExhausted])?;
            }
        }
    }
    Ok(())
}

/// Undoes what other releases have left, after this one's own is stored. Says whether that can have made room.
async fn clean(
    cluster: &Cluster<'_>,
    app: &App,
    releases: &Releases<'_>,
    due: &[String],
    report: &mut Report,
) -> Result<bool, Status> {
    let mut undo = Undo::new(cluster, app, releases);
    let due = BTreeSet::from_iter(due.iter().map(String::as_str));
    let mut queues = BTreeSet::from_iter(releases.to_clean().chain(due.iter().copied()));
    queues.retain(|_| !releases.is_early());
    for &queue in &queues {
        let (stays, owns) = (undo.lists(queue, report).await?, releases.owns(queue));
        // A deploy step stores settings before its workers start, and an old worker's later calls must leave them.
        if due.contains(queue) || !owns {
            undo.settings(queue, !releases.is_contested(queue), report).await?;
        }
        // The other release's note stays, so only one of this release shows it that its queue was undone.
        if stays && !owns && !releases.was_last_in(&app.release, queue) {
            releases.notes.write(cluster, vec![note_of_queue(app, queue)]).await?;
        }
    }
    releases.notes.remove(cluster, undo.done).await?;
    releases.notes.delay_again(cluster).await?;
    Ok(undo.has_removed)
}

fn tell_of_queue(
    app: &App,
    queue: &str,
    (owns, refused): (bool, &Refused),
    actual: &Actual,
    report: &mut Report,
) {
    let (name, wanted) = (quoted(queue), app.wanted(queue));
    let declared =
        wanted.settings.as_ref().map(|(changes, texts)| Values::default().with(changes, texts));
    let has_limit = declared.is_some_and(|it| it.has_limit());
    if let Some((all, why)) = refused.get(queue) {
        let is_held = has_limit
            && all.iter().any(|it| matches!(it, JobOp::Set { queue: of, .. } if **of == *queue));
        let mut names =
            Vec::from_iter(all.iter().take(MOST_NAMED).map(|it| store::name_of(it, queue)));
        names.extend(
            all.len().checked_sub(MOST_NAMED).filter(|it| *it > 0).map(|it| format!("{it} more")),
        );
        let plan = if is_held {
            format!("takes no jobs of {name} without its limits")
        } else {
            "works".into()
        };
        let (names, why) = (names.join(", "), why.message());
        let text = format!(
            "not in force: {names} of queue {name}: {why}; the worker {plan}, and tries again"
        );
        report.say_once([queue, "room"], Level::Warning, text);
        if is_held {
            report.hold(queue);
        }
    } else if owns && report.had([queue, "room"]) {
        report.say(Level::Info, format!("now in force: the declarations of queue {name}"));
    } else if !owns && report.was_held(queue) && !Values::in_force(actual.get(queue)).has_limit() {
        // The newer release can be refused too.
        report.hold(queue);
    } else if !owns && report.is_start && app.claims.contains(queue) {
        let text =
            format!("queue {name} keeps the settings and schedules of a newer release that runs");
        report.say(Level::Info, text);
    }
}

fn tell_of_notes(app: &App, trouble: Option<&str>, report: &mut Report) {
    if let Some(why) = trouble {
        let level =
            if app.queues.values().all(|it| it.is_empty()) { Level::Info } else { Level::Warning };
        let name = quoted(&app.name);
        let text = format!(
            "a deploy can leave old schedules and settings behind: the app {name} has no notes: {why}"
        );
        report.say_once(["", "notes"], level, text);
    } else if report.had(["", "notes"]) {
        report.say(Level::Info, "schedules and settings are kept up to date again".to_owned());
    }
}

async fn tell_at_start(
    cluster: &Cluster<'_>,
    app: &App,
    releases: Option<&Releases<'_>>,
    report: &mut Report,
) -> Result<(), Status> {
    if let Some(releases) = releases {
        let (notes, cleaned) = (releases.notes, releases.to_clean().collect());
        Survey::new(cluster, app, notes)
            .await?
            .finish(cluster, (app, notes), false, report)
            .await?;
        for left in advice::left_behind(cluster, app, notes, &cleaned).await? {
            report.say(Level::Warning, about(&left.queue, &left.text));
        }
    }
    Ok(advice::tell(cluster, app, report).await?)
}
