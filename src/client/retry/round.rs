//! One round of tries: which replica can be called next.
//!
//! Connection attempts start one after the other. A slow one does not delay the rest: the next starts while it runs, and the
//! first to succeed is used, as in RFC 8305 ("Happy Eyeballs").

use std::collections::VecDeque;
use std::future::Future;
use std::pin::Pin;
use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, sleep};

use super::share;
use crate::client::{Failure, Location};

/// How long a step runs alone before the next one starts.
const HEAD_START: Duration = Duration::from_millis(250);

/// The longest that a step may take.
const LONGEST_STEP: Duration = Duration::from_secs(2);

/// A step towards a replica that can be called: nothing is done before it is begun.
pub(in crate::client) struct Step<Route> {
    location: Location,
    late: &'static str,
    walk: Walk<Route>,
}

type Walk<Route> = Pin<Box<dyn Future<Output = Result<Reached<Route>, Failure>> + Send>>;

/// Where a step leads.
pub(in crate::client) enum Reached<Route> {
    /// To further steps, each towards another replica.
    Steps(Vec<Step<Route>>),
    /// To a replica, by this connection.
    Route(Route),
}

impl<Route> Step<Route> {
    /// A step towards `location`; `late` says what is wrong if it takes too long.
    pub(in crate::client) fn new(
        location: Location,
        late: &'static str,
        walk: impl Future<Output = Result<Reached<Route>, Failure>> + Send + 'static,
    ) -> Self {
        Self { location, late, walk: Box::pin(walk) }
    }
}

/// The replicas of a round that are still to be tried.
pub(in crate::client) struct Round<Route> {
    waiting: VecDeque<Step<Route>>,
    running: JoinSet<(Location, Result<Reached<Route>, Failure>)>,
    deadline: Instant,
}

impl<Route: Send + 'static> Round<Route> {
    pub(in crate::client) fn new(steps: Vec<Step<Route>>, deadline: Instant) -> Self {
        Self { waiting: steps.into(), running: JoinSet::new(), deadline }
    }

    /// How many replicas are left, as far as is known.
    pub(super) fn left(&self) -> usize {
        self.waiting.len() + self.running.len()
    }

    /// The next replica that can be called, or why one cannot; nothing when none is left.
    pub(in crate::client) async fn next(&mut self) -> Option<(Location, Result<Route, Failure>)> {
        loop {
            self.begin_step();
            let ended = tokio::select! {
                biased;
                ended = self.running.join_next() => ended?,
                () = sleep(HEAD_START), if !self.waiting.is_empty() => continue,
            };
            // Only the end of the runtime stops a step.
            let Ok((location, reached)) = ended else { continue };
            match reached {
                Ok(Reached::Steps(steps)) => {
                    steps.into_iter().rev().for_each(|step| self.waiting.push_front(step));
                }
                Ok(Reached::Route(route)) => return Some((location, Ok(route))),
                Err(failure) => return Some((location, Err(failure))),
            }
        }
    }

    fn begin_step(&mut self) {
        let left = self.deadline.saturating_duration_since(Instant::now());
        // Less than what is left, so that the step has time to report why it failed.
        let timeout = share(left, self.left()).min(LONGEST_STEP).min(left * 9 / 10);
        if let Some(Step { location, late, walk }) = self.waiting.pop_front() {
            self.running.spawn(async move {
                let reached = tokio::time::timeout(timeout, walk).await;
                (location, reached.unwrap_or_else(|_| Err(Failure::not_connected(late.to_owned()))))
            });
        }
    }
}
