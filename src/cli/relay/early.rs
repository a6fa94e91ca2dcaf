//! Lets the database work while the cluster does. Otherwise each would wait for the other in each batch of a backlog.
//!
//! The transaction that deletes the batches in flight and claims the next ones begins before their responses. It commits only
//! once all are stored. So the table goes through the same states as if the transaction had begun then.
//!
//! Naming batches ahead would be simpler, but not safe. After a refusal, another relay could send them out of order.

use std::mem::take;
use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout};
use tracing::warn;

use super::table::{Change, Claim, MAX_IDLE, Row, Table};

/// How long the transaction waits for the cluster. Its locks must not keep another relay from taking over.
const PATIENCE: Duration = MAX_IDLE.checked_div(4).expect("4 is not 0");
/// How long none begins after a failure. A pooler of single statements refuses each.
const PAUSE: Duration = Duration::from_secs(60);

/// The transaction that has begun early, if any. Its failures are not the relay's: an ordinary one takes its place.
#[derive(Default)]
pub(super) struct Early {
    is_open: bool,
    failed: Option<Instant>,
}

impl Early {
    /// Begins [`Table::advance`], and waits for the `responses`. The table must not be used until a commit or a rollback.
    pub(super) async fn begin<T>(
        &mut self,
        table: &mut Table,
        changes: &[(Claim, Change)],
        claims: &[Claim],
        responses: impl Future<Output = T>,
    ) -> T {
        // Without a backlog, it would gain nothing.
        if !claims.is_empty() && self.failed.is_none_or(|at| at.elapsed() >= PAUSE) {
            let begun = table.begin_advance(changes, claims).await;
            self.is_open = self.check(begun).is_some();
        }
        let mut responses = pin!(responses);
        if let Ok(responses) = timeout(PATIENCE, &mut responses).await {
            return responses;
        }
        self.roll_back(table).await;
        responses.await
    }

    pub(super) fn is_open(&self) -> bool {
        self.is_open
    }

    /// Gives the rows of each claim. None if it is not known whether the transaction has committed.
    pub(super) async fn commit(
        &mut self,
        table: &mut Table,
        claims: &[Claim],
    ) -> Option<Vec<Vec<Row>>> {
        self.is_open = false;
        self.check(table.finish_advance(claims).await)
    }

    pub(super) async fn roll_back(&mut self, table: &mut Table) {
        if take(&mut self.is_open) {
            self.check(table.database.run("ROLLBACK").await);
        }
    }

    /// A failure has ended the connection, and the transaction with it.
    fn check<T>(&mut self, result: Result<T, String>) -> Option<T> {
        if let Err(why) = &result {
            warn!("{why}; for a minute, no batch is prepared while another is in flight");
            self.failed = Some(Instant::now());
        }
        result.ok()
    }
}
