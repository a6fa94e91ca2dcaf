//! Cancels or retries flows where `ChangeFlow` cannot: at replicas of 0.5.0, or only their failed parts. Each level is a search.

use std::collections::BTreeSet;

use super::ItemState::{Dead, Delayed, Leased, Ready};
use super::{Change, Children, Filter, FlowChange, Job, JobId, Selection};
use crate::client::{CallError, Client};

const PAGE: u32 = 1_000;
/// Each search for one parent's children walks the whole queue. For more parents than this, one listing is cheaper.
const FEW: usize = 16;
/// How often a search must miss live children before they count as out of reach. A sibling can arrive in a queue that the search
/// has passed.
const MISSES: u32 = 5;

/// Jobs at the same depth.
type Level = BTreeSet<JobId>;

impl Client {
    /// Cancels jobs, then their children, and so on downwards. That includes children which start meanwhile.
    pub(super) async fn walk_to_cancel(
        &self,
        queue: &str,
        ids: &[u64],
        mut progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        let (named, mut counts) = (ids.iter().copied().collect(), FlowChange::default());
        counts.jobs = self.change_jobs(queue, Change::Cancel, &named, drop).await?;
        progress(counts);
        let live = Filter::default().state(Ready).state(Leased).state(Delayed);
        let mut parents: Level = jobs_in(queue, &named).collect();
        while !parents.is_empty() {
            let mut misses = 0;
            loop {
                let found = self.children_of(&parents, &live).await?;
                self.change_found(Change::Cancel, &found, &mut counts, &mut progress).await?;
                // Only the parents' counts are exact.
                let left =
                    if found.is_empty() { self.sum_of(&parents).await?.live } else { continue };
                misses += 1;
                if left == 0 || misses == MISSES {
                    counts.unreached += left;
                    break;
                }
            }
            // These are dead now, so none of them becomes a parent later.
            parents = self.parents_below(&parents).await?;
        }
        Ok(counts)
    }

    /// Retries the dead descendants of jobs, the deepest first, and then those jobs if they are dead.
    pub(super) async fn walk_to_retry(
        &self,
        queue: &str,
        ids: &[u64],
        progress: impl FnMut(FlowChange),
    ) -> Result<FlowChange, CallError> {
        let (named, dead) = (ids.iter().copied().collect(), Filter::default().state(Dead));
        // No replica of 0.5.0 skips a job for its key, so no parent is left out.
        let (mut counts, _) = self.retry_descendants(queue, &named, &dead, progress).await?;
        counts.jobs = self.change_jobs(queue, Change::Retry, &named, drop).await?;
        Ok(counts)
    }

    /// Retries the descendants of jobs that match `dead`, the deepest first. Other dead ones count as unreached.
    /// Also gives those of `jobs` that would only die again, because a descendant stays dead for its key.
    pub(crate) async fn retry_descendants(
        &self,
        queue: &str,
        jobs: &Selection,
        dead: &Filter,
        mut progress: impl FnMut(FlowChange),
    ) -> Result<(FlowChange, Selection), CallError> {
        let (mut counts, mut doomed) = (FlowChange::default(), Level::new());
        let skipped_before = self.skipped_retries();
        let (mut levels, mut parents) = (Vec::new(), Level::from_iter(jobs_in(queue, jobs)));
        while !parents.is_empty() {
            let below = self.parents_below(&parents).await?;
            levels.push(std::mem::replace(&mut parents, below));
        }
        for parents in levels.iter().rev() {
            let sum = self.sum_of(parents).await?;
            let mut found = self.children_of(parents, dead).await?;
            let seen: u64 = found.iter().map(|(_, jobs)| jobs.ids().len() as u64).sum();
            counts.unreached += sum.dead.saturating_sub(seen);
            counts.gone += sum.removed + sum.skipped;
            for (queue, jobs) in &mut found {
                jobs.leave_out(
                    &doomed.iter().filter(|it| it.queue == *queue).map(|it| it.id).collect(),
                );
            }
            self.change_found(Change::Retry, &found, &mut counts, &mut progress).await?;
            doomed.clear();
            if self.skipped_retries() > skipped_before {
                for (queue, _) in &found {
                    let note = |job: &Job| doomed.extend(job.parent().cloned());
                    self.visit_children(queue, parents, dead, note).await?;
                }
            }
        }
        Ok((counts, doomed.iter().map(|it| it.id).collect()))
    }

    /// The queues that hold children of any job, as far as the caller has a permission on them.
    pub(crate) async fn queues_with_children(&self) -> Result<Vec<String>, CallError> {
        let (mut names, mut next) = (Vec::new(), None);
        loop {
            let page = self.describe_queues("", PAGE, next.as_deref()).await?.answer;
            names.extend(
                page.entries.iter().filter(|it| it.children() > 0).map(|it| it.name.clone()),
            );
            next = page.next;
            if next.is_none() {
                return Ok(names);
            }
        }
    }

    async fn change_found(
        &self,
        change: Change,
        found: &[(String, Selection)],
        counts: &mut FlowChange,
        progress: &mut impl FnMut(FlowChange),
    ) -> Result<(), CallError> {
        for (queue, jobs) in found {
            let before = counts.descendants;
            let note = |(_, changed)| {
                counts.descendants = before + changed;
                progress(*counts);
            };
            self.change_jobs(queue, change, jobs, note).await?;
        }
        Ok(())
    }

    async fn parents_below(&self, parents: &Level) -> Result<Level, CallError> {
        let found = self.children_of(parents, &Filter::default().has_children()).await?;
        Ok(found.iter().flat_map(|(queue, jobs)| jobs_in(queue, jobs)).collect())
    }

    /// The children that match, with the names of their queues. No selection is empty.
    async fn children_of(
        &self,
        parents: &Level,
        filter: &Filter,
    ) -> Result<Vec<(String, Selection)>, CallError> {
        let mut all = Vec::new();
        for queue in self.queues_with_children().await? {
            match self.children_in(&queue, parents, filter).await {
                // It can belong to other flows. The parents' counts show whether it matters.
                Err(error) if ["RIGHT_MISSING", "QUEUE_NOT_FOUND"].contains(&error.reason()) => {}
                found => all.extend(found?.into_iter().map(|jobs| (queue.clone(), jobs))),
            }
        }
        all.retain(|(_, jobs)| !jobs.ids().is_empty());
        Ok(all)
    }

    async fn children_in(
        &self,
        queue: &str,
        parents: &Level,
        filter: &Filter,
    ) -> Result<Vec<Selection>, CallError> {
        let mut found = Vec::new();
        if parents.len() <= FEW {
            for parent in parents {
                found.push(
                    self.select_jobs(queue, &filter.clone().parent(&parent.queue, parent.id))
                        .await?,
                );
            }
            return Ok(found);
        }
        let mut ids = Vec::new();
        self.visit_children(queue, parents, filter, |job| ids.push(job.id)).await?;
        Ok(vec![ids.into_iter().collect()])
    }

    async fn visit_children(
        &self,
        queue: &str,
        parents: &Level,
        filter: &Filter,
        mut visit: impl FnMut(&Job),
    ) -> Result<(), CallError> {
        let (is_child, mut next) =
            (|job: &&Job| job.parent().is_some_and(|it| parents.contains(it)), None);
        loop {
            let page = self.find_jobs(queue, filter, PAGE, next.as_deref()).await?.answer;
            page.entries.iter().filter(is_child).for_each(&mut visit);
            next = page.next;
            if next.is_none() {
                return Ok(());
            }
        }
    }

    /// The children of all these jobs that are not done.
    async fn sum_of(&self, parents: &Level) -> Result<Children, CallError> {
        let mut sum = Children::default();
        for JobId { queue, id } in parents {
            let children = match self.get_job(queue, *id).await {
                Err(error) if error.reason() == "ITEM_NOT_FOUND" => continue,
                job => job?.answer.children().unwrap_or_default(),
            };
            sum.live += children.live;
            sum.dead += children.dead;
            sum.removed += children.removed;
            sum.skipped += children.skipped;
        }
        Ok(sum)
    }
}

fn jobs_in(queue: &str, jobs: &Selection) -> impl Iterator<Item = JobId> {
    jobs.ids().iter().map(move |&id| JobId { queue: queue.to_owned(), id })
}
