//! How one call reads the replica's state and orders its operations.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

use futures_util::future::join_all;
use tonic::{Code, Status};

use crate::core::jobs::queue::{Configured, Pattern, Queues};
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::{Item, JobOp, JobReply, QueueSummary};
use crate::model::operation::{Command, Executed, IntegerOp, Name, Reply};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::api::queues::QueuesService;
use crate::server::api::queues::find::Search;
use crate::server::api::queues::request::Check;
use crate::server::callers::{Decision, Right, needs};
use crate::server::monitor::Viewer;

/// How many operations are in flight at once. They share their writes to disk.
pub(super) const AT_ONCE: usize = 64;

/// The queues that exist, by name.
pub(super) type Actual = BTreeMap<String, Configured>;

/// The cluster, for one call.
pub(super) struct Cluster<'a> {
    service: &'a QueuesService,
    call: Call,
    begun: Instant,
    sequence: AtomicU64,
    pub(super) viewer: Viewer,
}

impl<'a> Cluster<'a> {
    pub(super) fn new(service: &'a QueuesService, call: Call) -> Self {
        let (viewer, sequence) = (call.viewer(), AtomicU64::new(0));
        Self { service, call, begun: Instant::now(), sequence, viewer }
    }

    /// That of the last operation.
    pub(super) fn sequence(&self) -> u64 {
        self.sequence.load(Relaxed)
    }

    pub(super) fn may(&self, right: Right, queue: &str) -> bool {
        self.viewer.has(right, &Name::from(queue))
    }

    /// Checks the permissions for an operation. Only a refusal reaches the audit log, because workers repeat their calls.
    pub(super) fn require(&self, work: JobOp) -> Result<(), Failure> {
        let command = Command::from(work);
        match self.viewer.0.as_deref().map(|caller| needs(&command).decide(caller)) {
            Some(Decision::Denied(_)) => self.service.executor.require(&self.call, command),
            _ => Ok(()),
        }
    }

    /// Afterwards the replica's state has all that was answered before.
    pub(super) async fn catch_up(&self) -> Result<(), Failure> {
        self.order(IntegerOp::Id { label: 0 }.into()).await.map(drop)
    }

    /// Executes a valid operation with the caller's permissions.
    pub(super) async fn execute(&self, work: JobOp) -> Result<JobReply, Status> {
        self.execute_as(self.call.clone(), work).await
    }

    /// The same for a change that must not create its queue.
    pub(super) async fn change_existing(&self, work: JobOp) -> Result<JobReply, Status> {
        let mut call = self.call.clone();
        call.must_exist(true);
        self.execute_as(call, work).await
    }

    /// Executes many, in any order. The results have the order of the operations.
    pub(super) async fn execute_all(&self, all: Vec<JobOp>) -> Vec<Result<JobReply, Status>> {
        let mut results = Vec::new();
        for some in all.chunks(AT_ONCE) {
            let some = Vec::from_iter(some.iter().map(|work| self.execute(work.clone())));
            results.extend(join_all(some).await);
        }
        results
    }

    /// Executes a valid operation of the replica's own, which needs no permission.
    pub(super) async fn execute_own(&self, work: JobOp) -> Result<JobReply, Status> {
        let Executed { sequence, duplicate, result } = self.order(work.into()).await?;
        match result {
            Ok(Reply::Job(done)) => Ok(done),
            Ok(reply) => panic!("a call of Queues was answered {reply:?}"),
            Err(rejection) => Err(Failure::Rejected { rejection, sequence, duplicate }.into()),
        }
    }

    /// Reads the replica's state. It must take little time.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Queues) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        self.service.executor.replica().read(read).await.map_err(Failure::Refused)
    }

    /// These queues. One that the caller must not know of looks missing.
    pub(super) async fn look(
        &self,
        mut names: Vec<String>,
        with_lists: bool,
    ) -> Result<Actual, Failure> {
        names.retain(|name| self.may(Right::Any, name));
        let mut found = Actual::new();
        for some in names.chunks(AT_ONCE) {
            let some = some.to_vec();
            let read = move |queues: &Queues| {
                let look = |name: String| queues.configured(&name, with_lists).map(|it| (name, it));
                Vec::from_iter(some.into_iter().filter_map(look))
            };
            found.extend(self.read(read).await?);
        }
        Ok(found)
    }

    /// The first thousand queues whose names have this start. It ignores the caller's permissions.
    pub(super) async fn queues(&self, start: &str) -> Result<Vec<QueueSummary>, Failure> {
        let (all, start) = (std::iter::once(Pattern::Prefix("")), start.to_owned());
        let page = self.read(move |it| it.list_among(all, &start, None, 1_000)).await?;
        Ok(if let JobReply::Queues(queues, _) = page { queues } else { Vec::new() })
    }

    /// The first jobs of a filter: `most`, or up to a page more. A missing queue has none.
    pub(super) async fn find(
        &self,
        queue: &str,
        filter: Filter,
        most: usize,
    ) -> Result<Vec<Item>, Failure> {
        let (filter, mut found, mut next) = (Arc::new(filter), Vec::new(), Some(0));
        while let Some(after) = next.filter(|_| found.len() < most) {
            let (queue, most_items) = (Name::from(queue), Some(most.min(1_000)));
            let search = Search { queue, filter: Arc::clone(&filter), after, most_items };
            match search.run(self.service.executor.replica(), self.left()).await {
                Ok(page) => {
                    next = page.next;
                    found.extend(page.items);
                }
                Err(Failure::QueueNotHere) => break,
                Err(failure) => return Err(failure),
            }
        }
        Ok(found)
    }

    async fn execute_as(&self, mut call: Call, work: JobOp) -> Result<JobReply, Status> {
        call.timeout = self.left();
        let answered = self.service.execute(call, Check::default(), work).await?;
        self.sequence.fetch_max(answered.sequence, Relaxed);
        Ok(answered.done)
    }

    async fn order(&self, command: Command) -> Result<Executed, Failure> {
        let executed = self.service.executor.execute_own(command, self.left()).await?;
        self.sequence.fetch_max(executed.sequence, Relaxed);
        Ok(executed)
    }

    /// The time that the call still has.
    pub(super) fn left(&self) -> Duration {
        self.call.timeout.saturating_sub(self.begun.elapsed())
    }
}

/// Gives the error if it has one of these codes, and passes on any other.
pub(super) fn refusal<T>(
    result: Result<T, Status>,
    codes: &[Code],
) -> Result<Option<Status>, Status> {
    match result {
        Ok(_) => Ok(None),
        Err(status) if codes.contains(&status.code()) => Ok(Some(status)),
        Err(status) => Err(status),
    }
}
