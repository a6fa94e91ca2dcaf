//! The call `Commit`. The called replica turns the results that it brings into items, and into what parents read.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use prost::Message;
use serde::de::IgnoredAny;
use serde_json::json;
use tonic::{Request, Status};
use tonic_types::StatusExt;

use super::answered::Answered;
use super::request::seconds;
use super::{Check, QueuesService, bodies, kept};
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::work::limits::{
    MAX_BODY, MAX_IDS, MAX_ITEMS, MAX_KEEP, MAX_NAMES, MAX_PUSH, MAX_SAVED,
};
use crate::model::operation::work::{Copies, Item, JobOp, LABEL, SettingChanges, TextChanges};
use crate::model::operation::{Name, Rejection};
use crate::net::proto::{Batch, CommitRequest, CommitResponse, NewResult};
use crate::server::api::errors::{Failure, LONG_BODY};
use crate::server::api::executor::Call;
use crate::server::callers::Right;

/// The items that keep results, by their queue, and the longest time among them in seconds.
type Kept = BTreeMap<String, (Batch, u32)>;

impl QueuesService {
    pub(super) async fn commit_with_results(
        &self,
        request: Request<CommitRequest>,
    ) -> Result<CommitResponse, Status> {
        let (mut call, mut check) = (Call::of(&request), self.check_of_jobs(&request));
        let unnamed = call.clone();
        let CommitRequest { acks, mut pushes, request, must_exist, mut results, exceed_limits } =
            request.into_inner();
        call.request = check.request(request);
        if exceed_limits && acks.is_empty() {
            check.wrong("exceed_limits", "is set, but needs acks");
        }
        call.terms.exceeds_limits = exceed_limits;
        let for_queues = pushes.iter().filter(|it| !it.queue.is_empty());
        let (batches, items) =
            for_queues.fold((0, 0), |(n, all), it| (n + 1, all + it.items.len()));
        let (mut kept, mut unknown) = (Kept::new(), None);
        if check.values(&acks, &results)? {
            // Boxed, so that the future of every other commit stays small.
            let jobs = Box::pin(self.jobs_of(&mut call, &results)).await?;
            unknown = acks.iter().position(|it| jobs.get(it).is_some_and(Option::is_none));
            kept = check.kept(&jobs, &results, &pushes);
            check.for_parents(&jobs, &mut results, &pushes);
        }
        let times = Vec::from_iter(kept.iter().map(|(queue, (_, keep))| (queue.clone(), *keep)));
        pushes.extend(kept.into_values().map(|(batch, _)| batch));
        let leases = acks.clone();
        let work = check.commit(acks, pushes, results);
        if !times.is_empty() {
            check.so_far()?;
            let asked = with_first_batches(&work, batches);
            self.executor.require(&call, asked.clone().into())?;
            call.asked = Some(asked.into());
            Box::pin(self.make_room(&mut call, times, must_exist)).await?;
        }
        call.must_exist(must_exist && work.queues().next().is_some());
        let answered = self
            .execute_as(call, check, work, |rejection| match (rejection, unknown) {
                // The first try had the job, and so more items. It has ended the lease.
                (Rejection::RequestReused, Some(place)) => {
                    Rejection::LeaseLost { place: place as u8 }
                }
                _ => rejection,
            })
            .await;
        let answered = self.confirm_stops(answered, unnamed, leases).await?;
        let Copies { stored, dropped } = answered.copies();
        let (mut ids, Answered { sequence, duplicate, .. }) = (answered.ids(), answered);
        ids.truncate(items);
        let skipped = ids.iter().map(|id| u32::from(*id == 0)).sum();
        Ok(CommitResponse { skipped, duplicate, sequence, ids, stored, dropped })
    }

    /// A call that ends its attempts was answered. If it was too late for a cancelled job, it still shows that this has
    /// stopped. Otherwise that job's handler and parent would wait for 10 s.
    pub(super) async fn confirm_stops<T>(
        &self,
        answer: Result<T, Status>,
        call: Call,
        mut leases: Vec<u64>,
    ) -> Result<T, Status> {
        let reason = answer.as_ref().err().and_then(StatusExt::get_details_error_info);
        if reason.is_some_and(|it| it.reason == "LEASE_LOST") {
            let stopping = self.executor.replica().read(move |queues: &Queues| {
                leases.retain(|it| queues.is_stopping(*it));
                leases
            });
            if let Some(leases) = stopping.await.ok().filter(|it| !it.is_empty()) {
                // Boxed, so that the future of every other commit stays small.
                drop(Box::pin(self.execute(call, Check::default(), JobOp::Ack { leases })).await);
            }
        }
        answer
    }

    /// The jobs of the results that have JSON, by lease. None for a lease that the commit will refuse.
    async fn jobs_of(
        &self,
        call: &mut Call,
        results: &[NewResult],
    ) -> Result<BTreeMap<u64, Option<Item>>, Failure> {
        let (begun, replica, viewer) = (Instant::now(), self.executor.replica(), call.viewer());
        let leases =
            Vec::from_iter(results.iter().filter(|it| !it.json.is_empty()).map(|it| it.lease));
        let look = || {
            let (leases, viewer) = (leases.clone(), viewer.clone());
            replica.read(move |queues: &Queues| {
                let jobs = leases.iter().filter_map(|it| Some((*it, queues.job_of_lease(*it)?)));
                let own = jobs.filter(|(_, job)| viewer.has(Right::Work, &job.queue));
                let own = own.map(|(lease, job)| (lease, job.without_checkpoint()));
                let is_new = |it: &u64| matches!(queues.look_up_lease(*it), Lookup::NotYet);
                (Vec::from_iter(own), leases.iter().any(is_new))
            })
        };
        let (mut found, is_behind) = look().await.map_err(Failure::Refused)?;
        if is_behind {
            self.executor.catch_up(call.timeout).await?;
            (found, _) = look().await.map_err(Failure::Refused)?;
        }
        for result in results {
            // The headers of a long job can be on disk.
            if let Some((_, job)) = found.iter_mut().find(|(lease, _)| *lease == result.lease)
                && (result.keep.is_some() && result.task.is_empty()
                    || result.body.is_empty() && is_child(job))
            {
                let left = call.timeout.saturating_sub(begun.elapsed());
                bodies::complete_one(replica, job, left).await?;
            }
        }
        call.timeout = call.timeout.saturating_sub(begun.elapsed());
        let unknown = leases.iter().map(|lease| (*lease, None));
        Ok(unknown.chain(found.into_iter().map(|(lease, job)| (lease, Some(job)))).collect())
    }

    /// A queue's `max_age` would cut the time of a result short. Only an override may do that.
    ///
    /// It rises no further than needed, because it is the only bound of results that older workers have stored.
    async fn make_room(
        &self,
        call: &mut Call,
        mut times: Vec<(String, u32)>,
        must_exist: bool,
    ) -> Result<(), Failure> {
        let begun = Instant::now();
        let read = move |queues: &Queues| {
            times.retain(|(queue, keep)| {
                let settings = queues.settings_beneath(&Name::from(&**queue));
                settings.map_or(must_exist, |it| (1..*keep).contains(&it.max_age))
            });
            times
        };
        for (queue, keep) in self.executor.replica().read(read).await.map_err(Failure::Refused)? {
            let changes = SettingChanges { max_age: Some(keep), ..SettingChanges::default() };
            let set = JobOp::Set { queue: queue.into(), changes, texts: TextChanges::default() };
            self.executor.prepare(set.into(), call.timeout.saturating_sub(begun.elapsed())).await?;
        }
        call.timeout = call.timeout.saturating_sub(begun.elapsed());
        Ok(())
    }
}

impl Check {
    /// Whether any result has JSON.
    ///
    /// # Errors
    /// If there is one, and the request is invalid so far.
    fn values(&mut self, acks: &[u64], results: &[NewResult]) -> Result<bool, Failure> {
        let mut leases = BTreeSet::from_iter(acks.iter().take(MAX_IDS));
        let has_value = |it: &NewResult| !it.json.is_empty() || it.keep.is_some();
        for (index, result) in results.iter().enumerate() {
            let (field, bytes) = (|name| format!("results[{index}].{name}"), result.json.len());
            if !leases.remove(&result.lease) {
                self.wrong(field("lease"), "must be one of the acks, and have only one result");
                break;
            } else if bytes > MAX_BODY {
                let allowed =
                    format!("has {bytes} bytes, but may have up to {MAX_BODY}: {LONG_BODY}");
                self.wrong(field("json"), allowed);
            } else if has_value(result) && !is_value(&result.json) {
                self.wrong(field("json"), r#"must be a JSON object such as {"value": 2048}"#);
            } else if result.keep.is_some_and(|it| kept_for(it).is_none()) {
                self.wrong(field("keep"), "is out of its range: 1 s to 366 days");
            }
        }
        let has_any = results.iter().any(has_value);
        if has_any {
            self.so_far()?;
        }
        Ok(has_any)
    }

    fn kept(
        &mut self,
        jobs: &BTreeMap<u64, Option<Item>>,
        results: &[NewResult],
        pushes: &[Batch],
    ) -> Kept {
        let (mut all, mut copies) = (Kept::new(), Vec::new());
        for result in results {
            if let (Some(Some(job)), Some(keep)) =
                (jobs.get(&result.lease), result.keep.and_then(kept_for))
            {
                let queue = kept::queue_of(&job.queue.to_string());
                let (batch, longest) = all.entry(queue.clone()).or_default();
                let (items, copy) = kept::items(job, result);
                batch.items.extend(items);
                copies.extend(copy.map(|it| (queue.clone(), it)));
                (batch.queue, *longest) = (queue, keep.max(*longest));
            }
        }
        let batches = pushes.iter().chain(all.values().map(|(batch, _)| batch));
        let (count, items) =
            (batches.clone().count(), batches.clone().map(|it| it.items.len()).sum::<usize>());
        // Workers count no copies, so those must not make a commit too large.
        let bytes = || {
            let of_results = results.iter().map(Message::encoded_len);
            batches.map(Message::encoded_len).chain(of_results).sum::<usize>()
        };
        if !copies.is_empty() && items + copies.len() <= MAX_ITEMS && bytes() <= MAX_PUSH / 3 {
            for (queue, copy) in copies {
                all.entry(queue).or_default().0.items.push(copy);
            }
        }
        if !all.is_empty() && (count > MAX_NAMES || items > MAX_ITEMS) {
            let allowed = format!(
                "makes {items} items in {count} batches with the pushes, but there may be up to {MAX_ITEMS} in {MAX_NAMES}: a kept result is one item, or two if its job has a key"
            );
            self.wrong("results", allowed);
            all.clear();
        }
        self.has_grown = true;
        all
    }

    /// Gives each child's JSON the form that its parent reads. Drops the results that have nothing for a parent.
    fn for_parents(
        &mut self,
        jobs: &BTreeMap<u64, Option<Item>>,
        results: &mut Vec<NewResult>,
        pushes: &[Batch],
    ) {
        let siblings = pushes.iter().filter(|it| it.siblings).map(|it| it.items.len()).sum();
        for (index, result) in results.iter_mut().enumerate().filter(|(_, it)| it.body.is_empty()) {
            let job = jobs.get(&result.lease).and_then(Option::as_ref).filter(|it| is_child(it));
            let headers = job.map(|it| it.content.headers()).unwrap_or_default();
            let Some((_, label)) = headers.iter().find(|(name, _)| *name == LABEL) else {
                continue;
            };
            let task = job.map(|it| kept::task_of(it, result)).unwrap_or_default();
            result.body = labelled(result, label, siblings, &task).into_bytes();
            if result.body.len() > MAX_SAVED {
                let bytes = std::mem::take(&mut result.body).len();
                let allowed = format!(
                    "has {bytes} bytes with its label, but a child may return up to {MAX_SAVED}"
                );
                self.wrong(format!("results[{index}].json"), allowed);
            }
        }
        results.retain(|it| it.json.is_empty() || !it.body.is_empty());
    }
}

fn is_child(job: &Item) -> bool {
    job.flow.as_ref().is_some_and(|it| it.parent.is_some())
}

/// In whole seconds; none if it is out of its range.
fn kept_for(keep: prost_types::Duration) -> Option<u32> {
    seconds(keep).filter(|it| keep.seconds >= 1 && *it <= MAX_KEEP)
}

/// It builds no values, so a long text takes no memory.
pub(super) fn is_value(json: &str) -> bool {
    #[derive(serde::Deserialize)]
    struct Object {
        #[serde(rename = "value")]
        _value: IgnoredAny,
    }
    json.trim_start().starts_with('{') && serde_json::from_str::<Object>(json).is_ok()
}

/// The value stays as it was written: another notation of a number can be another type.
pub(super) fn labelled(result: &NewResult, label: &str, siblings: usize, task: &str) -> String {
    let mut head = json!({ "child": label });
    if siblings > 0 {
        head["siblings"] = siblings.into();
    }
    // A parent knows the tasks of its own children, but not those of their siblings.
    if label.ends_with('+') {
        head["task"] = task.into();
    }
    if !result.typed.is_empty() {
        head["typed"] = result.typed.as_str().into();
    }
    let (head, rest) = (head.to_string(), result.json.trim_start());
    format!("{},{}", &head[..head.len() - 1], &rest[1..])
}

fn with_first_batches(work: &JobOp, count: usize) -> JobOp {
    let mut work = work.clone();
    if let JobOp::Commit { pushes, .. }
    | JobOp::Publish { pushes, .. }
    | JobOp::Finish { pushes, .. } = &mut work
    {
        pushes.truncate(count);
    }
    work
}

#[cfg(test)]
mod tests {
    use serde_json::Value;

    use super::*;
    use crate::test_tools::Random;

    #[test]
    fn any_text_is_refused_or_gives_its_parent_the_same_value() {
        let mut random = Random::new(1);
        let parts = ["{", "}", r#""value":"#, r#""a":"#, "1", "[2]", ",", " ", r#""é""#, "\u{a0}"];
        let mut accepted = 0;
        for _ in 0..200_000 {
            let inner: String =
                (0..random.below(6)).map(|_| parts[random.index(parts.len())]).collect();
            let json = format!("{}{inner}}}", ["{", " {", "[", "\u{a0}{"][random.index(4)]);
            let value =
                serde_json::from_str::<Value>(&json).ok().and_then(|it| it.get("value").cloned());
            if is_value(&json) {
                let result = NewResult { json, typed: "\"".into(), ..NewResult::default() };
                let read: Value = serde_json::from_str(&labelled(&result, "7\"", 2, "")).unwrap();
                assert_eq!(Some(&read["value"]), value.as_ref());
                assert_eq!(
                    [&read["child"], &read["siblings"], &read["typed"]],
                    [&json!("7\""), &json!(2), &json!("\"")]
                );
                accepted += 1;
            } else {
                assert!(value.is_none() || json.matches("value").count() > 1, "{json}");
            }
        }
        assert!(accepted > 100, "{accepted}");
    }
}
