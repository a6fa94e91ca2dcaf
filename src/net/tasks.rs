//! Tasks that no job waits for. Tokio's code for a task is compiled again for each type of future, so these share one type.

use std::pin::Pin;

use tokio::task::JoinHandle;

/// A future of which only the output is known.
pub(crate) type Erased<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// For a `JoinSet`, or the `spawn` of another runtime.
pub(crate) fn erased<'a, T>(task: impl Future<Output = T> + Send + 'a) -> Erased<'a, T> {
    Box::pin(task)
}

/// As [`tokio::spawn`].
pub(crate) fn spawn(task: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(erased(task))
}
