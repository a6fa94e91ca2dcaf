//! Makes a failure of a job's panic. Only a panic hook learns its place, so workers add one before the program's own.

use std::backtrace::{Backtrace, BacktraceStatus};
use std::sync::{Arc, Mutex, Once, PoisonError};
use std::{panic, thread};

use tokio::task::JoinError;

use crate::client::Release;

tokio::task_local! {
    /// That of the job that is being polled.
    static PLACE: Place;
}

/// Where a job has last panicked.
#[derive(Clone, Default)]
pub(super) struct Place(Arc<Mutex<String>>);

impl Place {
    /// The same job, whose panics are noted here.
    pub(super) fn watch<F: Future>(&self, job: F) -> impl Future<Output = F::Output> + use<F> {
        static HOOK: Once = Once::new();
        // A thread that panics cannot change the hook.
        if !thread::panicking() {
            HOOK.call_once(add_hook);
        }
        PLACE.scope(self.clone(), job)
    }

    /// The job's failure, with the panic's message.
    pub(super) fn failure(&self, error: JoinError) -> Release {
        let panic = error.try_into_panic().ok();
        let message = panic.as_ref().and_then(|panic| {
            let formatted = panic.downcast_ref::<String>().map(String::as_str);
            formatted.or_else(|| panic.downcast_ref::<&str>().copied())
        });
        let error =
            format!("the job panicked{}", message.map(|it| format!(": {it}")).unwrap_or_default());
        let place = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        Release::failed(format!("{error:.1018}")).traceback(&format!("{error}{place}"))
    }
}

fn add_hook() {
    let next = panic::take_hook();
    panic::set_hook(Box::new(move |panic| {
        let note = |place: &Place| {
            let mut text = panic.location().map(|it| format!("\n    at {it}")).unwrap_or_default();
            // Only with RUST_BACKTRACE.
            let stack = Backtrace::capture();
            if stack.status() == BacktraceStatus::Captured {
                text = format!("{text}\n{stack}");
            }
            *place.0.lock().unwrap_or_else(PoisonError::into_inner) = text;
        };
        PLACE.try_with(note).unwrap_or_default();
        next(panic);
    }));
}

#[cfg(test)]
mod tests {
    use tokio::task::JoinHandle;

    use super::*;

    #[tokio::test]
    async fn the_traceback_of_a_panic_has_its_whole_message_and_its_place() {
        let (place, long) = (Place::default(), "x".repeat(3_000));
        let expected = format!("the job panicked: {long}\n    at {}:{}:", file!(), line!() + 1);
        let job: JoinHandle<()> = tokio::spawn(place.watch(async move { panic!("{long}") }));
        let release = place.failure(job.await.unwrap_err());
        assert_eq!(release.error, expected[..1_018]);
        assert!(release.traceback.0.starts_with(&expected), "{release:?}");
    }
}
