//! Sends one batch, and says what that means for its rows.

use prost::Message as _;
use ring::digest::{SHA256, digest};

use super::control::{Control, is_invalid};
use super::table::{Change, Claim, Row};
use crate::client::{CallError, Client, Commit, NewJob, Outcome};
use crate::model::operation::RequestName;
use crate::model::text::hex;
use crate::net::proto::NewItem;

/// What became of a batch.
pub(super) struct Sent {
    pub change: Change,
    /// How many rows it has.
    pub rows: usize,
    /// The failure after which the target must pause. None if other rows can be tried at once.
    pub failure: Option<CallError>,
}

pub(super) async fn send(client: &Client, claim: &Claim, rows: Vec<Row>) -> Sent {
    let sent = |change, failure| Sent { change, rows: rows.len(), failure };
    if let [row] = &rows[..]
        && let Some(control) = Control::of(row)
    {
        let (change, failure) = control.send(client, claim, row).await;
        return sent(change, failure);
    }
    let mut jobs = Vec::new();
    for row in &rows {
        let why = match row.item.as_deref().map(NewItem::decode) {
            Some(Ok(item)) => {
                jobs.push(NewJob(item));
                continue;
            }
            Some(Err(_)) => "the column item cannot be decoded",
            None => "the column item is longer than any job",
        };
        return sent(Change::SetDead(vec![row.id], why.to_owned()), None);
    }
    let commit = match claim.target.split_once(':').unwrap_or_default() {
        ("topic", topic) => Commit::default().publish(topic, jobs),
        (_, queue) => Commit::default().send(queue, jobs),
    };
    let own = rows.first().and_then(|row| Some((row.request_id.clone()?, row.refusals)));
    let Err(error) = client.named(name(&claim.batch, own.as_ref())).commit_stored(commit).await
    else {
        let refused = own.filter(|(_, refusals)| *refusals > 0);
        return sent(Change::Delete { refused }, None);
    };
    let is_invalid = is_invalid(&error);
    let (why, is_reused) = (error.to_string(), error.reason() == "REQUEST_REUSED");
    if is_reused && own.is_some() {
        let why = format!("another job had its idempotency key (request_id): {why}");
        sent(Change::SetDead(rows.iter().map(|row| row.id).collect(), why), None)
    } else if is_reused || (is_invalid && rows.len() == 1) {
        sent(Change::SetDead(rows.iter().map(|row| row.id).collect(), why), None)
    } else if is_invalid || matches!(error.outcome(), Outcome::Executed { .. }) {
        // This name would get the same response for ever. The refusal of a twin is old, so its next name is tried at once.
        let is_old = own.is_some() && error.metadata().contains_key("duplicate");
        sent(Change::Dissolve(why), (rows.len() == 1 && !is_old).then_some(error))
    } else {
        // The name must stay, even if this call was not executed: that of a relay that died may have been.
        sent(Change::Note(why), Some(error))
    }
}

/// The name that Python's relay gives to the same rows. Those with one `request_id` go through the same names, and so reach
/// the one that was stored.
fn name(batch: &str, own: Option<&(String, i32)>) -> RequestName {
    let key = match own {
        Some((request_id, refusals)) => format!("0:outbox/{request_id}/{refusals}"),
        None => format!("0:outbox/{batch}"),
    };
    RequestName { client: hex(&digest(&SHA256, key.as_bytes()).as_ref()[..16]).into(), number: 1 }
}
