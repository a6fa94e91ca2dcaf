//! What piles up and why. Each replica executes every call, so each can watch the whole cluster in its own state. Nothing
//! here is replicated or stored, and no answer of the queues depends on it.
//!
//! ```text
//! watch      once a second: takes what happened to items, and updates the tables below
//! traffic    rates, by queue
//! askers     which worker asked for which queue, and when
//! grace      the queues whose workers fell silent together
//! history    half an hour of values
//! tracks     the queues that have a history
//! pace       how long attempts take under a rate, for a queue's demand
//! replicas   the states of the replicas
//! own_status a replica's report as `Status` answers it
//! holder     which queue holds the memory or the disk
//! resources  which prefixes and callers hold what can run short
//! diagnosis  what is wrong with the cluster and its queues, for the console and the commands
//! findings   what that needs to know of each queue
//! last_hour  recent deaths, counted
//! events     what happened lately
//! bursts     deaths and ended leases, as few such events
//! deaths     dead items by their errors
//! letters    dead letters by their source and task
//! status     a queue's status, and why it does not move
//! viewer     what a caller may see
//! overview, report, workers, tasks   the answers
//! ```

mod askers;
mod bursts;
mod deaths;
pub(crate) mod diagnosis;
mod events;
mod findings;
mod grace;
mod history;
mod holder;
mod last_hour;
mod letters;
mod overview;
mod own_status;
mod pace;
mod replicas;
mod report;
mod resources;
mod status;
mod tasks;
mod tracks;
mod traffic;
mod viewer;
mod watch;
mod workers;

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::{Mutex, OwnedMutexGuard};
use tokio::time::{MissedTickBehavior, interval};

pub(crate) use self::grace::Grace;
pub(crate) use self::history::{Slowest, wall_clock};
pub(super) use self::letters::DEPTH as LETTER_DEPTH;
pub(crate) use self::own_status::{has_differed, own_status, own_usage};
pub(crate) use self::resources::{LARGEST, list_resources};
pub(crate) use self::tasks::{TaskMetrics, list_tasks, task_metrics};
pub(crate) use self::viewer::Viewer;
pub(crate) use self::watch::Watch;
use crate::server::runtime::{Handle, Refusal};

/// How often the monitor looks at its replica, whether or not anybody asks.
const LOOK_EVERY: Duration = Duration::from_secs(1);

/// Watches a replica. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Monitor {
    watch: Arc<Mutex<Watch>>,
    grace: Grace,
}

impl Monitor {
    /// A history gets a value after each `step` seconds.
    pub(crate) fn new(replica: Handle, slowest: Slowest, cluster: String, step: u32) -> Self {
        let watch = Watch::new(replica, slowest, cluster, step);
        Self { grace: watch.grace.clone(), watch: Arc::new(Mutex::new(watch)) }
    }

    /// What each `Receive` consults. It does not take turns with the readers.
    pub(crate) fn grace(&self) -> Grace {
        self.grace.clone()
    }

    /// Watches until the replica stops.
    pub(crate) async fn run(self) {
        let mut seconds = interval(LOOK_EVERY);
        seconds.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            seconds.tick().await;
            if self.watch.lock().await.tick().await.is_err() {
                return;
            }
        }
    }

    /// The tables, brought up to date. Readers take turns, so however many there are, the event loop has one of them.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn look(&self) -> Result<OwnedMutexGuard<Watch>, Refusal> {
        let mut watch = Arc::clone(&self.watch).lock_owned().await;
        // In a task, because a caller that gives up must not take the replica's counts with it.
        let caught_up = tokio::spawn(async move { watch.catch_up().await.map(|()| watch) });
        match caught_up.await {
            // Another thread has begun to shut the runtime down, which drops this task too.
            Err(ended) if ended.is_cancelled() => std::future::pending().await,
            ended => ended.expect("it does not panic"),
        }
    }
}
