//! The call `ListResults`: what a parent reads of its children, and the verdict on its join.

use tonic::{Request, Response, Status};

use super::answered::{Answered, unanswerable};
use super::commit::{is_value, labelled};
use super::job::{Trace, trace_of_key};
use super::memory::Reservation;
use super::{Check, QueuesService, bodies, flows, kept};
use crate::core::jobs::queue::Queues;
use crate::model::operation::work::limits::{MAX_ANSWER, MAX_SAVED};
use crate::model::operation::work::{Children, Content, JobOp, JobReply, ResultPage};
use crate::net::proto::{self, Join, ListResultsRequest, ListResultsResponse, NewResult, Verdict};
use crate::server::api::errors::Failure;
use crate::server::api::executor::Call;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;

/// The error of a failed join has this after its count.
const FAILED: &str = " of its children failed";
/// And this before its first dead child.
const FIRST: &str = "; the first is job ";

impl QueuesService {
    pub(super) async fn results_of_children(
        &self,
        request: Request<ListResultsRequest>,
    ) -> Result<Response<ListResultsResponse>, Status> {
        let (call, mut check) = (Call::of(&request), Check::default());
        let mut reservation = Reservation::of(&request, call.timeout, &self.answers);
        let (join, replica) = (request.get_ref().join, self.executor.replica());
        let work = check.list_results(request.into_inner());
        let (viewer, asked) = (call.viewer(), call.clone());
        let Answered { work, done, sequence, .. } = self.execute(call, check, work).await?;
        let JobReply::Results(mut page) = done else { unanswerable(&done) };
        let mut labels = Vec::new();
        if page.results.iter().any(|(_, it)| it.options().key.is_some()) {
            let viewer = viewer.clone();
            let read = move |it: &Queues| (replace_stand_ins(&mut page, it, &viewer), page);
            (labels, page) = replica.read(read).await.map_err(Failure::Refused)?;
        }
        let JobOp::ListResults { whose, .. } = &*work else { unreachable!("it lists results") };
        let first_failure = match !page.more && page.children.dead > 0 {
            true => flows::first_failure(whose.clone(), replica, viewer).await?,
            false => None,
        };
        reservation.for_results(&page.results).await?;
        bodies::complete_results(replica, &mut page.results, reservation.left()).await?;
        for ((_, result), label) in page.results.iter_mut().zip(labels) {
            // One that keeps its stub is lost.
            if let Some(label) = label.filter(|_| result.stub().is_none()) {
                *result = as_child(result, &label);
            }
        }
        if let Some(queue) = flows::hidden_source(&page, &asked.viewer()) {
            return Err(self.executor.denial(&asked, "ListResults", queue, Right::Outcomes).into());
        }
        let mut verdict = None;
        if let Some(join) = join.filter(|_| page.results.is_empty() && page.children.live == 0) {
            let whose = whose.clone();
            let given = replica.read(move |it| it.count_of_results(&whose)).await;
            let given = given.map_err(Failure::Refused)?.unwrap_or(0);
            verdict = Some(judge(join, (page.children, given), first_failure.as_ref()));
        }
        let response = flows::page(*page, sequence);
        Ok(reservation.respond(ListResultsResponse { first_failure, verdict, ..response }))
    }
}

/// Puts kept results in the place of stand-ins, and ends the page where one must wait or makes it too long. Gives the label of each.
fn replace_stand_ins(
    page: &mut ResultPage,
    queues: &Queues,
    viewer: &Viewer,
) -> Vec<Option<String>> {
    let (mut labels, mut bytes) = (Vec::new(), 0);
    for (_, result) in &mut page.results {
        let (options, mut label) = (result.options(), None);
        if let Some(key) = options.key {
            label = Some(String::from_utf8_lossy(result.body()).into_owned());
            let wanted = (result.source().unwrap_or_default(), &*key, options.key_scope);
            *result = match trace_of_key(queues, wanted, viewer) {
                // A fold reads while children run, and would pass this one for good.
                Some(job) if job.live_id().is_some() && page.children.live > 0 => {
                    page.more = false;
                    break;
                }
                // No child could return more.
                Some(Trace::Result(_, kept)) if kept.content.full_len() <= MAX_SAVED => {
                    kept.content
                }
                _ => Content::of_body(b""),
            };
        }
        bytes += result.full_len();
        if bytes > MAX_ANSWER {
            page.more = true;
            break;
        }
        labels.push(label);
    }
    page.results.truncate(labels.len());
    labels
}

/// An empty body would pass for a result that is lost.
fn as_child(kept: &Content, label: &str) -> Content {
    let (proto::JobResult { json, typed, .. }, _) = kept::read(kept);
    if !is_value(&json) {
        return Content::of_body(b"{}");
    }
    let result = NewResult { json, typed, ..NewResult::default() };
    Content::of_body(labelled(&result, label, 0, "").as_bytes())
}

/// A child that is dead or was removed has failed. One without a result has failed only if that is lost, or needed.
///
/// The parent has got `given` results in all its joins.
fn judge(
    join: Join,
    (children, given): (Children, u64),
    first: Option<&proto::Failure>,
) -> Verdict {
    let Join { missing, needed, lost, allow_failures, bad_before, skipped_before, has_siblings } =
        join;
    let Children { done, dead, removed, skipped, .. } = children;
    let ended = dead.saturating_add(removed);
    let newly_ended = ended.saturating_sub(bad_before.saturating_sub(skipped_before));
    let newly_skipped = skipped.saturating_sub(skipped_before);
    // A function that allows failures is told of the skipped children apart.
    let needed =
        needed.saturating_sub(if allow_failures || has_siblings { newly_skipped } else { 0 });
    // The retry of an earlier join's child can hide a new death in the counts. But only so many children have passed without a result.
    let passed = done.saturating_add(skipped).saturating_sub(given).saturating_add(newly_skipped);
    let failures = newly_ended.saturating_add(lost).max(needed).max(missing.saturating_sub(passed));
    let (bad, failed) = (ended.saturating_add(skipped), missing.max(failures));
    let mut error = String::new();
    if failures > 0 && !allow_failures {
        let silent = failures - newly_ended;
        error = format!("{failures}{FAILED}: {dead} dead, {removed} removed, {skipped} skipped");
        error += &format!(", {silent} without a result");
        error += match () {
            () if removed > 0 => "; after a removal, retry from the start",
            () if lost > 0 => "; results are lost: see `ftqueue check-bodies`",
            () if silent > 0 && skipped > skipped_before => {
                "; a skipped child gives only a result that its task has kept, in a queue that this worker may read"
            }
            () if silent > 0 => "; if their workers only ack, spawn them without results",
            () => "",
        };
        error.extend(first.map(describe));
    }
    Verdict { bad, skipped, failed, excused: failed - failures, error }
}

/// A last error has 1,000 bytes. Of nested failures, it keeps the nearest job and the innermost, which has the cause.
fn describe(proto::Failure { id, task, error, .. }: &proto::Failure) -> String {
    let task = &task[..task.floor_char_boundary(100)];
    let task = if task.is_empty() { String::new() } else { format!(" of task {task}") };
    let inner = error.rfind(FIRST).filter(|_| error.contains(FAILED));
    let (gap, error) = inner.map_or(("", &**error), |at| ("…", &error[at..]));
    let (head, tail) = (if inner.is_some() { 400 } else { 250 }, 200);
    if error.len() <= head + tail + "…".len() {
        return format!("{FIRST}{id}{task}: {gap}{error}");
    }
    let start = &error[..error.floor_char_boundary(head)];
    let end = &error[error.ceil_char_boundary(error.len() - tail)..];
    format!("{FIRST}{id}{task}: {gap}{start}…{end}")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The failures, and the gaps that a later run may find.
    fn counts(join: Join, [dead, removed, skipped]: [u64; 3]) -> (u64, u64) {
        let children = Children { live: 0, done: 1, dead, removed, skipped };
        let verdict = judge(join, (children, 0), None);
        let failures = verdict.failed - verdict.excused;
        assert_eq!(verdict.error.is_empty(), failures == 0 || join.allow_failures);
        (failures, verdict.failed)
    }

    #[test]
    fn a_gap_is_a_failure_only_if_its_child_has_ended_or_its_result_is_lost_or_needed() {
        let gap = Join { missing: 1, ..Join::default() };
        assert_eq!(counts(gap, [0, 0, 0]), (0, 1));
        assert_eq!(counts(gap, [0, 0, 1]), (0, 1));
        assert_eq!(counts(gap, [1, 0, 0]), (1, 1));
        assert_eq!(counts(Join::default(), [0, 1, 0]), (1, 1));
        assert_eq!(counts(Join { lost: 1, ..gap }, [0, 0, 0]), (1, 1));
        assert_eq!(counts(Join { needed: 1, ..gap }, [0, 0, 1]), (1, 1));
        assert_eq!(counts(Join { needed: 1, has_siblings: true, ..gap }, [0, 0, 1]), (0, 1));
        assert_eq!(counts(Join { needed: 1, allow_failures: true, ..gap }, [0, 0, 1]), (0, 1));
        assert_eq!(counts(Join { needed: 1, allow_failures: true, ..gap }, [0, 0, 0]), (1, 1));
    }

    #[test]
    fn a_skipped_child_with_a_result_leaves_no_gap_for_a_later_run() {
        assert_eq!(counts(Join::default(), [0, 0, 4]), (0, 0));
    }

    #[test]
    fn a_join_does_not_count_what_an_earlier_one_has_passed() {
        let later = Join { bad_before: 5, skipped_before: 2, ..Join::default() };
        assert_eq!(counts(later, [2, 1, 2]), (0, 0));
        assert_eq!(counts(later, [3, 1, 2]), (1, 1));
    }

    #[test]
    fn a_dead_child_does_not_pass_for_a_plain_ack_when_an_earlier_one_has_recovered() {
        let join = Join { missing: 1, bad_before: 1, ..Join::default() };
        let children = Children { done: 2, dead: 1, ..Children::default() };
        assert!(judge(join, (children, 2), None).error.starts_with("1 of its children failed"));
        assert_eq!(judge(join, (children, 1), None).error, "");
    }

    #[test]
    fn the_first_cause_survives_any_depth_within_a_last_error() {
        let mut error = format!("declined {} card 7", "é".repeat(400));
        for _ in 0..20 {
            let first = proto::Failure { id: u64::MAX, error, ..Default::default() };
            let children = Children { dead: u64::MAX, ..Children::default() };
            error = judge(Join::default(), (children, 0), Some(&first)).error;
            assert!(error.len() <= 1_000 && error.contains("declined"), "{error}");
            assert!(error.ends_with("card 7"), "{error}");
        }
    }
}
