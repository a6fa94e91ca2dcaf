//! Children give results and siblings to their parents, and parents read the results.

use std::borrow::Cow;
use std::collections::BTreeMap;

use super::acks::Acked;
use crate::core::jobs::queue::admission::questions::Beside;
use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::items::item_record::ItemRecord;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::Rejection;
use crate::model::operation::work::limits::MAX_ANSWER;
use crate::model::operation::work::{Content, JobReply, Link, ResultPage, Whose};

/// The results of a commit by parent: each in full, and what the state keeps of it.
pub(super) type NewResults = BTreeMap<Link, Vec<(Content, Content)>>;

impl Queues {
    pub(in crate::core::jobs::queue) fn record_of(&self, job: Link) -> Option<Cow<'_, ItemRecord>> {
        self.queues.get(&job.queue)?.record(job.id)
    }

    /// The job whose last lease this is, whether that still counts or not.
    pub(super) fn last_leased(
        &self,
        lease: u64,
    ) -> Option<(Link, &StoredQueue, Cow<'_, ItemRecord>)> {
        let (queue, id) = self.leases.get(lease)?;
        let its = self.queues.get(&queue)?;
        Some((Link { queue, id }, its, its.record(id)?))
    }

    /// The parent of the one job that a commit acks. One that is gone does not object: its children go on.
    pub(super) fn parent_of_siblings(&self, acks: &[Acked]) -> Result<Link, Rejection> {
        let allows =
            |parent: Cow<'_, ItemRecord>| parent.saved().is_some_and(|it| it.allows_siblings);
        let parent = acks
            .first()
            .and_then(|it| it.parent)
            .filter(|it| self.record_of(*it).is_none_or(allows));
        parent.ok_or(Rejection::SiblingsNotAllowed)
    }

    /// The results that have a parent, and what they need. Long ones take the numbers after `last_body`.
    pub(super) fn plan_results(
        &self,
        acks: &[Acked],
        results: &[(u8, Content)],
        last_body: &mut u64,
    ) -> (NewResults, Beside) {
        let (mut new, mut beside) = (NewResults::new(), Beside::default());
        for (place, result) in results {
            let Some(child @ &Acked { parent: Some(parent), .. }) = acks.get(usize::from(*place))
            else {
                continue;
            };
            if !new.contains_key(&parent) {
                let queue = self.queues.get(&parent.queue);
                let queue =
                    queue.filter(|it| it.if_saved(parent.id, ItemRecord::children).is_some());
                let Some(flows) = queue.and_then(StoredQueue::flows) else { continue };
                beside.more += Size::of_parents((!flows.results.has(parent.id)).into());
            }
            // Its reader needs a permission on the child's queue, which may be gone by then.
            let result = match self.queues.get(&child.queue) {
                Some(source) if child.queue != parent.queue && !self.is_frozen() => {
                    result.with_source(&source.name.to_string())
                }
                _ => result.clone(),
            };
            let kept = self.reduce(&result, last_body);
            let size = Size::of_result(&kept);
            beside.more += size;
            beside.queues.push((parent.queue, size.with_payload_if(kept.stub().is_some())));
            new.entry(parent).or_default().push((result, kept));
        }
        (new, beside)
    }

    pub(super) fn store_results(&mut self, new: NewResults) {
        for (Link { queue, id }, results) in new {
            self.steps += results.len() as u64;
            self.change(queue, |queue, shared| {
                for (stub, sent) in
                    results.iter().filter_map(|(sent, kept)| Some((kept.stub()?, sent)))
                {
                    shared.bodies.add(stub, sent.clone());
                }
                queue.with_work(|work, ready| {
                    let mut first = 0;
                    work.change(ready, id, |record| {
                        let saved = record.flow_mut().saved.get_or_insert_default();
                        first = saved.last_result + 1;
                        saved.last_result += results.len() as u64;
                    });
                    let numbered = (first..).zip(results.iter().map(|(_, kept)| kept));
                    work.flows.get_or_insert_default().results.add(id, numbered);
                });
            });
        }
    }

    /// See `JobOp::ListResults`.
    pub(super) fn list_results(
        &self,
        whose: &Whose,
        after: u64,
        most: u32,
    ) -> Result<JobReply, Rejection> {
        let (queue, id) = match whose {
            Whose::Lease(lease) => {
                let found = self.last_leased(*lease).filter(|(.., it)| it.is_claimed_by(*lease));
                found
                    .map(|(job, queue, _)| (queue, job.id))
                    .ok_or(Rejection::LeaseLost { place: 0 })?
            }
            Whose::Job(name, id) => (self.named_queue(name)?.1, *id),
        };
        queue.state_of(id).ok_or(Rejection::ItemNotFound)?;
        let children = queue.if_saved(id, ItemRecord::children).unwrap_or_default();
        let (mut page, mut bytes) = (ResultPage { children, ..ResultPage::default() }, 0);
        for (number, result) in queue.flows().into_iter().flat_map(|it| it.results.of(id, after)) {
            bytes += result.full_len();
            page.more = page.results.len() == most as usize || bytes > MAX_ANSWER;
            if page.more {
                break;
            }
            page.results.push((number, result));
        }
        Ok(JobReply::Results(Box::new(page)))
    }
}
