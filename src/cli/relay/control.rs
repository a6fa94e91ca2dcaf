//! Rows that hold a signal or a cancel. docs/reference/outbox.md has their format.
//!
//! Such a row takes two batches. The first finds the jobs with its key, and writes their ids to the row. The second acts on
//! those ids. A call by key could come late, from a slow relay, and reach the job of a later row.

use serde::{Deserialize, Serialize};

use super::table::{Change, Claim, Row};
use crate::client::{CallError, Client, FlowAction, NewSignal};
use crate::net::proto::change_flow_request::{Action, By};
use crate::net::proto::{ChangeFlowRequest, SendSignalRequest, send_signal_request};

/// The first byte of its item. No protobuf message begins with it, so no relay takes the row for a job.
const MARK: u8 = 0;
/// How often a signal is tried again while its job has no room: for about 3 s. That job must not hold up its queue for longer.
const MAX_REFUSALS: i32 = 5;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Call {
    Signal,
    Cancel,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Control {
    call: Call,
    key: String,
    key_scope: String,
    topics: Option<Vec<String>>,
    name: Option<String>,
    text: Option<String>,
    /// The jobs that a relay has found, in the order of their calls.
    ids: Option<Vec<u64>>,
    /// The signal's idempotency key. It is written with the ids.
    once: Option<String>,
}

impl Control {
    /// None for a job, and for an item that cannot be decoded.
    pub(super) fn of(row: &Row) -> Option<Self> {
        let control: Self =
            serde_json::from_slice(row.item.as_ref()?.strip_prefix(&[MARK])?).ok()?;
        // An empty key would be no filter.
        (!control.key.is_empty()).then_some(control)
    }

    /// Takes the row's next step. Also gives the failure after which its queue must pause.
    pub(super) async fn send(
        self,
        client: &Client,
        claim: &Claim,
        row: &Row,
    ) -> (Change, Option<CallError>) {
        let error = match self.step(client, claim, row).await {
            Ok(change) => return (change, None),
            Err(error) => error,
        };
        let why = error.to_string();
        match error.reason() {
            "SIGNALS_FULL" if row.refusals < MAX_REFUSALS => (Change::Dissolve(why), Some(error)),
            "SIGNALS_FULL" | "JOB_DEAD" | "KEY_AMBIGUOUS" => {
                (Change::SetDead(vec![row.id], why), None)
            }
            _ if is_gone(&error) || is_invalid(&error) => {
                (Change::SetDead(vec![row.id], why), None)
            }
            _ => (Change::Note(why), Some(error)),
        }
    }

    async fn step(self, client: &Client, claim: &Claim, row: &Row) -> Result<Change, CallError> {
        let (_, queue) = claim.target.split_once(':').unwrap_or_default();
        let Some(ids) = &self.ids else {
            let ids = match self.find(client, queue).await {
                Err(error) if is_gone(&error) => Vec::new(),
                found => found?,
            };
            return Ok(match self.call {
                _ if !ids.is_empty() => self.with(ids, &claim.batch),
                Call::Cancel => Change::Delete { refused: None },
                Call::Signal => {
                    let why = format!("no job of {} has the key {}", self.key_scope, self.key);
                    Change::SetDead(vec![row.id], why)
                }
            });
        };
        for &id in ids {
            if self.call == Call::Signal {
                let signal = NewSignal::new(self.name.as_deref().unwrap_or_default())
                    .body(self.text.as_deref().unwrap_or_default())
                    .idempotency_key(self.once.as_deref().unwrap_or(&claim.batch));
                client.send_signal(queue, id, signal).await?;
            } else if let Err(error) = client.change_flow(queue, id, FlowAction::Cancel, drop).await
                && !is_gone(&error)
            {
                return Err(error);
            }
        }
        Ok(Change::Delete { refused: None })
    }

    /// The jobs that a call by key would reach now. For a cancel the newest comes first, or a successor could begin.
    async fn find(&self, client: &Client, queue: &str) -> Result<Vec<u64>, CallError> {
        let (queue, key, key_scope) = (queue.to_owned(), self.key.clone(), self.key_scope.clone());
        let (topics, dry_run) = (self.topics.clone().unwrap_or_default(), true);
        Ok(if self.call == Call::Signal {
            let (by, name) =
                (Some(send_signal_request::By::Key(key)), self.name.clone().unwrap_or_default());
            vec![
                client
                    .read(SendSignalRequest {
                        queue,
                        by,
                        name,
                        key_scope,
                        topics,
                        dry_run,
                        ..Default::default()
                    })
                    .await?
                    .id,
            ]
        } else {
            let (by, action) = (Some(By::Key(key)), Action::Cancel.into());
            client
                .read(ChangeFlowRequest {
                    queue,
                    by,
                    action,
                    key_scope,
                    topics,
                    dry_run,
                    ..Default::default()
                })
                .await?
                .ids
        })
    }

    fn with(self, ids: Vec<u64>, once: &str) -> Change {
        let found = Self { ids: Some(ids), once: Some(once.to_owned()), ..self };
        let mut item = vec![MARK];
        serde_json::to_writer(&mut item, &found).expect("it has only texts and numbers");
        Change::Rewrite(item)
    }
}

fn is_gone(error: &CallError) -> bool {
    matches!(error.reason(), "ITEM_NOT_FOUND" | "QUEUE_NOT_FOUND")
}

/// A proxy's refusal says nothing of the rows: another route may have stored them.
pub(super) fn is_invalid(error: &CallError) -> bool {
    error.code() == "INVALID_ARGUMENT" && !error.metadata().contains_key("http_status")
}
