//! Long bodies that have left the memory are read before an answer goes out (docs/internals/backlog.md, B7).

use std::time::Duration;

use crate::api::errors::Failure;
use crate::operation::Operation;
use crate::operation::work::{Item, Released, Work};
use crate::runtime::{Handle, Whereabouts};

/// How long an answer waits for its bodies at most.
const PATIENCE: Duration = Duration::from_secs(2);
/// For how many seconds an item without its body is not handed out again, so that the others go on.
const DELAY: u32 = 10;
/// The last error of an item whose body no replica has.
const BODY_LOST: &str = "body lost";
/// How long its release may take. Otherwise its lease ends by itself.
const RELEASE_PATIENCE: Duration = Duration::from_secs(10);

/// Puts bodies in the place of stubs, as far as they come within the time that is `left`. Gives the leases of the items
/// whose bodies are lost.
pub(super) async fn complete(replica: &Handle, items: &mut [Item], left: Duration) -> Vec<u64> {
    let stubs: Vec<_> = items.iter().filter_map(|item| item.content.stub()).collect();
    let mut lost = Vec::new();
    if stubs.is_empty() {
        return lost;
    }
    let found = replica.find_bodies(&stubs, left.min(PATIENCE)).await;
    for (item, found) in items.iter_mut().filter(|item| item.content.stub().is_some()).zip(found) {
        match found {
            Whereabouts::Here(content) => item.content = content,
            Whereabouts::Lost => lost.push(item.lease),
            Whereabouts::Coming | Whereabouts::Gone => {}
        }
    }
    lost
}

/// Takes the items that still lack their bodies out of a hand-out, and releases them. Those with the `lost` leases become dead.
///
/// # Errors
/// If that leaves nothing of the hand-out.
pub(super) fn release_incomplete(
    replica: &Handle,
    items: &mut Vec<Item>,
    lost: Vec<u64>,
) -> Result<(), Failure> {
    let incomplete = items.extract_if(.., |item| item.content.stub().is_some());
    let mut leases: Vec<u64> = incomplete.map(|item| item.lease).collect();
    if leases.is_empty() {
        return Ok(());
    }
    leases.retain(|lease| !lost.contains(lease));
    let is_late = !leases.is_empty();
    for (leases, as_what, error) in
        [(leases, Released::Untried(DELAY), ""), (lost, Released::Dead, BODY_LOST)]
    {
        if !leases.is_empty() {
            let release =
                Operation::new(Work::Release { leases, as_what, error: error.into() }, None);
            let replica = replica.clone();
            tokio::spawn(async move { replica.submit(release, RELEASE_PATIENCE).await.ok() });
        }
    }
    if items.is_empty() { Err(Failure::BodyUnavailable { is_late }) } else { Ok(()) }
}
