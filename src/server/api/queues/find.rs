//! What the called replica finds in its own state: the items of a filter, what they wait for, and cancelled leases.

use std::sync::Arc;
use std::time::{Duration, Instant};

use super::bodies;
use crate::core::jobs::queue::{Lookup, Queues};
use crate::model::operation::Name;
use crate::model::operation::work::Item;
use crate::model::operation::work::filter::Filter;
use crate::model::operation::work::limits::MAX_ANSWER;
use crate::net::proto::{self, item::State};
use crate::server::api::errors::Failure;
use crate::server::callers::Right;
use crate::server::monitor::Viewer;
use crate::server::runtime::{Handle, Readiness, Refusal, Unavailable};

/// A search begins no further slice after this time.
const LONGEST: Duration = Duration::from_millis(500);
/// The most ids of a page that has only those.
pub(super) const MOST_IDS: usize = 10_000;

/// What a caller looks for.
pub(super) struct Search {
    pub(super) queue: Name,
    pub(super) filter: Arc<Filter>,
    pub(super) after: u64,
    /// The most items. None for a page of ids.
    pub(super) most_items: Option<usize>,
}

/// A page: items with their bodies, or only ids.
#[derive(Default)]
pub(super) struct Found {
    pub(super) items: Vec<Item>,
    pub(super) ids: Vec<u64>,
    /// The id after which the next page begins, if there can be more.
    pub(super) next: Option<u64>,
    pub(super) next_lease: u64,
}

impl Search {
    /// Searches slice by slice, so that other calls are executed in between. It takes less than `timeout`.
    pub(super) async fn run(self, replica: &Handle, timeout: Duration) -> Result<Found, Failure> {
        let (begun, with_bodies) =
            (Instant::now(), self.most_items.is_some() || self.filter.is_about_content());
        let next_lease = replica.read(Queues::next_lease).await.map_err(Failure::Refused)?;
        let (mut page, mut bytes) =
            (Found { next: Some(self.after), next_lease, ..Found::default() }, 0);
        while let Some(after) = page.next {
            let (queue, filter) = (self.queue.clone(), Arc::clone(&self.filter));
            let read = replica.read(move |it| {
                let (slice, next) = it.find_items(&queue, &filter, after, with_bodies)?;
                Some((it.needs_contents(&queue, &filter, &slice), slice, next))
            });
            let (needs_contents, mut slice);
            (needs_contents, slice, page.next) =
                read.await.map_err(Failure::Refused)?.ok_or(Failure::QueueNotHere)?;
            // Without a filter on them, no more bodies are read than the page takes.
            let wanted = self.most_items.filter(|_| !needs_contents);
            cut(&mut slice, wanted.map(|most| most - page.ids.len()), &mut page.next);
            // The page has memory for one answer. A slice that does not fit beside it begins the next page.
            let more: usize = slice.iter().map(|item| item.content.full_len()).sum();
            if bytes > 0 && bytes + more > MAX_ANSWER {
                page.next = Some(after);
                break;
            }
            if needs_contents || self.most_items.is_some() {
                bodies::complete_page(replica, &mut slice, timeout.saturating_sub(begun.elapsed()))
                    .await?;
                slice.retain(|item| self.filter.allows_content(&item.shown_content()));
            }
            let most = self.most_items.unwrap_or(MOST_IDS);
            cut(&mut slice, Some(most - page.ids.len()), &mut page.next);
            page.ids.extend(slice.iter().map(|item| item.id));
            if self.most_items.is_some() {
                bytes += slice.iter().map(|item| item.content.len()).sum::<usize>();
                page.items.append(&mut slice);
            }
            if page.ids.len() == most || begun.elapsed() > LONGEST.min(timeout / 4) {
                break;
            }
        }
        Ok(page)
    }
}

/// Keeps the first items, and lets the search go on after them.
fn cut(items: &mut Vec<Item>, most: Option<usize>, next: &mut Option<u64>) {
    if let Some(most) = most.filter(|most| items.len() > *most) {
        items.truncate(most);
        *next = items.last().map(|last| last.id);
    }
}

/// Tells ready items of one queue what they wait for. If the replica stops, they go without.
pub(super) async fn add_blockers(replica: &Handle, items: &mut [proto::Item]) {
    let may_wait = |item: &proto::Item| item.state() == State::Ready && !item.group.is_empty();
    let Some(queue) = items.iter().find(|it| may_wait(it)).map(|it| Name::from(&*it.queue)) else {
        return;
    };
    let groups: Vec<Arc<str>> =
        items.iter().filter(|it| may_wait(it)).map(|it| Arc::from(&*it.group)).collect();
    let read =
        move |it: &Queues| Vec::from_iter(groups.iter().map(|group| it.blocker_of(&queue, group)));
    let blockers = replica.read(read).await.unwrap_or_default();
    for (item, blocker) in items.iter_mut().filter(|it| may_wait(it)).zip(blockers) {
        item.waits_for = blocker.filter(|id| *id != item.id).unwrap_or(0);
    }
}

/// Where items of one queue stand in their groups.
pub(super) async fn places(
    replica: &Handle,
    items: &[proto::Item],
) -> Result<Vec<proto::GroupPlace>, Failure> {
    let Some(queue) = items.first().map(|it| Name::from(&*it.queue)) else { return Ok(Vec::new()) };
    let ids = Vec::from_iter(items.iter().map(|it| it.id));
    let read = move |it: &Queues| {
        let places = ids.iter().map(|id| it.place_in_group(&queue, *id));
        Vec::from_iter(places.map(|(behind, turn)| proto::GroupPlace { behind, turn }))
    };
    replica.read(read).await.map_err(Failure::Refused)
}

/// The leases whose items were cancelled, and the others that no longer count. It tells nothing of queues that the viewer does not work on.
///
/// # Errors
/// If the replica does not serve. It would never hear of a cancellation, so the worker must ask another one.
pub(super) async fn check_leases(
    replica: &Handle,
    viewer: Viewer,
    leases: Vec<u64>,
) -> Result<proto::CheckLeasesResponse, Refusal> {
    if let Readiness::NotReady(_, detail) = replica.readiness().borrow().clone() {
        return Err(Refusal::Unavailable { reason: Unavailable::NoView, sent: false, detail });
    }
    let read = move |queues: &Queues| {
        let is_foreign = |lease| matches!(queues.look_up_lease(lease), Lookup::Queue(it) if !viewer.has(Right::Work, it));
        // A foreign lease is answered like one that is gone.
        let over = leases.into_iter().filter(|it| is_foreign(*it) || queues.is_lost(*it));
        let (cancelled, lost) =
            over.partition(|it| !is_foreign(*it) && queues.cancelled_in(*it).is_some());
        proto::CheckLeasesResponse { cancelled, lost }
    };
    replica.read(read).await
}
