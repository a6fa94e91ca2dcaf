//! What the API holds of a running replica.

use std::any::Any;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::{Acquire, Release};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot, watch};

use super::counters::Counters;
use super::journaling::Journaling;
use super::push_budget::PushBudget;
use super::shared::Shared;
use crate::core::config::UNSENT_BYTES;
use crate::core::jobs::queue::{Activity, Change, QueueStats, Queues};
use crate::core::jobs::service::Service;
use crate::core::messages::wire::ClusterKey;
use crate::core::replica::{BodyStatus, Image, Readiness, Refusal, Report, Unavailable};
use crate::model::operation::{Executed, Name, Operation};
use crate::model::types::Stub;
use crate::net::tasks::erased;
use crate::server::callers::{AccessCheck, Blocked};

/// An operation on its way to the event loop.
pub(crate) struct Submission {
    /// What is asked.
    pub operation: Operation,
    /// How long its caller waits, from now.
    pub timeout: Duration,
    /// A receive that may wait for items.
    pub wait: Option<Wait>,
    /// The check of its caller's rights, if that needs the state of the queues.
    pub access_check: Option<AccessCheck>,
    /// Where the answer goes.
    pub answer: oneshot::Sender<Result<Executed, Stopped>>,
    /// Its part of the [`PushBudget`].
    _reserved: Option<OwnedSemaphorePermit>,
}

/// Why a submission has no result.
#[derive(Debug)]
pub(crate) enum Stopped {
    /// The replica refused it.
    Refused(Refusal),
    /// Its access check held it back, and it was not ordered.
    Blocked(Box<(Operation, Blocked)>),
}

impl Stopped {
    /// The refusal of a submission without an access check.
    pub(crate) fn unchecked(self) -> Refusal {
        match self {
            Self::Refused(refusal) => refusal,
            Self::Blocked(_) => unreachable!("only an access check holds an operation back"),
        }
    }
}

impl From<Refusal> for Stopped {
    fn from(refusal: Refusal) -> Self {
        Self::Refused(refusal)
    }
}

/// How a receive waits for items.
#[derive(Clone, Debug)]
pub(crate) struct Wait {
    /// How long at most, from now.
    pub most: Duration,
    /// See [`WaitsSince`].
    pub since: WaitsSince,
}

/// When a receive began to wait for items: when it was executed and got nothing. Unset if it did not wait.
#[derive(Clone, Debug, Default)]
pub(crate) struct WaitsSince(Arc<OnceLock<Instant>>);

impl WaitsSince {
    /// Notes that it got nothing just now. Only the first call counts.
    pub(super) fn note(&self) {
        self.0.get_or_init(Instant::now);
    }

    /// It has got nothing at this time.
    #[cfg(test)]
    pub(crate) fn set(&self, time: Instant) {
        self.0.set(time).expect("it has not waited");
    }

    /// When that was.
    pub(crate) fn get(&self) -> Option<Instant> {
        self.0.get().copied()
    }
}

type Wanted = Arc<dyn Fn(&Name) -> bool + Send + Sync>;
type Reader = Box<dyn FnOnce(&Queues) -> Box<dyn Any + Send> + Send>;

/// What is asked of the replica besides operations.
pub(crate) enum Query {
    /// The replica's status, and the event loop's counters.
    Report(oneshot::Sender<(Report, Counters)>),
    /// To look at the queues.
    Read(Box<dyn FnOnce(&Queues) + Send>),
    /// To change the clock or the queues of a test server.
    Test(Box<dyn FnOnce(&mut Service) + Send>),
    /// An image of the state, for a backup.
    Image(oneshot::Sender<Image>),
    /// What happened in the queues since this was last called.
    Activity(oneshot::Sender<Activity>),
    /// To use another cluster key.
    Rekey(Box<ClusterKey>),
    /// To make a new cluster, if the disks of all replicas are new.
    Init,
    /// To give back the items of these leases: no caller has heard of them.
    GiveBack(Vec<u64>),
    /// What became of bodies that are not in the files.
    Bodies(Vec<Stub>, oneshot::Sender<Vec<BodyStatus>>),
    /// To begin a check of all body files; how many bytes it will read.
    CheckBodies(oneshot::Sender<u64>),
    /// To compare the replicas' whole states; the status before that.
    Compare(oneshot::Sender<Report>),
}

/// Whether a caller has gone before its answer. Until one does, workers that wait cost the event loop nothing.
#[derive(Clone, Default)]
pub(super) struct Departures(Arc<AtomicBool>);

impl Departures {
    /// Whether one has gone since this was last called.
    pub(super) fn take(&self) -> bool {
        self.0.swap(false, Acquire)
    }
}

/// Notes a departure when it is dropped.
struct Departure<'a>(&'a Departures);

impl Drop for Departure<'_> {
    fn drop(&mut self) {
        // The event loop must see the closed answer once it sees this.
        self.0.0.store(true, Release);
    }
}

/// A running replica, as the API sees it. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Handle {
    submissions: mpsc::Sender<Submission>,
    queries: mpsc::Sender<Query>,
    readiness: watch::Receiver<Readiness>,
    pub(super) departures: Departures,
    pub(super) push_budget: PushBudget,
    pub(super) shared: Shared,
    pub(crate) journal: Journaling,
    turn: Arc<tokio::sync::Mutex<()>>,
}

impl Handle {
    /// A handle that feeds `submissions` (bounded) and watches `readiness`.
    pub(crate) fn new(
        submissions: mpsc::Sender<Submission>,
        queries: mpsc::Sender<Query>,
        readiness: watch::Receiver<Readiness>,
    ) -> Self {
        Self {
            submissions,
            queries,
            readiness,
            departures: Departures::default(),
            push_budget: PushBudget::new(UNSENT_BYTES),
            shared: Shared::default(),
            journal: Journaling::default(),
            turn: Arc::default(),
        }
    }

    /// From now on the event loop calls `log` for each call of this replica that has changed settings or schedules.
    pub(crate) fn log_changes_by(&self, log: fn(&Change)) {
        self.shared.log_change.get_or_init(|| log);
    }

    /// The replica's status. Queries bypass the calls, so it is answered however many of those wait.
    ///
    /// # Errors
    /// If the replica is stopping, or too many ask.
    pub(crate) async fn report(&self) -> Result<Report, Refusal> {
        self.report_and_counters().await.map(|(report, _)| report)
    }

    /// The same, with what the event loop counted.
    ///
    /// # Errors
    /// As [`Self::report`].
    pub(crate) async fn report_and_counters(&self) -> Result<(Report, Counters), Refusal> {
        self.ask(Query::Report).await
    }

    /// Begins a check of all bodies in files, and returns their bytes. [`Self::report`] tells how far it is.
    ///
    /// # Errors
    /// As [`Self::report`].
    pub(crate) async fn check_bodies(&self) -> Result<u64, Refusal> {
        self.ask(Query::CheckBodies).await
    }

    /// Asks for a comparison of the replicas' whole states, and returns the status before it.
    ///
    /// # Errors
    /// As [`Self::report`].
    pub(crate) async fn compare(&self) -> Result<Report, Refusal> {
        self.ask(Query::Compare).await
    }

    /// The statistics of the queues that are `wanted`. The replica keeps working meanwhile, so they are not a consistent snapshot.
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(crate) async fn queue_stats(&self, wanted: Wanted) -> Result<QueueStats, Refusal> {
        let mut stats = QueueStats::default();
        loop {
            let wanted = Arc::clone(&wanted);
            let read = move |queues: &Queues| (queues.look(&mut stats, &*wanted), stats);
            let (is_all, seen) = self.read(read).await?;
            if is_all {
                return Ok(seen);
            }
            stats = seen;
        }
    }

    /// Reads the queues as they are at this replica. Calls wait meanwhile, so it must be quick.
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Queues) -> T + Send + 'static,
    ) -> Result<T, Refusal> {
        let found = self.read_any(Box::new(|queues| Box::new(read(queues)))).await?;
        Ok(*found.downcast().expect("it is what `read` returned"))
    }

    /// One copy of the channel and the wait serves all types of results.
    async fn read_any(&self, read: Reader) -> Result<Box<dyn Any + Send>, Refusal> {
        let query = |answer: oneshot::Sender<_>| {
            Query::Read(Box::new(move |queues| drop(answer.send(read(queues)))))
        };
        self.ask_in_turn(query).await.ok_or_else(|| shutting_down(false))
    }

    /// What happened in the queues since this was last called.
    ///
    /// # Errors
    /// If the replica is stopping.
    pub(crate) async fn take_activity(&self) -> Result<Activity, Refusal> {
        self.ask_in_turn(Query::Activity).await.ok_or_else(|| shutting_down(false))
    }

    /// Lets the replica make a new cluster, if the disks of all replicas are new.
    pub(crate) async fn init(&self) {
        // A replica that has stopped makes nothing.
        self.queries.send(Query::Init).await.ok();
    }

    /// Passes each change of the cluster key on to the replica, until one of them ends.
    pub(crate) async fn follow(self, mut key: watch::Receiver<ClusterKey>) {
        while key.changed().await.is_ok() {
            let rekey = Query::Rekey(Box::new(key.borrow_and_update().clone()));
            if self.queries.send(rekey).await.is_err() {
                return;
            }
        }
    }

    /// Gives back items that were handed out, but will never reach their caller. That attempt does not count.
    pub(crate) fn give_back(&self, leases: Vec<u64>) {
        let queries = self.queries.clone();
        // If the replica stops first, the leases end by themselves.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(erased(async move { drop(queries.send(Query::GiveBack(leases)).await) }));
        }
    }

    /// The same, ahead of any operation that is submitted afterwards.
    ///
    /// # Errors
    /// If the replica stops.
    pub(crate) async fn give_back_first(&self, leases: Vec<u64>) -> Result<(), Refusal> {
        drop(self.queries.send(Query::GiveBack(leases)).await);
        // Queries are answered in their order.
        self.read(|_| ()).await
    }

    /// Sends a query, and waits if the channel is full. None if the replica stops.
    pub(super) async fn ask_in_turn<T>(
        &self,
        query: impl FnOnce(oneshot::Sender<T>) -> Query,
    ) -> Option<T> {
        // One at a time, so that many of these leave capacity for `status`.
        let _turn = self.turn.lock().await;
        let (answer, answered) = oneshot::channel();
        self.queries.send(query(answer)).await.ok()?;
        answered.await.ok()
    }

    async fn ask<T>(&self, query: impl FnOnce(oneshot::Sender<T>) -> Query) -> Result<T, Refusal> {
        let (answer, answered) = oneshot::channel();
        match self.queries.try_send(query(answer)) {
            Ok(()) => answered.await.map_err(|_| shutting_down(false)),
            Err(mpsc::error::TrySendError::Full(_)) => {
                Err(Refusal::Overloaded { limit: self.queries.max_capacity() })
            }
            Err(mpsc::error::TrySendError::Closed(_)) => Err(shutting_down(false)),
        }
    }

    /// Executes an operation in the order of all operations and gives its result.
    ///
    /// # Errors
    /// A [`Refusal`]; each says whether the operation may have been executed.
    pub(crate) async fn submit(
        &self,
        operation: Operation,
        timeout: Duration,
    ) -> Result<Executed, Refusal> {
        self.submit_with(operation, timeout, None, None).await.map_err(Stopped::unchecked)
    }

    /// The same for a receive that can wait for items, or an operation that must pass an access check.
    ///
    /// # Errors
    /// See [`Stopped`].
    pub(crate) async fn submit_with(
        &self,
        operation: Operation,
        timeout: Duration,
        wait: Option<Wait>,
        access_check: Option<AccessCheck>,
    ) -> Result<Executed, Stopped> {
        let (answer, answered) = oneshot::channel();
        let _reserved = self.push_budget.reserve(&operation)?;
        let submission = Submission { operation, timeout, wait, access_check, answer, _reserved };
        self.submissions.try_send(submission).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => {
                Refusal::Overloaded { limit: self.submissions.max_capacity() }
            }
            mpsc::error::TrySendError::Closed(_) => shutting_down(false),
        })?;
        let departure = Departure(&self.departures);
        let answer = answered.await;
        std::mem::forget(departure);
        answer.unwrap_or_else(|_| Err(shutting_down(true).into()))
    }

    /// Whether the replica can answer calls now.
    pub(crate) fn is_ready(&self) -> bool {
        *self.readiness.borrow() == Readiness::Ready
    }

    /// Whether new calls get the rules of the previous release, because the upgrade has not finished.
    pub(crate) fn follows_previous_release(&self) -> bool {
        self.shared.follows_previous_release.load(Acquire)
    }

    /// Whether the replica can answer calls, and every change of that.
    pub(crate) fn readiness(&self) -> watch::Receiver<Readiness> {
        self.readiness.clone()
    }
}

/// `sent`: whether the operation may have been multicast.
pub(super) fn shutting_down(sent: bool) -> Refusal {
    Refusal::Unavailable {
        reason: Unavailable::ShuttingDown,
        sent,
        detail: "the replica is stopping".to_owned(),
    }
}
