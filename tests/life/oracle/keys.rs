//! The jobs of one task and key: they take turns, stand in for skipped sends, and are not retried after a later success.

use ftqueue::testing::work::{Item, State};

use super::{Job, Oracle, Origin, Stage, require};
use crate::plan::{KEPT, Keys};
use crate::story::{Path, tell};

/// Whether it sleeps, or waits for a signal.
fn rests(item: &Item) -> bool {
    let mailbox = item.flow.as_ref().and_then(|it| it.saved.as_ref()?.mailbox.as_ref());
    mailbox.is_some_and(|it| it.open_wait().is_some())
}

impl Oracle<'_> {
    /// The other jobs with this one's task and key, children too.
    pub(super) fn with_key_of(&self, job: usize) -> impl Iterator<Item = usize> {
        let Job { task, key, .. } = &self.jobs[job];
        (0..self.jobs.len()).filter(move |it| {
            *it != job
                && key.is_some()
                && self.jobs[*it].task == *task
                && self.jobs[*it].key == *key
        })
    }

    /// This job or its handler is at work. So its flow must not have been at work before the last one of its key.
    pub(super) fn take_turn(&mut self, job: usize) {
        let root = self.root_of(job);
        let Job { task, key: Some(key), is_judged: true, .. } = &self.jobs[root] else { return };
        if !self.jobs[root].takes_turns() {
            return;
        }
        if let Some(other) = self.jobs[root].overtaken_by {
            require!(self, root, Keys, false, "the flows of job {root} and job {other} overlap");
        }
        let last = self.last_of_key.insert((*task, key.clone()), root);
        if let Some(last) = last.filter(|it| *it != root) {
            self.jobs[last].overtaken_by = Some(root);
        }
    }

    /// A job has returned, and so begins another turn.
    pub(super) fn forget_turn(&mut self, job: usize) {
        self.jobs[job].overtaken_by = None;
        self.last_of_key.retain(|_, last| *last != job);
    }

    /// A job was not stored because of its key. Another one must do its work.
    pub(crate) fn skipped(&mut self, job: usize) {
        tell!("    job {job} is skipped");
        self.jobs[job].stage = Stage::Unsent;
        let others = || self.with_key_of(job).map(|it| &self.jobs[it]);
        // The jobs from before the upgrade take their keys by the old rules.
        let is_old = others().any(|it| !it.is_judged && it.stage == Stage::Listed);
        let is_kept = others().any(|it| self.keeps_key(it));
        let has_stand_in = match self.jobs[job].origin {
            Origin::Sent => {
                let is_covered = self.task_of(job).keys != Keys::Replace
                    && others().any(|it| it.takes_turns() && it.covers_send());
                Path::SendSkipped.reach_if(is_covered);
                Path::SendSkippedByKeptKey.reach_if(is_kept && !is_covered);
                is_covered || is_kept
            }
            Origin::Firing => {
                Path::FiringSkipped.reach();
                others().any(|it| it.origin == Origin::Firing && it.is_live() && !it.has_begun)
            }
            Origin::Child { .. } | Origin::Orphan => {
                Path::ChildSkipped.reach();
                self.is_done_by_another(job) || is_kept && !self.jobs[job].is_judged
            }
        };
        let origin = if self.jobs[job].origin == Origin::Firing { "firing" } else { "send" };
        require!(self, job, Keys, has_stand_in || is_old, "the {origin} of job {job} is lost");
    }

    /// Whether a child need not run. Its parent must not go on while another flow is still at that work.
    pub(super) fn is_done_by_another(&self, child: usize) -> bool {
        let others = self.with_key_of(child).map(|it| &self.jobs[it]);
        let is_joined = |it: &Job| it.parent() == self.jobs[child].parent();
        let mut keepers = others.filter(|it| self.keeps_key(it));
        keepers.any(|it| it.stage != Stage::Listed || is_joined(it))
    }

    /// Whether the application has asked that this job's key skips others now.
    fn keeps_key(&self, job: &Job) -> bool {
        // A tick can be up to a second late.
        let is_recent = |time: u64| self.now <= time + u64::from(KEPT) + 1;
        let is_kept =
            job.is_live() || job.awaits_retry() || job.succeeded_at.is_some_and(is_recent);
        match self.plan.tasks[job.task].keys {
            Keys::Replace => false,
            _ if self.plan.queue_of(job.task).keeps_keys => is_kept,
            Keys::Kept => is_kept || job.stage == Stage::Pushed,
            Keys::Window => job.stage != Stage::Unsent && is_recent(job.sent_at),
            Keys::None | Keys::Plain => false,
        }
    }

    /// A job has succeeded. The earlier ones of its key that have died would now overwrite its work.
    pub(super) fn outdate_earlier(&mut self, job: usize) {
        if !self.jobs[job].takes_turns() || !self.jobs[job].is_judged {
            return;
        }
        for earlier in Vec::from_iter(self.with_key_of(job).filter(|it| *it < job)) {
            let it = &mut self.jobs[earlier];
            if it.origin == Origin::Sent && (it.death.is_some() || it.returns > 0) {
                it.outdated_by = Some(job);
            }
        }
    }

    pub(super) fn require_not_outdated(&self, job: usize) {
        if let Some(later) = self.jobs[self.root_of(job)].outdated_by {
            require!(self, job, Retries, false, "job {job} is retried after job {later} succeeded");
        }
    }
}

impl Job {
    /// Whether it has all its steps before it, or rests. The application accepts that this stands for a later send.
    fn covers_send(&self) -> bool {
        let Some(item) = self.item.as_ref().filter(|_| self.is_live()) else { return false };
        // Only a delivery shows whether a job that has returned starts again.
        let may_be_fresh = self.saved == 0 || !self.has_run;
        item.state != State::Leased && (may_be_fresh || rests(item))
    }
}
