//! All that is known of one task of one queue.

use super::errors::Examples;
use super::fields::{read_bytes, read_text, write_bytes};
use super::past::Past;
use super::tally::Tally;
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::job_event::{EventKind, JobEvent, QueueTag};
use crate::server::journal::hand_outs::Took;
use crate::server::journal::timings::QueueTimes;

/// Whose jobs a row counts.
#[derive(Clone, Default)]
pub(crate) struct TaskKey {
    /// The default stands for all queues without a row.
    pub queue: QueueTag,
    /// Empty for the jobs without a task. `OTHER_TASKS` for all tasks without a row.
    pub task: String,
}

/// What a task's jobs did since the process started, for the metrics.
#[derive(Clone, Copy, Default)]
pub(crate) struct TaskTotals {
    pub done: u64,
    pub failed: u64,
    pub died: u64,
    pub times: QueueTimes,
}

impl TaskTotals {
    pub(super) fn count(&mut self, kind: EventKind, took: Option<Took>) {
        self.done += u64::from(kind == EventKind::Done);
        self.failed += u64::from(kind == EventKind::Failed);
        self.died += u64::from(kind == EventKind::Dead);
        took.into_iter().for_each(|took| self.times.add(took));
    }
}

#[derive(Clone, Default)]
pub(super) struct Row {
    pub(super) key: TaskKey,
    /// The hash of its queue's prefix. None until this process has counted one of its jobs.
    pub(super) prefix: Option<u64>,
    pub(super) past: Past,
    pub(super) examples: Examples,
    pub(super) totals: TaskTotals,
    /// The second of its last event, since 1970, and what `past` still lacks of that second.
    pub(super) second: u64,
    open: Option<Tally>,
}

impl Row {
    pub(super) fn new(key: TaskKey) -> Self {
        Self { key, ..Self::default() }
    }

    pub(super) fn count(&mut self, second: u64, event: &JobEvent<'_>, took: Option<Took>) {
        if second != self.second {
            self.close();
            self.second = second;
        }
        let tally = self.open.get_or_insert_default();
        match took {
            Some(Took::Waiting(time)) => tally.waited.count(time),
            Some(Took::Running(time)) => tally.ran.count(time),
            None => {}
        }
        match event.kind {
            EventKind::Done => tally.done += 1,
            EventKind::Dead => tally.died += 1,
            EventKind::Failed => {
                tally.failed += 1;
                tally.count_error(self.examples.note(event.error, second), 1);
            }
            _ => {}
        }
    }

    /// Afterwards `past` has everything.
    pub(super) fn close(&mut self) {
        if let Some(tally) = self.open.take() {
            self.past.push((self.second, &tally.encoded()));
        }
    }

    /// Takes over the past of a closed row. The metrics have already shown its totals under its own name.
    pub(super) fn absorb(&mut self, other: Self) {
        self.past.0.extend(other.past.0);
        self.examples.absorb(other.examples);
    }

    pub(super) fn encode(mut self, writer: &mut Writer<'_>) {
        self.close();
        let TaskKey { queue, task } = self.key;
        writer.zigzag(queue.id);
        writer.u32(queue.check);
        write_bytes(writer, task.as_bytes());
        writer.varint(self.second);
        write_bytes(writer, &self.past.0);
        self.examples.encode(writer);
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let queue = QueueTag { id: reader.zigzag()?, check: reader.u32()? };
        let key = TaskKey { queue, task: read_text(reader)? };
        let (second, past) = (reader.varint()?, Past(read_bytes(reader)?));
        Ok(Self { second, past, examples: Examples::decode(reader)?, ..Self::new(key) })
    }
}
