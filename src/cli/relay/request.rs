//! Sends one batch, and says what that means for its rows.

use prost::Message as _;
use ring::digest::{SHA256, digest};

use super::control::{self, Control, is_invalid};
use super::table::{Change, Claim, Kept, Row};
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

/// The batch's jobs go first, and then its signals take a step. That ends at the first row that must wait for such a step:
/// a job with the key of an earlier signal, or a row that is at another step than the first. All relays find the same end.
pub(super) async fn send(client: &Client, claim: &Claim, rows: Vec<Row>) -> Sent {
    let sent = |change, failure| Sent { change, rows: rows.len(), failure };
    let has_ids = rows.first().and_then(Control::of).is_some_and(|it| it.ids.is_some());
    let (mut jobs, mut controls, mut kept) = (Vec::new(), Vec::<(_, Control)>::new(), Vec::new());
    for row in &rows {
        let goes_on = |with_ids: bool| kept.is_empty() && with_ids == has_ids;
        let is_free = |key: &str| controls.iter().all(|(_, control)| control.key != key);
        let dead = |why: &str| sent(Change::SetDead(vec![row.id], why.to_owned()), None);
        match (Control::of(row), row.item.as_deref().map(NewItem::decode)) {
            (Some(control), _) if goes_on(control.ids.is_some()) => controls.push((row, control)),
            (None, Some(Ok(job))) if goes_on(false) && is_free(&job.key) => jobs.push(NewJob(job)),
            (None, Some(Err(_))) => return dead("the column item cannot be decoded"),
            (None, None) => return dead("the column item is longer than any job"),
            _ => kept.push(Kept::of(row)),
        }
    }
    let own = rows.first().filter(|_| controls.is_empty());
    let own = own.and_then(|row| Some((row.request_id.clone()?, row.refusals)));
    let named = client.named(name(&claim.batch, own.as_ref()));
    let error = match claim.target.split_once(':').unwrap_or_default() {
        _ if jobs.is_empty() => None,
        ("topic", topic) => named.commit_stored(Commit::default().publish(topic, jobs)).await.err(),
        (_, queue) => named.commit_stored(Commit::default().send(queue, jobs)).await.err(),
    };
    let Some(error) = error else {
        let (stepped, failure) = control::send(client, claim, controls).await;
        kept.extend(stepped);
        let refused = own.filter(|(_, refusals)| *refusals > 0);
        let change = if kept.is_empty() { Change::Delete { refused } } else { Change::Keep(kept) };
        return sent(change, failure);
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
