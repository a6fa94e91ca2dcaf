//! Calls of `AddTracebacks`, on their way to the journal.

use std::collections::BTreeMap;

use crate::model::operation::work::Traceback;
use crate::model::operation::work::job_event::QueueTag;

/// One call.
#[derive(Debug)]
pub(crate) struct AddedTracebacks {
    /// Its round and its sequence.
    pub order: (u64, u64),
    pub queue: QueueTag,
    /// The hash of that queue's prefix.
    pub prefix: u64,
    pub tracebacks: Vec<Traceback>,
}

/// The calls that wait at one step on their way.
#[derive(Debug, Default)]
pub(crate) struct WaitingTracebacks {
    pub calls: Vec<AddedTracebacks>,
    bytes: usize,
    of_queues: BTreeMap<QueueTag, usize>,
}

impl WaitingTracebacks {
    /// Drops the call if its queue already holds more than is left of `most` bytes. So one queue's storm leaves half for others.
    pub(crate) fn add(&mut self, call: AddedTracebacks, most: usize) {
        let held = self.of_queues.get(&call.queue).copied().unwrap_or(0);
        if held + self.bytes >= most {
            return;
        }
        let size = |it: &Traceback| size_of_val(it) + size_of_val(&*it.leases) + it.text_len();
        let bytes = size_of_val(&call) + call.tracebacks.iter().map(size).sum::<usize>();
        self.bytes += bytes;
        self.of_queues.insert(call.queue, held + bytes);
        self.calls.push(call);
    }
}
