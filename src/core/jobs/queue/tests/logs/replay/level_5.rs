//! What counts only at level 5. The state machine of level 4 lacks these fields, so `hashes.sh` compiles it without them.

use super::answers::plain;
use crate::core::jobs::queue::Queues;
use crate::model::operation::work::{JobReply, QueueSummary};
use crate::model::operation::{Executed, Reply};

pub(super) fn add_to_answer(queues: &Queues, executed: &Executed, out: &mut Vec<u8>) {
    match &executed.result {
        Ok(Reply::Job(reply)) if queues.level().0 == 5 => match reply {
            JobReply::Received(items)
            | JobReply::Exchanged(_, items)
            | JobReply::Items(items, _) => items.iter().for_each(|it| plain(it.delay_end, out)),
            JobReply::Settings(queue) => add_queue(queue, out),
            JobReply::Queues(queues, _) => queues.iter().for_each(|queue| add_queue(queue, out)),
            _ => {}
        },
        _ => {}
    }
}

fn add_queue(queue: &QueueSummary, out: &mut Vec<u8>) {
    let it = &queue.settings;
    plain((queue.waiting_for_signals, it.burst, it.group_burst), out);
    plain((it.exempt_wakes, it.trusts_dead_queue, it.caps_attempts), out);
    for texts in queue.texts.iter() {
        plain((&texts.on_failure, &texts.task_attempts, texts.overrides.is_some()), out);
    }
}

pub(super) fn sizes(queues: &Queues) -> Option<[u64; 7]> {
    let it = queues.total_size();
    let all = [it.memory, it.lean, it.integers, it.flows, it.leases, it.notes, it.payload];
    (queues.level().0 == 5).then_some(all)
}
