//! A call that publishes. Each subscribed queue gets the items as if they were pushed to it, and all share the long bodies.
//!
//! The queues that can hold up the call get their items first, together with its pushes: all or none. Then each lossy queue
//! gets those that fit.

use std::collections::BTreeSet;

use super::new_items::Target;
use super::store::Outcome;
use crate::core::jobs::queue::admission::questions::Leeway;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::work::limits::MAX_COPIES;
use crate::model::operation::work::{Batch, Content, Copies, ForParents, JobReply, Publication};
use crate::model::operation::{QueueId, Rejection};

/// The items of one publication, on their way to one queue.
struct Route {
    /// Which publication of the call.
    index: usize,
    queue: QueueId,
    name: String,
}

impl Queues {
    /// A commit in its widest form.
    pub(super) fn publish(
        &mut self,
        (acks, leeway): (&[u64], Leeway),
        pushes: &[Batch],
        publications: &[Publication],
        ForParents { results, siblings }: &ForParents,
    ) -> Result<JobReply, Rejection> {
        let (strict, lossy) = self.routes(publications);
        let length = |route: &Route| publications.get(route.index).map_or(0, |it| it.items.len());
        let needed: usize = strict.iter().map(length).sum();
        let mut room = MAX_COPIES.checked_sub(needed).ok_or(Rejection::TooManyCopies)?;

        let mut last_body = self.bodies.last();
        let mut reduce = |item| self.reduce(item, &mut last_body);
        let kept: Vec<Vec<Content>> =
            publications.iter().map(|it| it.items.iter().map(&mut reduce).collect()).collect();
        let first_place = u8::try_from(pushes.len()).unwrap_or_default();
        let shared: Vec<_> = (first_place..).zip(publications.iter().zip(&kept)).collect();
        let target = |route| target_of(route, &shared);

        let acked = &self.plan_acks(acks)?;
        let parent = (*siblings != 0).then(|| self.parent_of_siblings(acked)).transpose()?;
        let (results, beside) = self.plan_results(acked, results, &mut last_body);
        let own = (0_u8..).zip(pushes).map(|(place, it)| Target {
            parent: parent.filter(|_| siblings >> place & 1 == 1),
            is_sibling: true,
            ..Target::of(place, &it.queue, &it.items)
        });
        let all = own.chain(strict.iter().filter_map(target)).map(|it| Target { leeway, ..it });
        let plan = self.plan(acked, all, last_body, &beside)?;
        self.note_published(publications);
        self.store_results(results);
        let Outcome { mut ids, stored } = self.carry_out(acks, plan);
        let mut copies: Vec<_> =
            stored.into_iter().map(|stored| Copies { stored, dropped: 0 }).collect();
        for (route, target) in lossy.iter().filter_map(|route| Some((route, target(route)?))) {
            let Some(copies) = copies.get_mut(usize::from(target.place)) else { continue };
            let fits = room.checked_sub(target.pushed.len()).map(|left| room = left).is_some();
            match fits.then(|| {
                self.store_all(&[], [Target { is_lossy: true, ..target }].into_iter(), last_body)
            }) {
                Some(Ok(outcome)) => copies.stored += outcome.stored.iter().sum::<u32>(),
                _ => copies.dropped += self.note_dropped(route.queue, target.pushed, fits),
            }
        }
        for (first, copies) in ids.firsts.iter_mut().zip(copies).skip(pushes.len()) {
            *first = copies.packed();
        }
        Ok(JobReply::of_ids(ids, pushes.len() + publications.len()))
    }

    /// The routes to the queues that can hold up the call, and those to the others. A queue is of one kind for the whole call,
    /// so that it gets its items in their order.
    fn routes(&mut self, publications: &[Publication]) -> (Vec<Route>, Vec<Route>) {
        let (mut routes, mut strict) = (Vec::new(), BTreeSet::new());
        for (index, publication) in publications.iter().enumerate() {
            for (queue, lossy) in self.subscriptions.subscribers(&publication.topic) {
                let name = self.queues.get(&queue).map(|queue| queue.name.to_string());
                routes.extend(name.map(|name| Route { index, queue, name }));
                let lossy = lossy && !planted!(in self.planted, LossyHoldsUp);
                strict.extend((!lossy).then_some(queue));
            }
        }
        self.steps += routes.len() as u64;
        routes.into_iter().partition(|route| strict.contains(&route.queue))
    }

    /// Gives how many items they are. Only those within [`MAX_COPIES`] get events, which bounds the work of the call.
    fn note_dropped(&mut self, id: QueueId, items: &[Content], has_events: bool) -> u32 {
        if let Some(queue) = self.queues.get(&id).filter(|_| has_events) {
            self.recorder.aim(self.sequence, id);
            items.iter().for_each(|item| self.recorder.dropped(&queue.name, item));
        }
        self.note(id, |events| events.dropped += items.len() as u64);
        u32::try_from(items.len()).unwrap_or(u32::MAX)
    }
}

/// A publication with its place in the call, and what the state keeps of its items.
type Shared<'a> = (u8, (&'a Publication, &'a Vec<Content>));

fn target_of<'a>(route: &'a Route, shared: &[Shared<'a>]) -> Option<Target<'a>> {
    let (place, (publication, kept)) = *shared.get(route.index)?;
    Some(Target { shared: Some(kept), ..Target::of(place, &route.name, &publication.items) })
}
