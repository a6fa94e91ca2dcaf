//! Removes what only other releases of an app have stored.

use std::collections::BTreeSet;

use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Cluster, refusal};
use super::neighbours::{Neighbours, owner};
use super::notes::{self, Note};
use super::releases::{Releases, covers};
use super::report::{Report, quoted};
use super::values::{self, DEAD_QUEUE, Values};
use super::{marks, store};
use crate::core::jobs::queue::Configured;
use crate::model::operation::work::{JobOp, TopicPattern};
use crate::net::proto::notice::Level;
use crate::net::proto::{Policy, SetQueueRequest};
use crate::server::api::queues::request::Check;
use crate::server::callers::Right;

/// The release that returns to an unused queue needs its keys, and freed keys never come back.
const KEEP_KEYS: [&str; 2] = ["keep_keys", "key_window"];

/// One call's removals.
pub(super) struct Undo<'a> {
    cluster: &'a Cluster<'a>,
    app: &'a App,
    releases: &'a Releases<'a>,
    /// The app's subscriptions that are not in force. Like the next, they are read when the first subscription would go.
    waiting: Option<BTreeSet<&'a str>>,
    neighbours: Option<Neighbours>,
    /// The ids of the notes that are done.
    pub(super) done: Vec<u64>,
    /// Whether anything was removed. That can have made room.
    pub(super) has_removed: bool,
}

impl<'a> Undo<'a> {
    pub(super) fn new(cluster: &'a Cluster<'a>, app: &'a App, releases: &'a Releases<'a>) -> Self {
        let (waiting, neighbours, done) = (None, None, Vec::new());
        Self { cluster, app, releases, waiting, neighbours, done, has_removed: false }
    }

    /// They can lack room, or be left to the workers of another queue. Those that they replace must stay meanwhile.
    async fn waiting(&mut self) -> Result<&BTreeSet<&'a str>, Status> {
        if self.waiting.is_none() {
            let mut all = Vec::from_iter(&self.app.queues);
            all.retain(|(_, wanted)| !wanted.subscriptions.is_empty());
            let actual =
                self.cluster.look(all.iter().map(|it| it.0.clone()).collect(), true).await?;
            let mut waiting = BTreeSet::new();
            for (queue, wanted) in all {
                let has =
                    |it| actual.get(queue).is_some_and(|all| all.subscriptions.contains_key(it));
                waiting.extend(
                    wanted.subscriptions.keys().filter(|it| !has(*it)).map(TopicPattern::as_str),
                );
            }
            self.waiting = Some(waiting);
        }
        Ok(self.waiting.get_or_insert_default())
    }

    /// Deletes the schedules and subscriptions of a queue that this release lacks. Says whether a subscription stays for now.
    pub(super) async fn lists(&mut self, queue: &str, report: &mut Report) -> Result<bool, Status> {
        let (wanted, others) =
            (self.app.wanted(queue), Vec::from_iter(self.releases.others_in(queue)));
        let own = BTreeSet::from_iter(wanted.patterns());
        let schedules = others.iter().flat_map(|it| &it.schedules).map(String::as_str);
        let mut schedules =
            BTreeSet::from_iter(schedules.filter(|it| !wanted.schedules.contains_key(*it)));
        let patterns = others.iter().flat_map(|it| &it.patterns).map(String::as_str);
        let lost = BTreeSet::from_iter(patterns.filter(|it| !own.contains(it)));
        let mut staying =
            BTreeSet::from_iter(others.iter().flat_map(|it| self.releases.staying(it)));
        if !lost.is_empty() {
            let waiting = self.waiting().await?;
            staying.extend(lost.iter().filter(|it| covers(waiting, it)));
        }

        let has_any = !schedules.is_empty() || !lost.is_empty();
        let names = Vec::from_iter(has_any.then(|| queue.to_owned()));
        let actual = self.cluster.look(names, true).await?;
        if has_any && !self.cluster.may(Right::Manage, queue) {
            let text = format!(
                "queue {} can keep old schedules and subscriptions: the caller lacks the permission manage on it",
                quoted(queue)
            );
            report.say_once([queue, "undo"], Level::Warning, text);
            return Ok(false);
        }
        if let Some(present) = actual.get(queue) {
            schedules.retain(|name| present.schedules.contains_key(*name));
            store::delete_schedules(self.cluster, queue, &schedules, report).await?;
            self.has_removed |= !schedules.is_empty();
            let is_gone =
                |it: &&TopicPattern| lost.contains(it.as_str()) && !staying.contains(it.as_str());
            for pattern in Vec::from_iter(present.subscriptions.keys().filter(is_gone)) {
                self.unsubscribe(queue, pattern, report).await?;
            }
        }
        // A running release can be storing at this moment, and the next call must undo that too.
        let is_done = |it: &&&Note| {
            !self.releases.is_fresh(it) && it.patterns.iter().all(|it| !staying.contains(&**it))
        };
        let done = Vec::from_iter(others.iter().filter(is_done).map(|it| it.id));
        self.done.extend(done);
        Ok(!staying.is_empty())
    }

    /// The events stay: an app without notes can handle them.
    async fn unsubscribe(
        &mut self,
        queue: &str,
        pattern: &TopicPattern,
        report: &mut Report,
    ) -> Result<(), Status> {
        if self.neighbours.is_none() {
            self.neighbours = Some(Neighbours::of(self.cluster, self.app).await?);
        }
        let (name, topic) = (quoted(queue), quoted(pattern.as_str()));
        let others = self.neighbours.as_ref().map(|it| &it.subscriptions);
        if let Some(app) =
            others.and_then(|it| owner(it, queue, pattern.as_str())).map(|it| quoted(it))
        {
            let text = format!("queue {name} stays subscribed to {topic} for the app {app}");
            report.say_once([queue, pattern.as_str()], Level::Warning, text);
            return Ok(());
        }
        let work = JobOp::Unsubscribe { queue: queue.into(), pattern: pattern.clone() };
        self.cluster.execute(work).await?;
        self.has_removed = true;
        let app = quoted(&self.app.name);
        let text =
            format!("unsubscribed queue {name} from {topic}: app {app} no longer handles it");
        report.say(Level::Info, text);
        Ok(())
    }

    /// Gives the settings that this release does not declare their earlier values. With `is_last`, their notes are done.
    pub(super) async fn settings(
        &mut self,
        queue: &str,
        is_last: bool,
        report: &mut Report,
    ) -> Result<(), Status> {
        let declared = self.app.wanted(queue).settings.iter().flat_map(|it| values::names(&it.0));
        let declared = BTreeSet::from_iter(declared.map(values::short));
        let staying = if self.app.claims.contains(queue) { declared } else { KEEP_KEYS.into() };
        let noted = notes::of(&self.releases.notes.settings, queue).iter();
        let mut outdated = Vec::from_iter(noted.filter(|it| !staying.contains(&*it.setting)));
        if outdated.is_empty() || !self.cluster.may(Right::Manage, queue) {
            return Ok(());
        }
        // A queue that was deleted stays so.
        if let Some(present) = self.cluster.look(vec![queue.to_owned()], false).await?.get(queue) {
            let mut marked = marks::of(Some(present));
            for note in outdated.clone() {
                if self.restore(note, present, report).await? {
                    marked.retain(|it| values::short(it) != note.setting);
                } else {
                    outdated.retain(|it| it.id != note.id);
                }
            }
            if marked != marks::of(Some(present)) {
                let unmarked = self.cluster.change_existing(marks::set(queue, &marked)).await;
                refusal(unmarked, &[Code::NotFound, Code::ResourceExhausted])?;
            }
        }
        self.done.extend(outdated.iter().filter(|_| is_last).map(|it| it.id));
        Ok(())
    }

    /// Says whether the note is done. One that makes no sense changes nothing.
    async fn restore(
        &self,
        note: &Note,
        present: &Configured,
        report: &mut Report,
    ) -> Result<bool, Status> {
        let Some(name) = values::long(&note.setting) else { return Ok(true) };
        let Some(work) = self.setting_of(name, note) else { return Ok(true) };
        let JobOp::Set { changes, texts, .. } = &work else { return Ok(true) };
        let before = Values::beneath(Some(present));
        let after = before.with(changes, texts);
        if after == before {
            return Ok(true);
        }
        let (setting, queue) = (values::short(name), quoted(&note.queue));
        let codes = [Code::NotFound, Code::PermissionDenied, Code::ResourceExhausted];
        if let Some(why) = refusal(self.cluster.change_existing(work).await, &codes)? {
            let why = why.message();
            let text = format!("queue {queue} keeps the {setting} of an earlier release: {why}");
            report.say_once([&note.queue, name], Level::Warning, text);
            return Ok(false);
        }
        let value = after.shown(name);
        let text =
            format!("{setting} of queue {queue} is {value} again: the app no longer declares it");
        report.say(Level::Info, text);
        if KEEP_KEYS.contains(&name) && after.get(name).as_u64() < before.get(name).as_u64() {
            let text = format!(
                "queue {queue} has a shorter {setting} again: kept keys are freed, so jobs can run twice"
            );
            report.say(Level::Warning, text);
        }
        Ok(true)
    }

    fn setting_of(&self, name: &str, note: &Note) -> Option<JobOp> {
        if name != DEAD_QUEUE {
            let changes = values::changes_to(name, &note.value)?;
            return Some(JobOp::Set {
                queue: (*note.queue).into(),
                changes,
                texts: <_>::default(),
            });
        }
        let policy = Policy { dead_queue: Some(note.value.as_str()?.to_owned()), ..<_>::default() };
        let request =
            SetQueueRequest { queue: note.queue.clone(), policy: Some(policy), ..<_>::default() };
        let mut check = Check::default();
        let (work, _) = check.set(request, &self.cluster.viewer);
        check.finish().ok().map(|()| work)
    }
}
