//! A state of the present level with a limit, and how tests fill it.

use std::sync::Arc;

use super::*;
use crate::model::types::Level;

pub(super) fn lean(memory: u64) -> Queues {
    let mut queues = Queues::new(Limits::DEFAULT);
    internal(&mut queues, InternalOp::Raise { level: Level::V0_4 });
    internal(&mut queues, InternalOp::Limit { memory });
    queues
}

/// The same at this level.
pub(super) fn lean_at(level: Level, memory: u64) -> Queues {
    let mut queues = lean(memory);
    internal(&mut queues, InternalOp::Raise { level });
    queues
}

/// A time of day, in milliseconds since 1970.
pub(super) const NOW: u64 = 1_800_000_000_000;

/// The options of the job with a number.
pub(super) type Kind = fn(u64) -> ItemOptions;

pub(super) const PLAIN: Kind = |_| ItemOptions::default();

/// A text of so many bytes that differs from its neighbours early.
pub(super) fn name(number: u64, length: usize) -> Option<Arc<str>> {
    Some(format!("{:016x}{:1$}", number.wrapping_mul(0x9e37_79b9_7f4a_7c15), length - 16).into())
}

/// Pushes a hundred jobs with these bodies. Long ones leave the memory, as if they were stored.
pub(super) fn push_hundred(
    queues: &mut Queues,
    queue: &str,
    kind: Kind,
    body: usize,
) -> Result<JobReply, Rejection> {
    let first = queues.counts().1;
    let item = |number| Content::with_options(NOW, &kind(number), Vec::new(), &vec![b'x'; body]);
    let pushed = call(
        queues,
        JobOp::Push { queue: queue.into(), items: (first..first + 100).map(item).collect() },
    );
    queues.bodies_mut().drop_loose_beyond(0);
    pushed
}

/// Hands out up to a hundred jobs to a worker with a name.
pub(super) fn take(queues: &mut Queues, queue: &str) -> Result<Vec<Item>, Rejection> {
    let extras = ReceiveExtras {
        acks: Vec::new(),
        worker: Some("worker-7f9c4d-1234".into()),
        ..Default::default()
    };
    let received = call(
        queues,
        JobOp::Receive { queues: vec![queue.into()], most: 100, lease: Some(1), extras },
    );
    received.map(|reply| reply.handed_out().to_vec())
}

/// Lets each ready job fail with an error of its own. Returns how many did.
pub(super) fn fail_each(queues: &mut Queues, queue: &str, as_what: Released, length: usize) -> u64 {
    let mut failed = 0;
    loop {
        let items = take(queues, queue).expect("workers always get jobs");
        if items.is_empty() {
            return failed;
        }
        for item in items {
            assert_eq!(
                release(queues, item.lease, as_what, &format!("{:<length$}", item.id)),
                NONE_LOST
            );
            failed += 1;
        }
    }
}
