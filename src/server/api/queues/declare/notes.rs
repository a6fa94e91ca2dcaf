//! The notes of an app: delayed jobs with keys, in a queue of their own. Workers of 0.6.0 read and write the same ones.
//!
//! | key | one for each | fields |
//! | --- | --- | --- |
//! | `release/…` | release; its id is its rank | `release`; `queues`, which it claims; `code` |
//! | `worker/…` | running worker; its push is its last sign of life | `release`; `queues`, which it serves |
//! | `stored/…` | queue that a release has stored | `queue`, `release`; `schedules`, by name; `patterns` |
//! | `setting/…` | declared setting | `queue`, `setting`; `value`, which it had before |
//! | `tasks/…`, `moves/tasks` | queue, and app | see `renames` |

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;
use serde_json::Value as Json;
use tonic::{Code, Status};

use super::app::App;
use super::cluster::{Cluster, refusal};
use crate::core::jobs::queue::Queues;
use crate::model::operation::RELEASES;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::limits::{MAX_DELAY, MAX_IDS, MAX_ITEMS};
use crate::model::operation::work::{Item, JobOp, JobReply, Released, State, Which};
use crate::net::proto::NewItem;
use crate::server::api::errors::Failure;
use crate::server::api::queues::request::Check;
use crate::server::api::queues::scopes::shortened;
use crate::server::api::queues::times::duration;

/// Ready jobs would set off the alert for jobs that wait.
const DELAY: Duration = Duration::from_hours(365 * 24);
/// What the notes of one app can have. Workers of 0.6.0 read no more.
const MOST_NOTES: u64 = 20_000;
const MOST_BYTES: u64 = 16 << 20;

/// The fields that its kind lacks are empty.
#[derive(Clone, Default, Deserialize)]
#[serde(default)]
pub(super) struct Note {
    #[serde(skip)]
    pub(super) id: u64,
    #[serde(skip)]
    pub(super) key: String,
    /// In milliseconds since 1970.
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
}

/// The oldest first. Jobs that make no sense are left out.
#[derive(Default)]
pub(super) struct Notes {
    /// The name of their queue.
    pub(super) queue: String,
    pub(super) releases: Vec<Note>,
    pub(super) workers: Vec<Note>,
    /// By queue, like the next.
    pub(super) stored: BTreeMap<String, Vec<Note>>,
    pub(super) settings: BTreeMap<String, Vec<Note>>,
    /// The notes of other kinds, by key.
    pub(super) others: BTreeMap<String, Json>,
    /// How many jobs their queue has, and their bytes. None if it is missing.
    pub(super) size: Option<(u64, u64)>,
    has_due: bool,
}

/// The queue with the notes of an app.
pub(super) fn queue_of(app: &App) -> String {
    shortened(&format!("{RELEASES}{}", app.name)).to_string()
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
    pub(super) async fn read(cluster: &Cluster<'_>, queue: String) -> Result<Self, Failure> {
        let name = queue.clone();
        let size = move |it: &Queues| {
            let summary = it.configured(&name, false)?.summary;
            Some((summary.counts.iter().sum(), summary.bytes))
        };
        let mut notes = Self { size: cluster.read(size).await?, queue, ..Self::default() };
        // A caller with the permission `push` can have put anything there.
        if notes.size.is_some() && notes.has_room(0, 0, 2) {
            let items =
                cluster.find(&notes.queue, Filter::default(), 2 * MOST_NOTES as usize).await?;
            items.iter().for_each(|item| notes.add(item));
        }
        Ok(notes)
    }

    /// Whether it stays within so many times its limits, with further notes and their bytes.
    fn has_room(&self, notes: usize, bytes: usize, times: u64) -> bool {
        let (count, size) = self.size.unwrap_or_default();
        count + notes as u64 <= times * MOST_NOTES && size + bytes as u64 <= times * MOST_BYTES
    }

    /// Stores notes. Says why if the cluster takes none now.
    pub(super) async fn write(
        &self,
        cluster: &Cluster<'_>,
        mut notes: Vec<NewItem>,
    ) -> Result<Option<String>, Status> {
        // A running worker must not look gone for that.
        let new = Vec::from_iter(
            notes.iter().filter(|new| self.workers.iter().all(|it| it.key != new.key)),
        );
        if !new.is_empty() && !self.has_room(new.len(), new.iter().map(|it| it.text.len()).sum(), 1)
        {
            return Ok(Some(format!("they would exceed {MOST_NOTES} notes or 16 MiB")));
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
            _ => return,
        };
        list.push(note);
    }
}

/// A delay needs the calendar.
fn clocks_differ(status: &Status) -> bool {
    use tonic_types::StatusExt as _;
    status.get_details_error_info().is_some_and(|it| it.reason == "CLOCKS_DIFFER")
}
