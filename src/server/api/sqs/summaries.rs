//! Reads the replica's own copy of a queue's settings. It checks no rights.
//!
//! The event loop takes one query in a turn, but a thousand calls. So the lookups that wait share one query.

use std::time::Duration;

use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

use super::fault::{Fault, Kind};
use crate::model::operation::work::QueueSummary;
use crate::net::tasks;
use crate::server::runtime::Handle;

/// The most lookups of one query. As many can wait in the channel, and the others wait in their requests.
const AT_ONCE: usize = 1_024;
/// How long a lookup waits for the event loop.
const WITHIN: Duration = Duration::from_secs(10);

type Lookup = (String, oneshot::Sender<Option<QueueSummary>>);

pub(super) struct Summaries(mpsc::Sender<Lookup>);

impl Summaries {
    /// Starts a task, which ends when this is dropped.
    pub(super) fn of(replica: Handle) -> Self {
        let (ask, asked) = mpsc::channel(AT_ONCE);
        tasks::spawn(look_up(asked, replica));
        Self(ask)
    }

    /// None if this replica knows no such queue. It may be behind the others.
    pub(super) async fn get(&self, name: &str) -> Result<Option<QueueSummary>, Fault> {
        let (answer, answered) = oneshot::channel();
        let lookup = async {
            self.0.send((name.to_owned(), answer)).await.ok()?;
            answered.await.ok()
        };
        timeout(WITHIN, lookup).await.ok().flatten().ok_or_else(|| {
            Kind::Unavailable.because("This replica is stopping, or is too busy to answer.")
        })
    }
}

async fn look_up(mut asked: mpsc::Receiver<Lookup>, replica: Handle) {
    loop {
        let mut lookups = Vec::new();
        if asked.recv_many(&mut lookups, AT_ONCE).await == 0 {
            return;
        }
        let read = replica.read(|queues| {
            for (name, answer) in lookups {
                drop(answer.send(queues.summary(&name)));
            }
        });
        // If the replica stops, the lookups are dropped, and that tells their requests.
        read.await.unwrap_or_default();
    }
}
