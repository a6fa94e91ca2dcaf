//! Events on their way from the event loop to the journal's thread.

use std::ops::Range;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::model::codec::Writer;
use crate::model::operation::QueueId;
use crate::model::operation::work::job_event::{Position, Stamp};

/// How long events wait for others to share their write. A crash loses those of this time.
const GATHER: Duration = Duration::from_millis(100);
/// So many bytes are worth a write of their own.
const WORTH_WRITING: usize = 256 << 10;

/// All events with these positions.
#[derive(Default)]
pub(super) struct Batch {
    pub(super) covered: Range<Position>,
    /// The earliest and the latest of their stamps, in milliseconds since 1970.
    pub(super) times: [u64; 2],
    pub(super) bytes: Vec<u8>,
    /// Their queues in their order, and the hashes of their prefixes.
    pub(super) prefixes: Vec<(QueueId, u64)>,
}

pub(super) struct Inbox {
    waiting: Mutex<Waiting>,
    changed: Condvar,
    most_bytes: usize,
}

#[derive(Default)]
struct Waiting {
    /// There is a gap between any two.
    batches: Vec<Batch>,
    bytes: usize,
}

impl Inbox {
    pub(super) fn new(most_bytes: usize) -> Self {
        Self { waiting: Mutex::default(), changed: Condvar::new(), most_bytes }
    }

    /// Drops the events if the inbox is full. An empty batch then says where the gap ends.
    pub(super) fn add(
        &self,
        covered: Range<Position>,
        stamp: Stamp,
        events: &[u8],
        prefixes: &[(QueueId, u64)],
    ) {
        let mut guard = self.lock();
        let Waiting { batches, bytes } = &mut *guard;
        let before = *bytes;
        if before > self.most_bytes {
            batches.pop_if(|last| last.covered.is_empty());
            let (covered, times) = (covered.end..covered.end, [stamp.time; 2]);
            batches.push(Batch { covered, times, ..Batch::default() });
            return;
        }
        if batches.last().is_none_or(|last| last.covered.end != covered.start) {
            batches.push(Batch {
                covered: covered.clone(),
                times: [stamp.time; 2],
                ..Batch::default()
            });
            *bytes += size_of::<Batch>();
        }
        let batch = batches.last_mut().expect("one was pushed");
        let ([first, last], length) = (batch.times, batch.bytes.len());
        (batch.covered.end, batch.times) =
            (covered.end, [first.min(stamp.time), last.max(stamp.time)]);
        if !events.is_empty() {
            stamp.encode(&mut Writer::new(&mut batch.bytes));
            batch.bytes.extend_from_slice(events);
            batch.prefixes.extend_from_slice(prefixes);
        }
        *bytes += batch.bytes.len() - length + size_of_val(prefixes);
        if before == 0 || before < WORTH_WRITING && *bytes >= WORTH_WRITING {
            self.changed.notify_one();
        }
    }

    /// Waits until a write is due, or for `longest` if nothing comes.
    pub(super) fn wait(&self, longest: Duration) {
        let waited = self.changed.wait_timeout_while(self.lock(), longest, |it| it.bytes == 0);
        let (waiting, _) = waited.unwrap_or_else(PoisonError::into_inner);
        let is_little = |it: &mut Waiting| (1..WORTH_WRITING).contains(&it.bytes);
        drop(self.changed.wait_timeout_while(waiting, GATHER, is_little));
    }

    pub(super) fn take(&self) -> Vec<Batch> {
        std::mem::take(&mut *self.lock()).batches
    }

    fn lock(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
