//! Rows that hold a signal or a cancel. docs/reference/outbox.md has their format.
//!
//! Such a row takes two steps, each in a batch. The first finds the jobs with its key, and writes their ids to the row. The
//! second acts on those ids. A call by key could come late, from a slow relay, and reach the job of a later row.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use futures_util::{StreamExt as _, stream};
use serde::{Deserialize, Serialize};

use super::table::{Claim, Kept, Row};
use crate::client::{CallError, Client, FlowAction, NewSignal};
use crate::net::proto::change_flow_request::{Action, By};
use crate::net::proto::{ChangeFlowRequest, SendSignalRequest, send_signal_request};

/// The first byte of its item. No protobuf message begins with it, so no relay takes the row for a job.
const MARK: u8 = 0;
/// How often a signal is tried again while its job has no room: for about 3 s. That job must not hold up its queue for longer.
const MAX_REFUSALS: i32 = 5;
/// How many calls a batch has in flight. A small replica takes only 170 from all its callers.
const AT_ONCE: usize = 16;

#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
enum Call {
    Signal,
    Cancel,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Control {
    call: Call,
    pub key: String,
    key_scope: String,
    topics: Option<Vec<String>>,
    name: Option<String>,
    text: Option<String>,
    /// The jobs that a relay has found, in the order of their calls.
    pub ids: Option<Vec<u64>>,
    /// The signal's idempotency key. It is written with the ids.
    once: Option<String>,
}

/// Takes the next step of each row, in order among those of one key. Gives the rows that stay in the table, and the failure
/// after which their queue must pause.
pub(super) async fn send(
    client: &Client,
    claim: &Claim,
    controls: Vec<(&Row, Control)>,
) -> (Vec<Kept>, Option<CallError>) {
    let (mut by_key, failure) = (BTreeMap::<_, Vec<_>>::new(), OnceLock::new());
    for (row, control) in controls {
        by_key.entry(control.key.clone()).or_default().push((row, control));
    }
    let in_order = async |rows: Vec<(&Row, Control)>| {
        let mut kept = Vec::new();
        for (row, control) in rows {
            kept.extend(match failure.get() {
                Some(_) => Some(Kept::of(row)),
                None => control.step(client, claim, row).await.unwrap_or_else(|error| {
                    let kept = after_error(row, &error);
                    if !kept.is_dead {
                        failure.get_or_init(|| error);
                    }
                    Some(kept)
                }),
            });
        }
        kept
    };
    let keys: Vec<_> = by_key.into_values().map(&in_order).collect();
    let kept = stream::iter(keys).buffer_unordered(AT_ONCE).concat().await;
    (kept, failure.into_inner())
}

/// The row can leave its batch even if the call was executed, because each step is safe to repeat.
fn after_error(row: &Row, error: &CallError) -> Kept {
    let is_dead = match error.reason() {
        "SIGNALS_FULL" => row.refusals >= MAX_REFUSALS,
        "JOB_DEAD" | "KEY_AMBIGUOUS" => true,
        _ => is_gone(error) || is_invalid(error),
    };
    let refusals = row.refusals + i32::from(!is_dead && error.reason() == "SIGNALS_FULL");
    Kept { is_dead, refusals, error: error.to_string(), ..Kept::of(row) }
}

impl Control {
    /// None for a job, and for an item that cannot be decoded.
    pub(super) fn of(row: &Row) -> Option<Self> {
        let control: Self =
            serde_json::from_slice(row.item.as_ref()?.strip_prefix(&[MARK])?).ok()?;
        // An empty key would be no filter.
        (!control.key.is_empty()).then_some(control)
    }

    /// None if the row is done.
    async fn step(
        self,
        client: &Client,
        claim: &Claim,
        row: &Row,
    ) -> Result<Option<Kept>, CallError> {
        let (_, queue) = claim.target.split_once(':').unwrap_or_default();
        let Some(ids) = &self.ids else {
            let ids = match self.find(client, queue).await {
                Err(error) if is_gone(&error) => Vec::new(),
                found => found?,
            };
            return Ok(match self.call {
                _ if !ids.is_empty() => Some(self.with(ids, claim, row)),
                Call::Cancel => None,
                Call::Signal => {
                    let error = format!("no job of {} has the key {}", self.key_scope, self.key);
                    Some(Kept { is_dead: true, error, ..Kept::of(row) })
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
        Ok(None)
    }

    /// The jobs that a call by key would reach now. For a cancel the newest comes first, or a successor could begin.
    async fn find(&self, client: &Client, queue: &str) -> Result<Vec<u64>, CallError> {
        let (queue, key, key_scope) = (queue.to_owned(), self.key.clone(), self.key_scope.clone());
        let (topics, dry_run) = (self.topics.clone().unwrap_or_default(), true);
        if self.call == Call::Signal {
            let by = Some(send_signal_request::By::Key(key));
            let name = self.name.clone().unwrap_or_default();
            let request =
                SendSignalRequest { queue, by, name, key_scope, topics, ..Default::default() };
            return Ok(vec![client.read(SendSignalRequest { dry_run, ..request }).await?.id]);
        }
        let (by, action) = (Some(By::Key(key)), Action::Cancel.into());
        let request =
            ChangeFlowRequest { queue, by, action, key_scope, topics, ..Default::default() };
        Ok(client.read(ChangeFlowRequest { dry_run, ..request }).await?.ids)
    }

    fn with(self, ids: Vec<u64>, claim: &Claim, row: &Row) -> Kept {
        let found =
            Self { ids: Some(ids), once: Some(format!("{}/{}", claim.batch, row.id)), ..self };
        let mut item = vec![MARK];
        serde_json::to_writer(&mut item, &found).expect("it has only texts and numbers");
        // Its refusals so far were those of jobs in its batches.
        Kept { item, refusals: 0, ..Kept::of(row) }
    }
}

fn is_gone(error: &CallError) -> bool {
    matches!(error.reason(), "ITEM_NOT_FOUND" | "QUEUE_NOT_FOUND")
}

/// A proxy's refusal says nothing of the rows: another route may have stored them.
pub(super) fn is_invalid(error: &CallError) -> bool {
    error.code() == "INVALID_ARGUMENT" && !error.metadata().contains_key("http_status")
}
