//! How far the long tasks of other threads are, for `ftqueue status`.

use std::cell::Cell;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering::Relaxed};

use crate::core::messages::entry::{Fold, Record, Replay};
use crate::model::codec::Malformed;

/// A percentage while a task runs. It is stored plus one, so that 0 means that no task runs.
#[derive(Clone, Default)]
pub(super) struct Percent(Arc<AtomicU8>);

impl Percent {
    pub(super) fn get(&self) -> Option<u8> {
        self.0.load(Relaxed).checked_sub(1)
    }

    /// Begins a task of about `total` bytes.
    pub(super) fn begin(&self, total: u64) -> Task {
        self.0.store(1, Relaxed);
        Task { shown: self.clone(), done: Cell::new(0), total }
    }
}

/// A task whose progress is shown until it is dropped.
pub(super) struct Task {
    shown: Percent,
    done: Cell<u64>,
    total: u64,
}

impl Task {
    /// Adds bytes that are done. The total is an estimate, so it never shows 100.
    pub(super) fn add(&self, bytes: usize) {
        self.done.set(self.done.get() + bytes as u64);
        let percent = (self.done.get() * 100 / self.total.max(1)).min(99);
        self.shown.0.store(percent as u8 + 1, Relaxed);
    }
}

impl Drop for Task {
    fn drop(&mut self) {
        self.shown.0.store(0, Relaxed);
    }
}

/// A state that counts what it reads and writes towards a task.
pub(super) struct Counted<S> {
    pub(super) state: S,
    pub(super) task: Task,
}

impl<S: Replay> Replay for Counted<S> {
    fn part(&mut self, part: &[u8]) -> Result<(), Malformed> {
        self.task.add(part.len());
        self.state.part(part)
    }

    fn parts_end(&mut self) -> Result<(), Malformed> {
        self.state.parts_end()
    }

    fn record(&mut self, record: Record) {
        self.task.add(record.bytes());
        self.state.record(record);
    }
}

impl<S: Fold> Fold for Counted<S> {
    fn encode(&self, each: &mut dyn FnMut(&[u8]) -> io::Result<()>) -> io::Result<()> {
        self.state.encode(&mut |part| each(part).map(|()| self.task.add(part.len())))
    }
}
