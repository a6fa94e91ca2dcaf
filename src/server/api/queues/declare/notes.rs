//! The notes of an app: delayed jobs with keys, in a queue of their own. Workers of 0.6.0 read and write the same ones.
//!
//! | key | one for each | fields |
//! | --- | --- | --- |
//! | `release/…` | release; its id is its rank | `release`; `queues`, which it claims; `code` |
//! | `worker/…` | running worker; its push is its last sign of life | `release`; `queues`, which it serves |
//! | `stored/…` | queue that a release has stored | `queue`, `release`; `schedules`, by name; `patterns` |
//! | `setting/…` | declared setting | `queue`, `setting`; `value`, which it had before |
//! | `deleted/…` | deleted schedule whose jobs can be left | `queue`, `task`, `group`, `job_key`, `fired`, `successor` |
//! | `tasks/…`, `moves/tasks` | queue, and app | see `renames` |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value as Json;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Cluster, refusal};
use super::report::quoted;
use crate::core::jobs::queue::{Pattern, Queues};
use crate::model::operation::RELEASES;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::limits::{MAX_DELAY, MAX_IDS, MAX_ITEMS, MAX_TOUCHED};
use crate::model::operation::work::{
    Item, JobOp, JobReply, QueueSummary, Released, State, TextChanges, Which,
};
use crate::net::proto::NewItem;
use crate::server::api::errors::Failure;
use crate::server::api::queues::request::Check;
use crate::server::api::queues::scopes::shortened;
use crate::server::api::queues::times::duration;
use crate::server::callers::Right;

/// Ready jobs would set off the alert for jobs that wait.
const DELAY: Duration = Duration::from_hours(365 * 24);
/// What the notes of one app can have.
const MOST_NOTES: usize = 50_000;
const MOST_BYTES: u64 = 16 << 20;
/// How many apps a caller can name without a permission on their notes. Each takes a queue and memory of the name's prefix.
const MOST_APPS: usize = 10;
/// The annotation with the name of that caller.
const CREATOR: &str = "ftqueue-named-by";

/// The fields that its kind lacks are empty.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Note {
    #[serde(skip)]
    pub(super) id: u64,
    #[serde(skip)]
    pub(super) key: String,
    /// In milliseconds since 1970, like `fired`.
    #[serde(skip)]
    pub(super) time: u64,
    pub(super) release: String,
    pub(super) queues: BTreeSet<String>,
    pub(super) code: String,
    pub(super) queue: String,
    pub(super) schedules: BTreeSet<String>,
    pub(super) patterns: BTreeSet<String>,
    pub(super) setting: String,
    pub(super) value: Json,
    pub(super) task: String,
    pub(super) group: String,
    pub(super) job_key: String,
    pub(super) fired: u64,
    pub(super) successor: String,
}

/// The oldest first. Jobs that make no sense are left out.
#[derive(Default)]
pub(super) struct Notes {
    /// The name of their queue.
    pub(super) queue: String,
    pub(super) releases: Vec<Note>,
    pub(super) workers: Vec<Note>,
    /// By queue, like the next two.
    pub(super) stored: BTreeMap<String, Vec<Note>>,
    pub(super) settings: BTreeMap<String, Vec<Note>>,
    pub(super) deleted: BTreeMap<String, Vec<Note>>,
    /// The notes of other kinds, by key.
    pub(super) others: BTreeMap<String, Json>,
    exists: bool,
    is_full: bool,
    has_due: bool,
}

/// The key of a note.
pub(super) fn key_of(kind: &str, name: &str) -> String {
    shortened(&format!("{kind}/{name}")).to_string()
}

/// Without `replace`, the first note of a key stays.
pub(super) fn new_note(key: String, fields: &Json, replace: bool) -> NewItem {
    let (text, delay) = (fields.to_string(), Some(duration(DELAY)));
    NewItem { key, text, replace, delay, ..NewItem::default() }
}

/// The notes of one kind for a queue.
pub(super) fn of<'a>(notes: &'a BTreeMap<String, Vec<Note>>, queue: &str) -> &'a [Note] {
    notes.get(queue).map_or(&[], Vec::as_slice)
}

impl Notes {
    /// The notes of an app, unless it has no name. An inner error says why the caller cannot use them.
    ///
    /// A name belongs to the callers that have `right` on one of the app's queues, or on that of its notes.
    pub(super) async fn open(
        cluster: &Cluster<'_>,
        app: &App,
        right: Right,
    ) -> Result<Option<Result<Self, String>>, Status> {
        let queue = shortened(&format!("{RELEASES}{}", app.name)).to_string();
        let is_granted = cluster.may(right, &queue);
        if app.name.is_empty() || !is_granted && !app.queues.keys().any(|it| cluster.may(right, it))
        {
            return Ok(None);
        }
        let notes = Self::read(cluster, queue).await?;
        let claimed = Vec::from_iter(notes.releases.iter().flat_map(|it| &it.queues));
        let why = if is_granted {
            None
        } else if !claimed.is_empty() && !claimed.iter().any(|it| cluster.may(right, it)) {
            Some("its name belongs to an app in other queues".to_owned())
        } else if !notes.exists && right == Right::Manage {
            notes.create(cluster).await?
        } else {
            None
        };
        let cure = format!("or give the caller the permission manage on {}", quoted(&notes.queue));
        Ok(Some(why.map_or(Ok(notes), |why| Err(format!("{why}: choose another name, {cure}")))))
    }

    /// Those of the first thousand other apps.
    pub(super) async fn of_others(&self, cluster: &Cluster<'_>) -> Result<Vec<String>, Failure> {
        let names = all_queues(cluster).await?.into_iter().map(|it| it.name.to_string());
        Ok(names.filter(|name| *name != self.queue).collect())
    }

    pub(super) async fn read(cluster: &Cluster<'_>, queue: String) -> Result<Self, Failure> {
        let name = queue.clone();
        let bytes = move |it: &Queues| it.configured(&name, false).map(|it| it.summary.bytes);
        let bytes = cluster.read(bytes).await?;
        let mut notes = Self { queue, exists: bytes.is_some(), ..Self::default() };
        // A caller with the permission `push` can have put anything there.
        if bytes.is_some_and(|bytes| bytes <= 2 * MOST_BYTES) {
            let items = cluster.find(&notes.queue, Filter::default(), MOST_NOTES).await?;
            notes.is_full = items.len() >= MOST_NOTES;
            items.iter().for_each(|item| notes.add(item));
        }
        notes.is_full |= bytes.is_some_and(|bytes| bytes > MOST_BYTES);
        Ok(notes)
    }

    /// Stores notes. Says why if the cluster takes none now.
    pub(super) async fn write(
        &self,
        cluster: &Cluster<'_>,
        mut notes: Vec<NewItem>,
    ) -> Result<Option<String>, Status> {
        if self.is_full && !notes.is_empty() {
            return Ok(Some("it is too large: delete it while no deploy runs".to_owned()));
        }
        while !notes.is_empty() {
            let mut bytes = 0;
            let fit = notes.iter().take(MAX_ITEMS).take_while(|it| {
                bytes += it.text.len();
                bytes <= 256 << 10
            });
            let count = fit.count().max(1);
            let mut check = Check::default();
            let work = check.push(self.queue.clone(), notes.drain(..count).as_slice());
            check.finish().map_err(Failure::Invalid)?;
            match cluster.execute_own(work).await {
                Err(status)
                    if status.code() == Code::ResourceExhausted || clocks_differ(&status) =>
                {
                    return Ok(Some(status.message().to_owned()));
                }
                written => drop(written?),
            }
        }
        Ok(None)
    }

    /// By id, so that a note that was written again meanwhile stays.
    pub(super) async fn remove(&self, cluster: &Cluster<'_>, ids: Vec<u64>) -> Result<(), Status> {
        for some in Vec::from_iter(BTreeSet::from_iter(ids)).chunks(MAX_IDS) {
            let work =
                JobOp::Remove { queue: (*self.queue).into(), which: Which::Ids(some.to_vec()) };
            refusal(cluster.execute_own(work).await, &[Code::NotFound])?;
        }
        Ok(())
    }

    /// Delays the notes again whose year is over. They keep their ids.
    pub(super) async fn delay_again(&self, cluster: &Cluster<'_>) -> Result<(), Status> {
        if !self.has_due {
            return Ok(());
        }
        let (queues, most) = (vec![(*self.queue).into()], MAX_ITEMS as u32);
        let receive = JobOp::Receive { queues, most, lease: None, extras: <_>::default() };
        let due = cluster.execute_own(receive).await;
        let leases = Vec::from_iter(due.iter().flat_map(JobReply::handed_out).map(|it| it.lease));
        if !leases.is_empty() {
            let as_what = Released::Untried(MAX_DELAY);
            cluster.execute_own(JobOp::Release { leases, as_what, error: "".into() }).await?;
        }
        Ok(())
    }

    /// Says why if the caller has named too many apps, or there is no room.
    async fn create(&self, cluster: &Cluster<'_>) -> Result<Option<String>, Status> {
        let caller = cluster.viewer.name().unwrap_or_default();
        let count = |all: Vec<QueueSummary>| {
            let creators = all.iter().filter_map(|it| it.texts.as_ref()?.annotations.get(CREATOR));
            creators.filter(|it| ***it == *caller).count()
        };
        let too_many = Some(format!("this caller has named {MOST_APPS} apps already"));
        if count(all_queues(cluster).await?) >= MOST_APPS {
            return Ok(too_many);
        }
        let annotations = [(CREATOR.into(), Some(caller.into()))].into();
        let (queue, texts) = (&*self.queue, TextChanges { annotations, ..<_>::default() });
        let set = JobOp::Set { queue: queue.into(), changes: <_>::default(), texts };
        if refusal(cluster.execute_own(set).await, &[Code::ResourceExhausted])?.is_some() {
            return Ok(Some("the cluster has no room for its notes".to_owned()));
        }
        // Calls at the same moment can all have counted too few.
        if count(all_queues(cluster).await?) > MOST_APPS {
            let delete = JobOp::Delete { queue: queue.into() };
            refusal(cluster.execute_own(delete).await, &[Code::NotFound])?;
            return Ok(too_many);
        }
        Ok(None)
    }

    fn add(&mut self, item: &Item) {
        self.has_due |= item.state == State::Ready;
        let key = item.content.options().key.as_deref().unwrap_or_default().to_owned();
        let kind = key.split('/').next().unwrap_or_default();
        if matches!(kind, "tasks" | "moves") {
            self.others.extend(serde_json::from_slice(item.content.body()).map(|it| (key, it)));
            return;
        }
        let Ok(fields) = serde_json::from_slice::<Note>(item.content.body()) else { return };
        let note = Note { id: item.id, time: item.content.push_time(), key: key.clone(), ..fields };
        let list = match (kind, note.release.is_empty(), note.queue.is_empty()) {
            ("release", false, _) => &mut self.releases,
            ("worker", false, _) => &mut self.workers,
            ("stored", false, false) => self.stored.entry(note.queue.clone()).or_default(),
            ("setting", _, false) => self.settings.entry(note.queue.clone()).or_default(),
            ("deleted", _, false) => self.deleted.entry(note.queue.clone()).or_default(),
            _ => return,
        };
        list.push(note);
    }
}

/// The first thousand queues of notes.
async fn all_queues(cluster: &Cluster<'_>) -> Result<Vec<QueueSummary>, Failure> {
    let all = std::iter::once(Pattern::Prefix(""));
    let page = cluster.read(|it| it.list_among(all, RELEASES, None, MAX_TOUCHED as u32)).await?;
    Ok(if let JobReply::Queues(queues, _) = page { queues } else { Vec::new() })
}

/// A delay needs the calendar.
fn clocks_differ(status: &Status) -> bool {
    use tonic_types::StatusExt as _;
    status.get_details_error_info().is_some_and(|it| it.reason == "CLOCKS_DIFFER")
}
