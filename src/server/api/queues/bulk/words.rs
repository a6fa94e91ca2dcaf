//! Why `ChangeJobs` has left jobs out, in the words that all clients print. So they name no flag of a command.

use super::asked::{Asked, Place};
use crate::model::operation::work::Way;
use crate::model::operation::work::limits::HANDLER;
use crate::model::text::{grouped, shown_apart};
use crate::net::proto::LeftOut;
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::left_out::Why;

pub(super) fn explained(left: &LeftOut, asked: &Asked, places: &[Place]) -> String {
    let some = |noun: &str| {
        format!("{} {noun}{}", grouped(left.count), if left.count == 1 { "" } else { "s" })
    };
    let (jobs, stay) = (some("job"), if left.count == 1 { "stays" } else { "stay" });
    let place = |is_it: fn(&Place) -> bool| {
        places.iter().rfind(|it| is_it(it)).map(|it| shown_apart(&it.queue.to_string()))
    };
    match (left.why(), asked.change) {
        (Why::Cancelled, _) => format!(
            "this leaves out {}: to retry those, filter by that cause",
            some("cancelled job")
        ),
        (Why::Expired, _) => {
            format!("this leaves out {}: to retry those, filter by that cause", some("expired job"))
        }
        (Why::ErrorNotKept, _) => format!(
            "this leaves out {jobs} whose error was dropped for lack of memory: a filter by the error 'not kept' finds those"
        ),
        (Why::MustGoBack, _) => format!(
            "{jobs} {stay}: a dead letter whose saved steps may have been undone can only go back to its source"
        ),
        (Why::Handler, Change::Remove) => format!(
            "this leaves out {}: to remove those, filter by the task TASK{HANDLER}",
            some("failure handler")
        ),
        (Why::Handler, _) => format!(
            "this leaves out {}: to cancel those, filter by the task TASK{HANDLER}",
            some("failure handler")
        ),
        (Why::Waiting, Change::Move) => {
            format!("{jobs} {stay}: a job cannot move while it waits for a signal or sleeps")
        }
        (Why::Waiting, _) => format!(
            "this leaves out {jobs}: no time ends a wait for children, a signal or another job"
        ),
        (Why::InFlow, _) => format!(
            "{jobs} {stay}: parents and children cannot move, because that would cut their links; let their flows end here"
        ),
        (Why::NoSource, _) => format!(
            "{jobs} {stay}: only a job that died in another queue can go back; name a target to move any"
        ),
        (Why::NoSuchJob, change) => format!(
            "this leaves out {}: {}",
            some("id"),
            match change {
                Change::Retry if asked.failed_only =>
                    "this retry is only for jobs that have failed; any other also takes cancelled and expired ones by id",
                Change::Retry if asked.way == Way::Restart =>
                    "only a dead job can start again; first cancel it",
                Change::Retry if asked.with_descendants =>
                    "only dead jobs are retried, and the failed descendants of others",
                Change::Retry =>
                    "only dead jobs are retried, unless you ask for delayed ones, or for the failed descendants of others",
                Change::RetryNow => "a job stays as it is if it is ready, leased or finished",
                Change::Move => "only ready and delayed jobs can move",
                _ => "such a job never existed, has finished, or was removed",
            }
        ),
        (Why::Unchanged, Change::Move) => format!(
            "{jobs} {stay}: a job cannot move behind an earlier one of its group, back to a queue that is gone, or if it is an integer, was just delivered, or is a failure handler that cannot take its job along; for a group, pause the queue, let its jobs end, and move all of them"
        ),
        (Why::Unchanged, change) => format!(
            "{jobs} did not change: {}, perhaps by a call whose response was lost",
            match change {
                Change::Cancel => "such a job has finished or expired, or was cancelled already",
                Change::Remove =>
                    "such a job has changed since it was found, or was removed already",
                _ =>
                    "such a job has no failed descendants, is a dead letter that cannot move, or has returned already",
            }
        ),
        (Why::NotAllowed, _) if let Some(name) = place(|it| !it.is_allowed && !it.is_hidden) => {
            let needs = if asked.is_retry() {
                "a retry needs `manage` and `work` there, and `push` on the source"
            } else {
                "you need `manage` there"
            };
            format!("{} {stay} in {name}: {needs}", some("dead letter"))
        }
        (Why::NotAllowed | Why::OutOfReach, _) => format!(
            "this leaves out {}: you need the permission `manage` on all queues of the flow",
            some("descendant")
        ),
        (Why::LettersHidden, _) => format!(
            "the dead-letter queue {} is left out: it is missing, or you lack the permission `read`",
            place(|it| it.is_hidden).unwrap_or_default()
        ),
        (Why::Removed, _) => format!(
            "this leaves out {}: a job that was removed cannot be retried; if its join fails without it, retry its dead parent from the start",
            some("removed descendant")
        ),
        (Why::Settling, _) => format!(
            "{} still visible as dead: such a job leaves once its worker has stopped, and its children and its failure handler have ended",
            some("removed job") + if left.count == 1 { " is" } else { " are" }
        ),
        (Why::Unspecified, _) => format!("this leaves out {jobs}"),
    }
}
