//! `ChangeFlow` while an upgrade from 0.6.0 is held. Its state machine changes only single jobs. So the replica walks the flow in its own state, and orders a change for each slice and queue.
//!
//! So each operation names its queue, and the caller's rights on that can be checked before it is ordered.

use tokio::time::Instant;
use tonic::{Code, Status};

use super::cursor::{Cursor, LONGEST, Pass};
use crate::core::jobs::queue::{Lookup, Queues, Slice, Walk};
use crate::model::operation::work::{By, ItemAction, JobOp, Selection, State, StateSet};
use crate::model::operation::{Name, Rejection};
use crate::net::proto::ChangeFlowResponse;
use crate::net::proto::change_flow_request::Action;
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::api::queues::{Check, QueuesService};
use crate::server::callers::Right;

/// One call's changes.
struct Changer<'a> {
    service: &'a QueuesService,
    call: Call,
    deadline: Instant,
    queue: Name,
    by: By,
    action: Action,
    counts: ChangeFlowResponse,
}

impl QueuesService {
    pub(super) async fn change_held_flow(
        &self,
        call: Call,
        (queue, by): (Name, By),
        action: Action,
        mut cursor: Option<Cursor>,
    ) -> Result<ChangeFlowResponse, Status> {
        let begun = Instant::now();
        let (deadline, longest) = (begun + call.timeout, LONGEST.min(call.timeout / 4));
        let mut changer = Changer {
            service: self,
            call,
            deadline,
            queue,
            by,
            action,
            counts: ChangeFlowResponse::default(),
        };

        // No job has the id 0. This checks the right and the level, and brings this replica up to date.
        let probe =
            if action == Action::Restart { ItemAction::Restart } else { ItemAction::Cancel };
        changer.change_root(probe, 0, 0).await?;
        if let Some(Cursor { walk, .. }) = cursor {
            let queue = changer.queue.clone();
            let is_its = move |it: &Queues| matches!(it.look_up_id(walk.root.queue), Lookup::Queue(name) if *name == queue);
            // The flow's queue was deleted meanwhile, or the token is of another one.
            if !changer.read(is_its).await? {
                return Ok(changer.counts);
            }
        }
        if cursor.is_none() {
            cursor = changer.begin(None).await?;
        }
        while let Some(at) = cursor {
            cursor = changer.go_on(at).await?;
            if begun.elapsed() > longest {
                break;
            }
        }
        let next_page_token = cursor.map(Cursor::token).unwrap_or_default();
        Ok(ChangeFlowResponse { next_page_token, ..changer.counts })
    }
}

impl Changer<'_> {
    /// Finds the first root, or the next one with the key of a cancel.
    async fn begin(&mut self, after: Option<u64>) -> Result<Option<Cursor>, Status> {
        let (queue, by, is_cancel) =
            (self.queue.clone(), self.by.clone(), self.action == Action::Cancel);
        let read = move |it: &Queues| {
            let live =
                is_cancel.then(|| it.root_of(&queue, &by, Some(after.unwrap_or(0)))).flatten();
            (
                live.or_else(|| it.root_of(&queue, &by, None).filter(|_| after.is_none())),
                it.next_lease(),
            )
        };
        let (root, before_lease) = self.read(read).await?;
        let Some((root, state)) = root else {
            let (rejection, sequence) = (Rejection::ItemNotFound, self.counts.sequence);
            return after
                .map(|_| None)
                .ok_or_else(|| Failure::Rejected { rejection, sequence, duplicate: false }.into());
        };
        // A restart would remove the descendants of a job that then stays dead.
        let is_duplicate =
            move |it: &Queues| !it.dead_duplicates(root.queue, &[root.id]).is_empty();
        if !is_cancel && self.read(is_duplicate).await? {
            self.counts.skipped += 1;
            return Ok(None);
        }
        if !is_cancel && self.read(move |it| it.is_outdated(root)).await? {
            return Ok(None);
        }
        match self.action {
            Action::Cancel => {
                self.counts.jobs += self.change_root(ItemAction::Cancel, root.id, 0).await?
            }
            Action::Restart if state != Some(State::Dead) => return Ok(None),
            _ => {}
        }
        let pass = if self.action == Action::Retry { Pass::Retry } else { Pass::Cancel };
        Ok(Some(Cursor { pass, walk: Walk::of(root), before_lease }))
    }

    /// Changes one slice. None once all is done.
    async fn go_on(
        &mut self,
        Cursor { pass, walk, before_lease }: Cursor,
    ) -> Result<Option<Cursor>, Status> {
        let (action, wanted): (_, fn(State) -> bool) = match pass {
            Pass::Retry | Pass::Leaves => (ItemAction::Retry, |state| state == State::Dead),
            Pass::Remove => (ItemAction::Remove, |_| true),
            _ => (ItemAction::CancelQuietly, |state| state != State::Dead),
        };
        let (viewer, goes_up) = (self.call.viewer(), action != ItemAction::CancelQuietly);
        let (is_retry, is_restart) = (action == ItemAction::Retry, self.action == Action::Restart);
        let read = move |it: &Queues| {
            // A page can be repeated after the restart. It must not remove the children of the new run.
            (!is_restart || it.is_dead_before(walk.root, before_lease)).then(|| {
                let mut slice =
                    it.walk(walk, (wanted, goes_up), &|queue| viewer.has(Right::Manage, queue));
                let spares = is_retry && it.spare_parents(&mut slice, pass == Pass::Leaves);
                // The new run has other children, which would neither wait for these handlers nor outdate them.
                (
                    (pass == Pass::Remove).then(|| it.unfinished_handler_among(&slice)).flatten(),
                    if spares { Pass::Leaves } else { pass },
                    slice,
                )
            })
        };
        let Some((handler, pass, Slice { mut jobs, unreached, removed, next })) =
            self.read(read).await?
        else {
            return Ok(None);
        };
        if let Some((queue, id)) = handler {
            return Err(Failure::HandlerUnfinished { queue, id }.into());
        }
        if pass == Pass::Cancel && !is_restart || goes_up {
            self.counts.unreached += unreached;
        }
        self.counts.gone += if is_retry { removed } else { 0 };
        // The parents of such a job would only die again, and fire their failure handlers again.
        if is_retry && unreached > 0 {
            return Ok(None);
        }

        jobs.sort_by_key(|(depth, queue, _)| {
            (if goes_up { -depth } else { *depth }, queue.clone())
        });
        for run in jobs.chunk_by(|one, next| one.1 == next.1) {
            let ids = run.iter().map(|(.., id)| *id).collect();
            let before_lease = if is_retry { before_lease } else { 0 };
            match self.change(&run[0].1, action, ids, before_lease).await {
                Ok(changed) if goes_up || !is_restart => self.counts.descendants += changed,
                // A queue that was deleted meanwhile took its jobs along.
                Err(status) if status.code() != Code::NotFound => return Err(status),
                _ => {}
            }
        }

        let pass = if pass == Pass::Recheck && !jobs.is_empty() { Pass::Found } else { pass };
        let again = |pass| Ok(Some(Cursor { pass, walk: Walk::of(walk.root), before_lease }));
        match (next, pass) {
            (Some(walk), _) => Ok(Some(Cursor { pass, walk, before_lease })),
            (None, Pass::Cancel | Pass::Found) => again(Pass::Recheck),
            (None, Pass::Recheck) if is_restart => again(Pass::Remove),
            (None, Pass::Recheck) if self.by.key().is_some() => {
                self.begin(Some(walk.root.id)).await
            }
            (None, Pass::Recheck | Pass::Leaves) => Ok(None),
            (None, Pass::Retry) => {
                self.counts.jobs +=
                    self.change_root(ItemAction::Retry, walk.root.id, before_lease).await?;
                Ok(None)
            }
            (None, Pass::Remove) => {
                let changed =
                    self.change_root(ItemAction::Restart, walk.root.id, before_lease).await?;
                self.counts.jobs += changed;
                // Each restart frees only some results.
                let goes_on = changed + self.counts.skipped == 0
                    && self.read(move |it| it.is_restarting(walk.root, before_lease)).await?;
                if goes_on { again(Pass::Remove) } else { Ok(None) }
            }
        }
    }

    async fn change_root(
        &mut self,
        action: ItemAction,
        id: u64,
        before_lease: u64,
    ) -> Result<u64, Status> {
        self.change(&self.queue.clone(), action, vec![id], before_lease).await
    }

    /// Gives how many jobs have changed.
    async fn change(
        &mut self,
        queue: &Name,
        action: ItemAction,
        ids: Vec<u64>,
        before_lease: u64,
    ) -> Result<u64, Status> {
        self.call.timeout = self.deadline.saturating_duration_since(Instant::now());
        let selection = Selection { ids, states: StateSet::default(), before_lease };
        let work = JobOp::Change { queue: queue.to_string().into(), action, selection };
        let answered = self.service.execute(self.call.clone(), Check::default(), work).await?;
        let (changed, skipped);
        (changed, skipped, self.counts.sequence) = answered.changed_and_skipped();
        self.counts.skipped += u64::from(skipped);
        Ok(changed.into())
    }

    async fn read<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Queues) -> T + Send + 'static,
    ) -> Result<T, Failure> {
        self.service.executor.replica().read(read).await.map_err(Failure::Refused)
    }
}
