//! Retries only the failed parts of flows, which `ChangeFlow` cannot. Each level is a search.

use std::collections::BTreeSet;

use super::{Change, Children, Filter, FlowChange, Job, JobId, Selection};
use crate::client::{CallError, Client};

const PAGE: u32 = 1_000;
/// Each search for one parent's children walks the whole queue. For more parents than this, one listing is cheaper.
const FEW: usize = 16;

/// Jobs at the same depth.
type Level = BTreeSet<JobId>;

impl Client {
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
            self.retry_found(&found, &mut counts, &mut progress).await?;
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

    async fn retry_found(
        &self,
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
            self.change_jobs(queue, Change::Retry, jobs, note).await?;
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

    /// The children of all these jobs that have failed.
    async fn sum_of(&self, parents: &Level) -> Result<Children, CallError> {
        let mut sum = Children::default();
        for JobId { queue, id } in parents {
            let children = match self.get_job(queue, *id).await {
                Err(error) if error.reason() == "ITEM_NOT_FOUND" => continue,
                job => job?.answer.children().unwrap_or_default(),
            };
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
