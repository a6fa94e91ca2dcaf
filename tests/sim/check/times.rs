//! That a minority of wrong clocks makes nothing early, and that a receive acks once and gets nothing that has expired.

use std::collections::HashMap;

use ftqueue::testing::work::{JobOp, JobReply};
use ftqueue::testing::{Command, Executed, InternalOp, Operation, Rejection, Reply};

use crate::jobs::WRONG_TIME;
use crate::options::{Fault, Jobs, MILLISECOND, Options, RIGHT_WITHIN, SECOND};
use crate::workers::WorkCall;
use crate::workload::Outcome;

/// By how much a delay can be too short, in milliseconds.
const TOLERANCE: u64 = 5_000;

/// Judges the times in an operation that was first delivered at `delivered`.
pub(super) fn check_times(operation: &Operation, delivered: u64, options: &Options) {
    let Some(jobs) = options.jobs.as_ref().filter(|jobs| !jobs.is_wild) else { return };
    // Readings go on by the monotonic clock, which drifts, and jumps unnoticed by less than 2 s.
    let jump = |(_, _, fault): &(u64, usize, Fault)| match fault {
        Fault::Jump { by } if *by <= 2 * SECOND + MILLISECOND => *by,
        _ => 0,
    };
    let jumps = options.faults.iter().map(jump).sum::<u64>() / MILLISECOND;
    let error = RIGHT_WITHIN + 2 + delivered / MILLISECOND / 500;
    let latest = jobs.time(delivered) + error + jumps;
    match &operation.command {
        Command::Internal(internal) => {
            if let InternalOp::Due { now } | InternalOp::Fire { now, .. } = **internal {
                assert!(now <= latest, "{internal:?} is {} ms early", now - jobs.time(delivered));
            }
        }
        Command::Job(work) => {
            let timing = operation.terms().timing;
            assert!(
                timing.is_none_or(|it| it.time <= latest + 51),
                "{timing:?} is from the future"
            );
            for item in work.items() {
                let options = item.options();
                let counts = options.due_time.is_none() && options.delay.or(options.ttl).is_some();
                // A time that was corrected for `max_age` must be right too.
                if counts || item.push_time() != WRONG_TIME {
                    let asked: u64 = str::from_utf8(item.body()).unwrap().parse().unwrap();
                    let right = asked - TOLERANCE - error..=latest + 51;
                    let time = item.push_time();
                    assert!(right.contains(&time), "an item counts from {time}, not {right:?}");
                }
            }
        }
        _ => {}
    }
}

/// The operations of each named receive, in order: sequence, acks and result.
pub(super) type Receives<'a> =
    HashMap<&'a str, Vec<(u64, &'a [u64], &'a Result<Reply, Rejection>)>>;

/// The answer that a call must get if its last operation had this result. Also checks the operations of a receive.
pub(super) fn answer_due(
    call: &WorkCall,
    (sequence, result): (u64, &Result<Reply, Rejection>),
    receives: &Receives<'_>,
) -> Result<Reply, Rejection> {
    let JobOp::Receive { extras, .. } = &call.work else { return result.clone() };
    let Some([first, later @ ..]) =
        extras.worker.as_deref().and_then(|name| receives.get(name)).map(Vec::as_slice)
    else {
        return result.clone();
    };
    assert_eq!(first.1, extras.acks, "the first operation of a receive has its acks");
    assert!(later.iter().all(|(_, acks, _)| acks.is_empty()), "a receive acks twice");
    assert!(sequence == first.0 || later.iter().any(|it| it.0 == sequence), "a name is dropped");
    match (first.2, result) {
        (
            Ok(Reply::Job(JobReply::Exchanged(lost, _))),
            Ok(Reply::Job(JobReply::Received(items))),
        ) => {
            assert_eq!(*lost, 0, "a receive waits although one of its acks was lost");
            Ok(Reply::Job(JobReply::Exchanged(0, items.clone())))
        }
        // Its queue was deleted while it waited. An error would hide that its acks are done.
        (Ok(Reply::Job(JobReply::Exchanged(0, _))), Err(Rejection::NameNotFound)) => {
            Ok(Reply::Job(JobReply::Exchanged(0, Vec::new())))
        }
        _ => result.clone(),
    }
}

/// In runs without faults, no receive gets an item that had expired when it was called. In others, an item can expire before
/// its push is executed, and a receive that was sent meanwhile gets it.
pub(super) fn check_expiries(calls: &[WorkCall], jobs: &Jobs) {
    if jobs.late_most >= SECOND || jobs.clocks.iter().any(|clock| clock.is_wrong) {
        return;
    }
    for call in calls {
        let Outcome::Executed(Executed { result: Ok(Reply::Job(done)), .. }) = &call.outcome else {
            continue;
        };
        let asked = jobs.time(call.invoked) - RIGHT_WITHIN;
        for item in done.handed_out() {
            let is_valid = item.expires.is_none_or(|expires| expires >= asked);
            assert!(is_valid, "{item:?} had expired by {asked}, and is handed out");
        }
    }
}
