//! Long bodies that have left the memory are read before an answer goes out (docs/internals/backlog.md, B7).

use std::time::Duration;

use crate::model::operation::Operation;
use crate::model::operation::work::{Content, Item, JobOp, Released};
use crate::model::types::Stub;
use crate::net::tasks;
use crate::server::api::errors::Failure;
use crate::server::runtime::{BodyStatus, Handle};

/// How long an answer waits for its bodies at most.
const TIMEOUT: Duration = Duration::from_secs(2);
/// For how many seconds an item without its body is not handed out again, so that the others go on.
const DELAY: u32 = 10;
/// The last error of an item whose body no replica has.
const BODY_LOST: &str = "body lost";
/// How long its release may take. Otherwise its lease ends by itself.
const RELEASE_TIMEOUT: Duration = Duration::from_secs(10);

/// Replaces stubs with the bodies that arrive within the time `left`. Returns the status of each remaining stub, in order.
async fn fill(
    replica: &Handle,
    mut contents: Vec<&mut Content>,
    left: Duration,
) -> Vec<BodyStatus> {
    contents.retain(|content| content.stub().is_some());
    let stubs: Vec<_> = contents.iter().filter_map(|content| content.stub()).collect();
    let mut remaining = Vec::new();
    if stubs.is_empty() {
        return remaining;
    }
    let found = replica.find_bodies(&stubs, left.min(TIMEOUT)).await;
    for (kept, found) in contents.into_iter().zip(found) {
        match found {
            BodyStatus::Here(content) => *kept = content,
            other => remaining.push(other),
        }
    }
    remaining
}

/// The same for the bodies and checkpoints of items. Returns one status for each item that still has a stub.
pub(super) async fn complete(
    replica: &Handle,
    items: &mut [Item],
    left: Duration,
) -> Vec<BodyStatus> {
    if items.iter().all(|item| stubs_of(item) == 0) {
        return Vec::new();
    }
    let contents = items.iter_mut().flat_map(Item::contents_mut).collect();
    let mut remaining = fill(replica, contents, left).await.into_iter();
    let worst =
        |item| remaining.by_ref().take(stubs_of(item)).max_by_key(|it| *it == BodyStatus::Lost);
    items.iter().filter_map(worst).collect()
}

pub(super) fn stubs_of(item: &Item) -> usize {
    item.contents().filter_map(Content::stub).count()
}

/// Completes a page of items. Only an item whose body is lost keeps its stub.
///
/// # Errors
/// If a body did not arrive. Programs that do not know `body_lost` would take an empty body for the real one.
pub(super) async fn complete_page(
    replica: &Handle,
    items: &mut Vec<Item>,
    left: Duration,
) -> Result<(), Failure> {
    let remaining = complete(replica, items, left).await;
    if remaining.contains(&BodyStatus::Coming) {
        return Err(Failure::BodyUnavailable { is_late: true });
    }
    let mut remaining = remaining.into_iter();
    items.retain(|item| stubs_of(item) == 0 || remaining.next() == Some(BodyStatus::Lost));
    Ok(())
}

/// Completes one item. It keeps its stub if its body is lost, or if it was removed meanwhile.
///
/// # Errors
/// If its body did not arrive.
pub(super) async fn complete_one(
    replica: &Handle,
    item: &mut Item,
    left: Duration,
) -> Result<(), Failure> {
    match complete(replica, std::slice::from_mut(item), left).await.contains(&BodyStatus::Coming) {
        true => Err(Failure::BodyUnavailable { is_late: true }),
        false => Ok(()),
    }
}

/// Completes a page of results. Only a result that is lost keeps its stub.
///
/// # Errors
/// If one did not arrive. Its parent would take it for missing.
pub(super) async fn complete_results(
    replica: &Handle,
    results: &mut [(u64, Content)],
    left: Duration,
) -> Result<(), Failure> {
    let remaining = fill(replica, results.iter_mut().map(|(_, it)| it).collect(), left).await;
    match remaining.iter().all(|it| *it == BodyStatus::Lost) {
        true => Ok(()),
        false => Err(Failure::BodyUnavailable { is_late: true }),
    }
}

/// Reads pieces of an archive.
///
/// # Errors
/// If one did not arrive, or is lost. A job must never run with a gap in its saved steps.
pub(super) async fn pieces(
    replica: &Handle,
    stubs: &[Stub],
    left: Duration,
) -> Result<Vec<Content>, Failure> {
    let whole = |status| match status {
        BodyStatus::Here(content) => Ok(content),
        BodyStatus::Lost => Err(Failure::ArchiveLost),
        _ => Err(Failure::BodyUnavailable { is_late: true }),
    };
    replica.find_bodies(stubs, left.min(TIMEOUT)).await.into_iter().map(whole).collect()
}

/// Takes the items that still lack their bodies out of a hand-out, and releases them. `remaining` is what [`complete`] said
/// of them. Those whose bodies are lost become dead. In runs, the items behind a late one are released with it, so that their
/// group stays in order.
///
/// # Errors
/// If that leaves nothing of the hand-out.
pub(super) fn release_incomplete(
    replica: &Handle,
    items: &mut Vec<Item>,
    remaining: Vec<BodyStatus>,
    are_runs: bool,
) -> Result<(), Failure> {
    if remaining.is_empty() {
        return Ok(());
    }
    let (leases, lost) = take_incomplete(items, remaining, are_runs);
    let is_late = !leases.is_empty();
    for (leases, as_what, error) in
        [(leases, Released::NotBegun(DELAY), ""), (lost, Released::Dead, BODY_LOST)]
    {
        if !leases.is_empty() {
            let release =
                Operation::new(JobOp::Release { leases, as_what, error: error.into() }, None);
            let replica = replica.clone();
            tasks::spawn(async move { drop(replica.submit(release, RELEASE_TIMEOUT).await) });
        }
    }
    if items.is_empty() { Err(Failure::BodyUnavailable { is_late }) } else { Ok(()) }
}

/// Gives the leases of the items that are late, and of those whose bodies are lost.
fn take_incomplete(
    items: &mut Vec<Item>,
    remaining: Vec<BodyStatus>,
    are_runs: bool,
) -> (Vec<u64>, Vec<u64>) {
    let (mut late, mut lost, mut late_groups) = (Vec::new(), Vec::new(), Vec::new());
    let mut remaining = remaining.into_iter();
    items.retain(|item| {
        let group =
            item.content.options().group.filter(|_| are_runs).map(|it| (item.queue.clone(), it));
        match (stubs_of(item) > 0).then(|| remaining.next()).flatten() {
            Some(BodyStatus::Lost) => lost.push(item.lease),
            None if group.as_ref().is_none_or(|group| !late_groups.contains(group)) => return true,
            _ => {
                late.push(item.lease);
                late_groups.extend(group);
            }
        }
        false
    });
    (late, lost)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::operation::work::{ItemOptions, State};

    #[test]
    fn a_run_ends_before_a_late_body() {
        let item = |(lease, (group, has_body)): (u64, (&str, bool))| {
            let options = ItemOptions { group: Some(group.into()), ..ItemOptions::default() };
            let whole = Content::with_options(0, &options, Vec::new(), b"body");
            Item {
                queue: "q".into(),
                id: lease,
                lease,
                content: if has_body {
                    whole
                } else {
                    whole.reduced_to(Stub::of(1, whole.bytes()), None)
                },
                attempts: 1,
                last_error: None,
                suspect: false,
                max_attempts: None,
                state: State::Leased,
                time_left: Duration::ZERO,
                delay_end: None,
                expires: None,
                worker: None,
                past: None,
                flow: None,
                waits_for: 0,
                is_outdated: false,
                dead_checkpoint: None,
                dead_archive: 0,
            }
        };
        let handed_out = [("a", true), ("a", false), ("a", true), ("b", false), ("b", true)];
        for (are_runs, kept, late) in
            [(true, vec![1, 5], vec![2, 3]), (false, vec![1, 3, 5], vec![2])]
        {
            let mut items: Vec<_> = (1..).zip(handed_out).map(item).collect();
            let remaining = vec![BodyStatus::Coming, BodyStatus::Lost];
            assert_eq!(take_incomplete(&mut items, remaining, are_runs), (late, vec![4]));
            assert_eq!(Vec::from_iter(items.iter().map(|item| item.lease)), kept);
        }
    }
}
