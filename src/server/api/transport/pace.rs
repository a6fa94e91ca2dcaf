//! Slows a connection down that brings calls faster than the pool of threads runs them.
//!
//! Each call becomes a task, also one that is already cancelled, and so counts towards no limit. A task that ends wakes its
//! connection, which the pool runs ahead of the tasks that wait. Without a pause, these would pile up without a bound, with
//! the answers for other callers behind them.

use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::{Sleep, sleep};

/// After so many bytes, a connection checks whether the pool is behind.
const STRETCH: usize = 16 << 10;
/// The pool is behind if more tasks than this wait in its shared queue.
const MOST_QUEUED: usize = 256;
/// About how long a thread takes for a task. The exact value only decides at which length the queue settles.
const TASK: Duration = Duration::from_micros(20);

/// What one connection has read since its last check, and its pause.
#[derive(Default)]
pub(super) struct Pace {
    read: usize,
    pause: Option<Pin<Box<Sleep>>>,
}

impl Pace {
    pub(super) fn note(&mut self, bytes: usize) {
        self.read += bytes;
    }

    /// Ready once the connection can read. A whole stretch follows each pause, so a pool that stays behind starves nobody.
    pub(super) fn poll_ready(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.read >= STRETCH {
            *self = Self { read: 0, pause: time_to_catch_up().map(|time| Box::pin(sleep(time))) };
        }
        if let Some(pause) = &mut self.pause {
            ready!(pause.as_mut().poll(context));
            self.pause = None;
        }
        Poll::Ready(())
    }
}

/// None if the pool is not behind.
fn time_to_catch_up() -> Option<Duration> {
    let pool = Handle::current().metrics();
    let queued = pool.global_queue_depth();
    let for_each_thread = u32::try_from(queued / pool.num_workers()).unwrap_or(u32::MAX);
    (queued > MOST_QUEUED).then(|| TASK * for_each_thread)
}
