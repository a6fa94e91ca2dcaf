//! What is ordered for a slice of jobs.

use tonic::{Code, Status};

use super::Bulk;
use super::asked::Place;
use super::cursor::Cursor;
use super::search::Found;
use crate::core::jobs::queue::{Queues, RetryAsked};
use crate::model::operation::Name;
use crate::model::operation::work::{Item, ItemAction, JobOp, Selection, State, Way, Which};
use crate::net::proto::ChangeFlowRequest;
use crate::net::proto::change_flow_request::{Action, By};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_out::Why;
use crate::server::api::queues::retries::chosen;
use crate::server::callers::Right;

impl Bulk<'_> {
    /// Whether a job needs `ChangeFlow`. While an upgrade is held, the state machine changes only single jobs.
    pub(super) fn takes_flow_of(&self, place: &Place, job: &Found) -> bool {
        let (asked, is_held) = (&self.asked, self.changes.is_held());
        let is_retry =
            asked.is_retry() && (asked.change == Change::Retry || job.item.state == State::Dead);
        !asked.dry_run
            && !place.has_letters
            && (is_retry || asked.change == Change::Cancel)
            && (job.is_parent() && (is_held || asked.with_descendants)
                || is_held && asked.way == Way::Restart)
    }

    /// Makes the next call for the cursor's flow.
    pub(super) async fn change_flow(&mut self) -> Result<(), Status> {
        let action = match self.asked.way {
            _ if !self.asked.is_retry() => Action::Cancel,
            Way::ByTask => Action::Retry,
            Way::Resume => Action::Resume,
            Way::Restart => Action::Restart,
        };
        let request = ChangeFlowRequest {
            queue: self.asked.queue.to_string(),
            by: Some(By::Id(self.cursor.flow)),
            action: action.into(),
            page_token: self.cursor.within_flow.clone(),
            ..Default::default()
        };
        let is_first = request.page_token.is_empty();
        self.changes.call.timeout = self.changes.time_left();
        let page = match Box::pin(
            self.changes.service.change_whole_flow(self.changes.call.clone(), request),
        )
        .await
        {
            Err(status) if status.code() == Code::NotFound => Default::default(),
            page => page?,
        };
        self.changes.sequence = self.changes.sequence.max(page.sequence);
        let cursor = &mut self.cursor;
        cursor.sums.changed += page.jobs;
        cursor.sums.descendants += page.descendants;
        cursor.note(Why::OutOfReach, page.unreached);
        cursor.note(Why::Removed, page.gone);
        cursor.note_dead(page.skipped, page.left_dead);
        cursor.within_flow = page.next_page_token;
        if cursor.within_flow.is_empty() {
            cursor.flow = 0;
            cursor.note(
                Why::Unchanged,
                (is_first && page.jobs + page.descendants + page.skipped + page.unreached == 0)
                    .into(),
            );
        }
        Ok(())
    }

    /// Changes jobs with few operations. Their descendants follow by themselves.
    pub(super) async fn change(
        &mut self,
        place: &Place,
        jobs: &[Found],
        cursor: &mut Cursor,
    ) -> Result<(), Status> {
        if jobs.is_empty() {
            return Ok(());
        }
        let (mut ids, before) =
            (Vec::from_iter(jobs.iter().map(|it| it.item.id)), cursor.sums.changed);
        ids.sort_unstable();
        let (queue, dry_run) = (&place.queue, self.asked.dry_run);
        let before_lease = if self.asked.spares_later_runs() { cursor.before_lease } else { 0 };
        let selection = Selection { ids, states: place.filter.states, before_lease };
        // How many a dry run finds no fault with, or leaves dead.
        let mut tried = jobs.len() as u64;
        match self.asked.change {
            change if change == Change::Move || self.asked.is_retry() && place.has_letters => {
                // Only a live letter can move.
                let dead = Vec::from_iter(
                    jobs.iter().filter(|it| it.item.state == State::Dead).map(|it| it.item.id),
                );
                if !dead.is_empty() && !dry_run {
                    self.changes.change(queue, ItemAction::Retry, chosen(dead)).await?;
                }
                tried = self.move_all(queue, selection.ids, cursor).await?;
            }
            Change::Retry | Change::RetryNow => {
                let delayed =
                    jobs.iter().filter(|it| it.item.state == State::Delayed).map(|it| it.item.id);
                self.retry(selection, delayed.collect(), cursor).await?;
            }
            _ if dry_run => {}
            Change::Cancel => {
                cursor.sums.changed +=
                    u64::from(self.changes.change(queue, ItemAction::Cancel, selection).await?)
            }
            _ => self.remove(queue, selection, cursor).await?,
        }
        let (skipped, left_dead) = self.changes.left_dead();
        cursor.note_dead(skipped.into(), left_dead);
        let explained =
            if dry_run { tried } else { cursor.sums.changed - before + u64::from(skipped) };
        cursor.note(Why::Unchanged, (jobs.len() as u64).saturating_sub(explained));
        Ok(())
    }

    async fn retry(
        &mut self,
        mut dead: Selection,
        delayed: Vec<u64>,
        cursor: &mut Cursor,
    ) -> Result<(), Status> {
        let (queue, is_held) = (self.asked.queue.clone(), self.changes.is_held());
        let asked = RetryAsked { way: self.asked.way, failed_only: self.asked.failed_only };
        dead.ids.retain(|id| delayed.binary_search(id).is_err());
        if self.asked.dry_run {
            while !dead.ids.is_empty() && !is_held {
                let (name, jobs, viewer) =
                    (queue.clone(), dead.clone(), self.changes.call.viewer());
                let plan = move |it: &Queues| {
                    it.plan_retry_for(&name, &jobs, asked, &|it| viewer.has(Right::Manage, it))
                };
                let plan = self.changes.read(plan).await?;
                self.changes.left.add(plan.left);
                dead.ids = plan.rest;
            }
            return Ok(());
        }
        if !delayed.is_empty() && self.asked.change == Change::RetryNow {
            let jobs =
                Selection { ids: delayed, states: [State::Delayed].into_iter().collect(), ..dead };
            cursor.sums.changed +=
                u64::from(self.changes.change(&queue, ItemAction::RetryNow, jobs).await?);
        }
        cursor.sums.changed += u64::from(match is_held {
            _ if dead.ids.is_empty() => 0,
            // A held upgrade refuses any other way, and says why.
            true => self.changes.change(&queue, ItemAction::of(asked.way), dead).await?,
            false => self.changes.retry(&queue, dead, asked).await?,
        });
        Ok(())
    }

    async fn remove(
        &mut self,
        queue: &Name,
        selection: Selection,
        cursor: &mut Cursor,
    ) -> Result<(), Status> {
        let (name, ids) = (queue.clone(), selection.ids.clone());
        // The timeline counts a purge as a loss, unless it names one job.
        let is_named = !self.asked.ids.is_empty() || self.asked.filter.key.is_some();
        let work = match (
            queue.to_string().into(),
            is_named && ids.len() == 1 && selection == chosen(ids.clone()),
        ) {
            (queue, true) => JobOp::Remove { queue, which: Which::Ids(selection.ids) },
            (queue, false) => JobOp::Change { queue, action: ItemAction::Remove, selection },
        };
        cursor.sums.changed += u64::from(self.changes.order(work).await?);
        let is_leaving =
            |job: Item| job.flow.and_then(|it| it.life).is_some_and(|it| it.leaves.is_some());
        let read = move |it: &Queues| {
            ids.iter().filter(|id| it.whole_item(&name, **id).is_some_and(is_leaving)).count()
        };
        cursor.note(Why::Settling, self.changes.read(read).await? as u64);
        Ok(())
    }

    /// Moves jobs to the request's target, or else back to their sources. One that is full does not hold up the others.
    /// Gives how many have a target, and are not held back by their groups.
    async fn move_all(
        &mut self,
        from: &Name,
        ids: Vec<u64>,
        cursor: &mut Cursor,
    ) -> Result<u64, Status> {
        let (name, to) = (from.clone(), self.asked.to.clone());
        // A move back is a retry, and any dead job can be retried alone.
        let targets = self
            .changes
            .read(move |it| match to {
                Some(to) => vec![(to, it.first_in_groups(&name, &ids))],
                None => it
                    .by_source(&name, &ids)
                    .into_iter()
                    .map(|(to, ids)| (Name::from(&*to), ids))
                    .filter(|(to, _)| it.next_id_of(to) > 0)
                    .collect(),
            })
            .await?;
        let (tried, mut refusal) = (targets.iter().map(|(_, ids)| ids.len() as u64).sum(), None);
        for (to, ids) in targets {
            match self.move_what_fits([from, &to], &ids, cursor).await {
                // The letters of a source that was deleted stay.
                Err(status) if status.code() == Code::NotFound && self.asked.to.is_none() => {}
                Err(status)
                    if matches!(
                        status.code(),
                        Code::ResourceExhausted | Code::PermissionDenied
                    ) =>
                {
                    refusal.get_or_insert(status);
                }
                outcome => outcome?,
            }
        }
        refusal.map_or(Ok(tried), Err)
    }

    /// An operation moves all its jobs or none, so a small queue would never get its letters back without this.
    async fn move_what_fits(
        &mut self,
        queues: [&Name; 2],
        mut rest: &[u64],
        cursor: &mut Cursor,
    ) -> Result<(), Status> {
        let (way, mut most) = (self.asked.way, rest.len());
        if self.asked.dry_run {
            let ([from, to], ids) = (queues.map(Name::clone), rest.to_vec());
            let left =
                self.changes.read(move |it| it.letters_left_dead([&from, &to], &ids, way)).await?;
            self.changes.left.add(left);
            return Ok(());
        }
        while !rest.is_empty() {
            let (ids, later) = rest.split_at(most.min(rest.len()));
            match self.changes.move_to(queues, ids.to_vec(), way).await {
                Ok(moved) => {
                    cursor.sums.changed += u64::from(moved);
                    rest = later;
                }
                Err(status) if status.code() == Code::ResourceExhausted && ids.len() > 1 => {
                    most = ids.len() / 2
                }
                Err(status) => return Err(status),
            }
        }
        Ok(())
    }
}
