//! The requests and responses of flows.

use std::collections::BTreeMap;

use super::request::Check;
use super::signals;
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::Name;
use crate::model::operation::work::limits::{MAX_APPEND, MAX_BODY, MAX_IDS, MAX_NAMES, MAX_SAVED};
use crate::model::operation::work::{
    self, Batch, Cause, Children, Content, Item, JobOp, Progress, ResultPage, Save, Saved, Whose,
};
use crate::net::proto::{self, list_results_request::By};
use crate::server::api::errors::Failure;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;
use crate::server::runtime::Handle;

impl Check {
    pub(super) fn save(&mut self, request: proto::SaveRequest) -> JobOp {
        let proto::SaveRequest {
            lease,
            version,
            checkpoint,
            progress,
            children,
            drop_results_through,
            wait,
            allow_siblings,
            finished_step,
            wait_for,
            read_signal,
            archive,
            detached,
            recovers,
        } = request;
        if version == 0 {
            self.wrong("version", "is 0, but versions rise from 1");
        }
        if archive.len() > MAX_APPEND {
            self.wrong(
                "archive",
                format!("has {} bytes, but may have up to {MAX_APPEND}", archive.len()),
            );
        } else if !archive.is_empty() && (checkpoint.is_none() || !children.is_empty()) {
            self.wrong("archive", "needs a checkpoint, and cannot have children");
        }
        self.count_batches("children", &children);
        let children = children.into_iter().enumerate().take(MAX_NAMES);
        let save = JobOp::Save(Save {
            lease,
            version,
            checkpoint: checkpoint.and_then(|body| self.saved_body(&body, || "checkpoint".into())),
            progress: progress.map(|proto::Progress { done, total }| Progress { done, total }),
            children: children.map(|(place, batch)| self.children(place, batch)).collect(),
            drop_results_through,
            wait,
            allow_siblings,
            finished_step,
            read_signal,
            wait_for: wait_for.map(|wait| self.wait_for(wait)),
            archive: archive.chunks(MAX_BODY).take(2).map(Content::of_body).collect(),
            is_detached: detached,
            recovers,
        });
        self.within_size("children", save)
    }

    fn children(&mut self, place: usize, batch: proto::Batch) -> Batch {
        let proto::Batch { queue, items, topic, siblings } = batch;
        let field = |name: &str| format!("children[{place}].{name}");
        for (name, is_set) in [("topic", !topic.is_empty()), ("siblings", siblings)] {
            if is_set {
                self.wrong(field(name), "is set, but only a Commit can have it");
            }
        }
        Batch {
            queue: self.name(&field("queue"), queue),
            items: self.items(&field("items"), &items, None),
        }
    }

    /// The results of a commit, by the indexes of their acks. Their leases were checked.
    pub(super) fn results(
        &mut self,
        acks: &[u64],
        results: Vec<proto::NewResult>,
    ) -> Vec<(u8, Content)> {
        let mut all = BTreeMap::new();
        for (index, proto::NewResult { lease, body, .. }) in results.into_iter().enumerate() {
            let place = acks.iter().take(MAX_IDS).zip(0..).find(|(ack, _)| **ack == lease);
            let Some((_, place)) = place else { break };
            all.extend(
                self.saved_body(&body, || format!("results[{index}].body")).map(|it| (place, it)),
            );
        }
        all.into_iter().collect()
    }

    /// A checkpoint or a result.
    fn saved_body(&mut self, body: &[u8], field: impl FnOnce() -> String) -> Option<Content> {
        if body.len() > MAX_SAVED {
            self.wrong(
                field(),
                format!("has {} bytes, but may have up to {MAX_SAVED}", body.len()),
            );
            return None;
        }
        Some(Content::of_body(body))
    }

    pub(super) fn list_results(&mut self, request: proto::ListResultsRequest) -> JobOp {
        let proto::ListResultsRequest { by, after, page_size, join: _ } = request;
        let whose = match by {
            Some(By::Lease(lease)) => Whose::Lease(lease),
            Some(By::Job(job)) => Whose::Job(self.name("job.queue", job.queue), job.id),
            None => {
                self.wrong("lease", "is not set, and neither is job: give one of them");
                Whose::Lease(0)
            }
        };
        JobOp::ListResults { whose, after, most: self.page_size(page_size) }
    }
}

pub(super) fn saved(saved: &Saved) -> proto::Saved {
    proto::Saved {
        version: saved.version,
        checkpoint: saved.checkpoint.as_ref().map(|it| it.body().to_vec()).unwrap_or_default(),
        progress: saved.progress.map(|Progress { done, total }| proto::Progress { done, total }),
        children: saved.children.map(children),
        wait: saved.wait,
        signals: saved.mailbox.iter().flat_map(|it| &it.signals).map(signals::signal).collect(),
        wait_for: saved.mailbox.as_deref().and_then(signals::wait),
        archive_bytes: saved.archive.bytes(),
    }
}

pub(super) fn failure(death: work::Failure) -> proto::Failure {
    let work::Failure { queue, id, task, cause, error, attempts, key, .. } = death;
    let cause = match cause {
        Cause::Failed => proto::item_filter::Cause::Failed,
        Cause::Expired => proto::item_filter::Cause::Expired,
        Cause::Cancelled => proto::item_filter::Cause::Cancelled,
    };
    let [queue, task, error, key] = [queue, task, error, key].map(String::from);
    proto::Failure {
        queue,
        id,
        task,
        cause: cause.into(),
        error,
        attempts,
        key,
        checkpoint: Vec::new(),
        archive_bytes: 0,
    }
}

/// The first dead child of a job, if the viewer could see its error in its own queue.
pub(super) async fn first_failure(
    whose: Whose,
    replica: &Handle,
    viewer: Viewer,
) -> Result<Option<proto::Failure>, Failure> {
    let found = replica.read(move |it| it.first_failure(&whose)).await.map_err(Failure::Refused)?;
    Ok(found.filter(|it| viewer.has(Right::Outcomes, &Name::from(&*it.queue))).map(failure))
}

/// The queue of the first child whose result the viewer must not see. The results must have their bodies.
pub(super) fn hidden_source<'a>(page: &'a ResultPage, viewer: &Viewer) -> Option<&'a str> {
    let mut sources = page.results.iter().filter_map(|(_, result)| result.source());
    let queue = sources.find(|queue| !viewer.has(Right::Outcomes, &Name::from(*queue)))?;
    Some(if viewer.has(Right::Any, &Name::from(queue)) { queue } else { "(the child's)" })
}

pub(super) fn children(
    Children { live, done, dead, removed, skipped }: Children,
) -> proto::Children {
    proto::Children { live, done, dead, removed, skipped }
}

pub(super) fn page(page: ResultPage, sequence: u64) -> proto::ListResultsResponse {
    let result = |(number, it): (u64, Content)| proto::ChildResult {
        number,
        body: it.body().to_vec(),
        body_lost: it.stub().is_some(),
    };
    let results = page.results.into_iter().map(result).collect();
    proto::ListResultsResponse {
        results,
        more: page.more,
        children: Some(children(page.children)),
        sequence,
        first_failure: None,
        verdict: None,
    }
}

/// The parents of some items, in their order.
pub(super) struct Parents(Vec<Option<proto::JobId>>);

impl Parents {
    /// Names them, as far as the viewer can read their queues.
    pub(super) async fn of(
        items: &[Item],
        replica: &Handle,
        viewer: Viewer,
    ) -> Result<Self, Failure> {
        let links = Vec::from_iter(items.iter().map(|item| item.flow.as_ref()?.parent));
        if links.iter().all(Option::is_none) {
            return Ok(Self(Vec::new()));
        }
        let read = move |queues: &Queues| {
            let named = links.into_iter().map(|link| match queues.look_up_id(link?.queue) {
                Lookup::Queue(name) if viewer.has(Right::Read, name) => {
                    Some(proto::JobId { queue: name.to_string(), id: link?.id })
                }
                _ => None,
            });
            Self(named.collect())
        };
        replica.read(read).await.map_err(Failure::Refused)
    }

    pub(super) fn add_to(self, items: &mut [proto::Item]) {
        items.iter_mut().zip(self.0).for_each(|(item, parent)| item.parent = parent);
    }
}
