//! Gathers what one caller's page is made of.

use std::sync::Arc;
use std::time::SystemTime;

use tokio::sync::Mutex;
use tokio::time::Instant;

use super::families::Scrape;
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::{Name, QueueId};
use crate::server::api::{Observers, Security};
use crate::server::callers::{Caller, Right};
use crate::server::journal::QueueTimes;
use crate::server::monitor::{Viewer, list_resources, task_metrics};
use crate::server::runtime::{Durability, Handle, QueueStats, Refusal};

/// The replica spends about one part in this many of its time on scanning its queues, at most.
const LOOKS: u32 = 10;
/// The page has so many of the largest holders of each resource.
const HOLDERS: usize = 20;

pub(super) struct Source {
    pub(super) replica: Handle,
    pub(super) observers: Observers,
    pub(super) durability: Durability,
    pub(super) security: Security,
    /// The scans that still count.
    pub(super) looks: Mutex<Vec<Look>>,
}

/// A scan of one caller's queues.
pub(super) struct Look {
    /// None for all callers that see all queues. After a change of the callers file, each caller is a new one.
    caller: Option<Arc<Caller>>,
    stats: QueueStats,
    /// When it expires.
    ends: Instant,
}

impl Source {
    /// The statistics of the viewer's queues. Scanning many queues takes a while, so frequent scrapes get a cached result.
    async fn queues(&self, viewer: &Viewer) -> Result<QueueStats, Refusal> {
        let caller = viewer.0.clone().filter(|_| !viewer.monitors_all());
        let mut looks = self.looks.lock().await;
        let begun = Instant::now();
        looks.retain(|look| begun < look.ends);
        let is_own = |look: &&Look| {
            look.caller.as_ref().map(Arc::as_ptr) == caller.as_ref().map(Arc::as_ptr)
        };
        if let Some(look) = looks.iter().find(is_own) {
            return Ok(look.stats.clone());
        }
        let viewer = viewer.clone();
        let wanted = move |name: &Name| viewer.has(Right::Figures, name);
        let stats = self.replica.queue_stats(Arc::new(wanted)).await?;
        // The more callers scrape often, the longer each must do with its last scan.
        let ends = begun + begun.elapsed() * LOOKS * (looks.len() as u32 + 1);
        looks.push(Look { caller, stats: stats.clone(), ends });
        Ok(stats)
    }

    /// How long jobs wait and run, by the names of their queues. Deleted queues are left out.
    async fn times(&self, viewer: Viewer) -> Result<Vec<(Option<Name>, QueueTimes)>, Refusal> {
        let all = self.replica.journal.timings();
        let read = move |queues: &Queues| {
            let named = |(id, times): (Option<QueueId>, _)| match id.map(|id| queues.look_up_id(id))
            {
                Some(Lookup::Queue(name)) => {
                    viewer.has(Right::Figures, name).then(|| (Some(name.clone()), times))
                }
                Some(Lookup::Gone | Lookup::NotYet) => None,
                None => viewer.monitors_all().then_some((None, times)),
            };
            all.into_iter().filter_map(named).collect()
        };
        self.replica.read(read).await
    }

    pub(super) async fn scrape(&self, viewer: &Viewer) -> Result<Scrape, Refusal> {
        let (queues, times) = (self.queues(viewer).await?, self.times(viewer.clone()).await?);
        let names: Vec<Name> = queues.named().into_iter().map(|(name, _)| name.clone()).collect();
        let tasks = task_metrics(&self.replica, viewer, &names).await?;
        let watch = self.observers.monitor.look().await?;
        let (by_queue, demands) = (watch.counters(viewer), watch.demands(&names).await?);
        drop(watch);
        let of_callers = self.observers.shares.report(HOLDERS, viewer.name());
        let resources = list_resources(&self.replica, of_callers, viewer, HOLDERS).await?.resources;
        let (report, counters) = self.replica.report_and_counters().await?;
        Ok(Scrape {
            last_backup: self.observers.last_backup.unix_seconds(),
            report,
            counters,
            durability: self.durability,
            is_of_all: viewer.monitors_all(),
            queues,
            demands,
            by_queue,
            times,
            tasks,
            resources,
            calls: self.observers.calls.clone(),
            security: self.security.clone(),
            now: SystemTime::now(),
        })
    }
}
