//! Connects a replica to its journal: starts that, hands it the events of each turn, and lets the API search it.

use std::time::Duration;

use tokio::sync::Semaphore;
use tokio::task::spawn_blocking;

use super::clock::wall_clock;
use super::shared::Shared;
use crate::core::jobs::queue::Recording;
use crate::core::replica::Replica;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::Stamp;
use crate::net::proto::ListEventsResponse;
use crate::server::journal::{
    self, DiskSpace, Journal, Line, QueueTimes, Search, Settings, Sought, Swept, TaskKey,
    TaskQuery, TaskReport, TaskTotals,
};

/// How many searches run at a time. Each has a segment in memory.
static SEARCHES: Semaphore = Semaphore::const_new(2);
/// How long a replica that stops waits for its last events to be written.
const LAST_WRITE: Duration = Duration::from_millis(500);

/// A replica's journal, if it keeps one. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Journaling(Option<(Journal, Recording)>);

impl Journaling {
    /// A journal that keeps events for no time only deletes the files of an earlier run.
    ///
    /// # Errors
    /// If the system has no thread left.
    pub(super) fn start(shared: &Shared, settings: Settings, memory: u64) -> Result<Self, String> {
        let folder = shared.directory.join(journal::FOLDER);
        if settings.retention.time.is_zero() {
            drop(spawn_blocking(|| std::fs::remove_dir_all(folder)));
            return Ok(Self(None));
        }
        let (of_disk, taken) = (shared.clone(), shared.journal_size.clone());
        let disk = DiskSpace { look: Box::new(move || of_disk.disk_space()), taken };
        let journal = Journal::new(folder, settings, memory, disk);
        journal
            .start(wall_clock)
            .map_err(|error| format!("no thread for the job history: {error}"))?;
        let recording =
            Recording { has_bodies: settings.has_bodies, most_bytes: journal::buffer_for(memory) };
        Ok(Self(Some((journal, recording))))
    }

    /// Takes the events that the replica has executed since the last call. `is_late`: whether it was catching up.
    pub(super) fn follow(&self, replica: &mut Replica, is_late: bool) {
        let actions = replica.service_mut().take_actions();
        let Some((journal, recording)) = &self.0 else { return };
        let (delivered, service) = (replica.delivered_through(), replica.service_mut());
        journal.set_reserve(service.disk_reserve());
        service.drain_events(*recording, delivered, |covered, events, prefixes| {
            journal.add(covered, Stamp { time: wall_clock(), is_late }, events, prefixes);
        });
        service.take_tracebacks().into_iter().for_each(|call| journal.add_tracebacks(call));
        for action in actions {
            journal.timeline().add(action, Stamp { time: wall_clock(), is_late });
        }
    }

    /// The replica stops. With this, a restart leaves no gap.
    pub(super) async fn end(&self) {
        if let Some((journal, _)) = self.0.clone() {
            let write = spawn_blocking(move || {
                journal.flush(wall_clock());
                journal.timeline().save(wall_clock());
                journal.flush_tracebacks(wall_clock());
            });
            drop(tokio::time::timeout(LAST_WRITE, write).await);
        }
    }

    /// The timeline's lines of the queues that are `wanted`, newest first. None without a journal.
    pub(crate) async fn timeline(
        &self,
        wanted: impl Fn(&str) -> bool + Send + 'static,
    ) -> Option<Vec<Line>> {
        let (journal, _) = self.0.clone()?;
        spawn_blocking(move || journal.timeline().list(wall_clock(), wanted)).await.ok()
    }

    /// See [`Journal::sweep`]. It counts as a search.
    pub(crate) async fn sweep(&self, sought: Sought) -> Swept {
        self.read(move |journal| journal.sweep(&sought, wall_clock())).await
    }

    /// A page of events.
    pub(crate) async fn search(&self, search: Search) -> ListEventsResponse {
        let page = self.read(move |journal| journal.search(&search, wall_clock())).await;
        ListEventsResponse { time_ms: wall_clock(), ..page }
    }

    /// Returns once the journal has taken in all events so far.
    pub(crate) async fn flush(&self) {
        self.read(|journal| journal.flush(wall_clock())).await;
    }

    /// See [`Journal::tasks`].
    pub(crate) async fn tasks(&self, query: TaskQuery) -> TaskReport {
        self.read(move |journal| journal.tasks(&query, wall_clock())).await
    }

    /// Reads on another thread, so calls go on meanwhile. Without a journal, it gives the default.
    async fn read<T: Default + Send + 'static>(
        &self,
        read: impl FnOnce(&Journal) -> T + Send + 'static,
    ) -> T {
        let Some((journal, _)) = self.0.clone() else { return T::default() };
        let permit = SEARCHES.acquire().await;
        let run = move || {
            let _permit = permit;
            read(&journal)
        };
        spawn_blocking(run).await.unwrap_or_default()
    }

    /// See [`Journal::task_totals`]. There are none without a journal.
    pub(crate) fn task_totals(&self) -> Vec<(TaskKey, TaskTotals)> {
        self.0.as_ref().map(|(journal, _)| journal.task_totals()).unwrap_or_default()
    }

    /// See [`Journal::timings`]. There are none without a journal.
    pub(crate) fn timings(&self) -> Vec<(Option<QueueId>, QueueTimes)> {
        self.0.as_ref().map(|(journal, _)| journal.timings()).unwrap_or_default()
    }
}
