//! `ChangeItems` and `RetryItems`. For a retry, the replica finds the flows in its own state, and orders one change for each queue.

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;
use tonic::{Code, Status};

use super::QueuesService;
use super::left_dead::Tally;
use super::request::Check;
use super::times::now;
use crate::core::jobs::queue::{Queues, RetryAsked, RetryPlan};
use crate::model::operation::Name;
use crate::model::operation::work::limits::MAX_TOUCHED;
use crate::model::operation::work::{ItemAction, JobOp, Selection, State, StateSet, Way};
use crate::net::proto::{
    ChangeItemsRequest, ChangeItemsResponse, LeftDead, RetryItemsRequest, RetryItemsResponse,
    RetryMode,
};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::callers::Right;

/// The changes of one call.
pub(super) struct Changes<'a> {
    pub(super) service: &'a QueuesService,
    pub(super) call: Call,
    deadline: Instant,
    /// That of the last one.
    pub(super) sequence: u64,
    pub(super) left: Tally,
    /// How many jobs the state machine has left dead, although a plan took them.
    skipped: u32,
}

impl Check {
    pub(super) fn way(&mut self, mode: i32) -> Way {
        match RetryMode::try_from(mode) {
            Ok(RetryMode::Unspecified) => Way::ByTask,
            Ok(RetryMode::Resume) => Way::Resume,
            Ok(RetryMode::Restart) => Way::Restart,
            Err(_) => {
                self.wrong("mode", "must be a mode, such as RETRY_MODE_RESUME");
                Way::ByTask
            }
        }
    }
}

/// These jobs, in any state.
pub(super) fn chosen(ids: Vec<u64>) -> Selection {
    Selection { ids, states: StateSet::default(), before_lease: 0 }
}

impl QueuesService {
    pub(super) async fn change_chosen(
        &self,
        call: Call,
        request: ChangeItemsRequest,
    ) -> Result<ChangeItemsResponse, Status> {
        let mut check = Check::default();
        let asked = RetryAsked { way: check.way(request.mode), failed_only: request.failed_only };
        let (queue, action, selection) = check.change(request);
        let is_retry = matches!(action, ItemAction::Retry | ItemAction::RetryNow);
        if !is_retry && (asked.failed_only || asked.way != Way::ByTask) {
            check.wrong("action", "is no retry, but mode or failed_only is set");
        }
        check.finish().map_err(Failure::Invalid)?;
        let (mut changes, queue) = (Changes::new(self, call), Name::from(&*queue));
        let changed = if !is_retry || changes.is_held() && asked.way == Way::ByTask {
            changes.change(&queue, action, selection).await?
        } else {
            let wakes = action == ItemAction::RetryNow && selection.states.allows(State::Delayed);
            let states = [State::Delayed].into_iter().collect();
            changes.probe(&queue).await?;
            let delayed = Selection { states, ..selection.clone() };
            let woken = if wakes { changes.change(&queue, action, delayed).await? } else { 0 };
            woken + changes.retry(&queue, selection, asked).await?
        };
        let (sequence, (skipped, left_dead)) = (changes.sequence, changes.left_dead());
        Ok(ChangeItemsResponse { changed, sequence, skipped, left_dead })
    }

    pub(super) async fn retry_dead(
        &self,
        mut call: Call,
        RetryItemsRequest { queue, ids }: RetryItemsRequest,
    ) -> Result<RetryItemsResponse, Status> {
        let mut check = Check::default();
        let queue = check.name("queue", queue);
        check.any_ids("ids", &ids);
        check.finish().map_err(Failure::Invalid)?;
        call.method = Some("RetryItems");
        let (mut changes, name) = (Changes::new(self, call), Name::from(&*queue));
        let retried = if changes.is_held() {
            changes.order(JobOp::Retry { queue, ids }).await?
        } else {
            changes.probe(&name).await?;
            match ids.is_empty() {
                true => changes.retry_first(&name).await?,
                false => changes.retry(&name, chosen(ids), RetryAsked::default()).await?,
            }
        };
        let (sequence, (skipped, left_dead)) = (changes.sequence, changes.left_dead());
        Ok(RetryItemsResponse { retried, sequence, skipped, left_dead })
    }
}

impl<'a> Changes<'a> {
    pub(super) fn new(service: &'a QueuesService, call: Call) -> Self {
        let deadline = Instant::now() + call.timeout;
        Self { service, call, deadline, sequence: 0, left: Tally::default(), skipped: 0 }
    }

    /// Whether the life cycle of release 0.6.0 still holds.
    pub(super) fn is_held(&self) -> bool {
        self.service.executor.replica().follows_previous_release()
    }

    pub(super) fn time_left(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// How many jobs stay dead, and why. It then begins to count again.
    pub(super) fn left_dead(&mut self) -> (u32, Vec<LeftDead>) {
        let (left, skipped) = (std::mem::take(&mut self.left), std::mem::take(&mut self.skipped));
        (skipped + left.count(), left.shown_to(&self.call.viewer()))
    }

    /// Checks the permission and the level, and brings the replica up to date. It leaves no line in the audit log.
    pub(super) async fn probe(&mut self, queue: &Name) -> Result<(), Status> {
        match self.is_held() {
            // This is refused, and says why.
            true => self.change(queue, ItemAction::Resume, chosen(vec![0])).await.map(drop),
            false => self.look_at(queue).await,
        }
    }

    /// The same at any level.
    pub(super) async fn look_at(&mut self, queue: &Name) -> Result<(), Status> {
        let (queue, action): (Box<str>, _) = (queue.to_string().into(), ItemAction::Cancel);
        let change = JobOp::Change { queue: queue.clone(), action, selection: chosen(vec![0]) };
        self.service.executor.require(&self.call, change.into())?;
        self.catch_up(queue).await
    }

    /// Brings the replica up to date, and checks that the queue exists.
    pub(super) async fn catch_up(&mut self, queue: Box<str>) -> Result<(), Status> {
        let look =
            self.service.execute(self.call.clone(), Check::default(), JobOp::GetQueue { queue });
        self.sequence = look.await?.sequence;
        Ok(())
    }

    /// Gives how many jobs have changed.
    pub(super) async fn change(
        &mut self,
        queue: &Name,
        action: ItemAction,
        selection: Selection,
    ) -> Result<u32, Status> {
        self.order(JobOp::Change { queue: queue.to_string().into(), action, selection }).await
    }

    pub(super) async fn order(&mut self, work: JobOp) -> Result<u32, Status> {
        self.call.timeout = self.time_left();
        let answered = self.service.execute(self.call.clone(), Check::default(), work).await?;
        let (changed, skipped);
        (changed, skipped, self.sequence) = answered.changed_and_skipped();
        self.skipped += skipped;
        Ok(changed)
    }

    pub(super) async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Queues) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        self.service.executor.replica().read(read).await.map_err(Failure::Refused)
    }

    /// Retries the flows of these jobs. Gives how many of the jobs return.
    pub(super) async fn retry(
        &mut self,
        queue: &Name,
        mut selection: Selection,
        asked: RetryAsked,
    ) -> Result<u32, Status> {
        let mut retried = 0;
        while !selection.ids.is_empty() {
            let (name, jobs, viewer) = (queue.clone(), selection.clone(), self.call.viewer());
            let plan = move |it: &Queues| {
                it.plan_retry_for(&name, &jobs, asked, &|it| viewer.has(Right::Manage, it))
            };
            let RetryPlan { below, roots, left, rest } = self.read(plan).await?;
            self.left.add(left);
            selection.ids = rest;
            if let Some(work) = below {
                self.order(work).await?;
            }
            for (work, jobs) in roots {
                let JobOp::Change { selection: Selection { ids, .. }, .. } = &work else {
                    continue;
                };
                let count = ids.len();
                match self.order(work).await {
                    // A root can have changed since the plan, or be the handler of another one.
                    Ok(changed) => retried += jobs.len().saturating_sub(count - changed as usize),
                    // A queue that was deleted meanwhile took its flows along.
                    Err(status) if status.code() == Code::NotFound => {}
                    Err(status) => return Err(status),
                }
            }
        }
        Ok(u32::try_from(retried).unwrap_or(u32::MAX))
    }

    /// Retries the first failed jobs that can return. Those that cannot must not hide the others.
    async fn retry_first(&mut self, queue: &Name) -> Result<u32, Status> {
        let (before_lease, until) = (self.read(Queues::next_lease).await?, self.time_left() / 2);
        let (mut retried, mut next) = (0, Some(0));
        while let Some(after) =
            next.filter(|_| (retried as usize) < MAX_TOUCHED && self.time_left() > until)
        {
            let (name, most) = (queue.clone(), MAX_TOUCHED - retried as usize);
            let ids;
            (ids, next) = self.read(move |it| it.failed_after(&name, after, most)).await?;
            let asked = RetryAsked { way: Way::ByTask, failed_only: true };
            retried += self.retry(queue, Selection { before_lease, ..chosen(ids) }, asked).await?;
        }
        Ok(retried)
    }

    /// Moves these items. For the dead letters of `to`, that is a retry. Gives how many have moved.
    pub(super) async fn move_to(
        &mut self,
        [from, to]: [&Name; 2],
        ids: Vec<u64>,
        way: Way,
    ) -> Result<u32, Status> {
        let (names, letters) = ([from.clone(), to.clone()], ids.clone());
        let read = move |it: &Queues| {
            let [from, to] = &names;
            let is_bound =
                |id: &u64| it.whole_item(from, *id).is_some_and(|it| it.must_go_back_instead(to));
            (
                it.letters_left_dead([from, to], &letters, way),
                BTreeSet::from_iter(letters.into_iter().filter(is_bound)),
            )
        };
        let (left, mut stays) = self.read(read).await?;
        stays.extend(left.iter().map(|it| it.id));
        let ids = ids.into_iter().filter(|id| !stays.contains(id)).collect();
        let (queue, is_trusted) =
            (from.to_string().into(), self.call.viewer().has(Right::Work, to));
        let (to, time) = (Some(to.to_string().into()), now());
        let moved = self.order(JobOp::Move { queue, to, ids, time, is_trusted, way }).await?;
        self.left.add(left);
        Ok(moved)
    }
}
