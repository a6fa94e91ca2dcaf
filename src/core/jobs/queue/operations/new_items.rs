//! What the keys of a push decide: each item is stored, is skipped, or replaces one that waits.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::Arc;

use crate::core::jobs::queue::Queues;
use crate::core::jobs::queue::items::details::Details;
use crate::model::operation::QueueId;
use crate::model::operation::work::Content;

/// The items that a call brings for one queue.
#[derive(Clone, Copy)]
pub(super) struct Target<'a> {
    /// Which batch or publication of the call has them, from 0.
    pub(super) place: u8,
    pub(super) name: &'a str,
    pub(super) pushed: &'a [Content],
    /// If they are published: what the state keeps of each. That is the same in all queues.
    pub(super) shared: Option<&'a [Content]>,
    /// Whether the call goes on if they do not fit.
    pub(super) is_lossy: bool,
}

impl<'a> Target<'a> {
    /// Those of a push.
    pub(super) fn of(place: u8, name: &'a str, pushed: &'a [Content]) -> Self {
        Self { place, name, pushed, shared: None, is_lossy: false }
    }
}

/// The same, once their keys are judged.
pub(super) struct NewBatch<'a> {
    pub(super) target: Target<'a>,
    /// None if the queue does not exist yet.
    pub(super) queue: Option<QueueId>,
    pub(super) items: Vec<NewItem<'a>>,
}

pub(super) struct NewItem<'a> {
    pub(super) pushed: &'a Content,
    /// If it has options: those, and when it is due.
    pub(super) options: Option<(Box<Details>, Option<u64>)>,
    verdict: Verdict,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Verdict {
    Stored,
    Skipped,
    /// It is stored, and the item with this id is removed.
    Replaces(u64),
}

impl NewItem<'_> {
    pub(super) fn is_skipped(&self) -> bool {
        self.verdict == Verdict::Skipped
    }

    /// Its key, and whether it has the option `replace`.
    pub(super) fn key(&self) -> Option<(&Arc<str>, bool)> {
        let (details, _) = self.options.as_ref()?;
        Some((details.key.as_ref()?, details.replaces))
    }
}

impl NewBatch<'_> {
    /// The queue and the id of each item that it replaces.
    pub(super) fn replaced(&self) -> impl Iterator<Item = (QueueId, u64)> {
        self.items.iter().filter_map(|item| match item.verdict {
            Verdict::Replaces(id) => Some((self.queue?, id)),
            Verdict::Stored | Verdict::Skipped => None,
        })
    }
}

impl Queues {
    /// Judges the items of a call. Its acks change no key: an item that runs holds its key exactly if its ack would keep it.
    pub(super) fn judge_keys<'a>(
        &self,
        targets: impl Iterator<Item = Target<'a>>,
    ) -> Vec<NewBatch<'a>> {
        let batch = |target: Target<'a>| {
            let queue = self.find(target.name);
            NewBatch {
                target,
                queue,
                items: target.pushed.iter().map(|it| self.judge(queue, it)).collect(),
            }
        };
        let mut batches: Vec<_> = targets.map(batch).collect();
        skip_rivals(&mut batches);
        batches
    }

    /// Judges one item against its queue.
    fn judge<'a>(&self, queue: Option<QueueId>, pushed: &'a Content) -> NewItem<'a> {
        let options = Details::of(pushed).map(|(details, due)| (Box::new(details), due));
        let mut item = NewItem { pushed, options, verdict: Verdict::Stored };
        if let Some((key, replaces)) = item.key()
            && let Some(queue) = queue.and_then(|id| self.queues.get(&id))
            && queue.is_taken(key)
        {
            let replaced = replaces.then(|| queue.replaceable(key)).flatten();
            item.verdict = replaced.map_or(Verdict::Skipped, Verdict::Replaces);
        }
        item
    }
}

/// Of the items of one call that have the same queue and key, the first is stored. A later one takes its place if both replace.
fn skip_rivals(batches: &mut [NewBatch<'_>]) {
    let mut winners = BTreeMap::new();
    for NewBatch { target, items, .. } in batches {
        for item in items.iter_mut().filter(|item| !item.is_skipped()) {
            let Some((key, replaces)) = item.key() else { continue };
            match winners.entry((Arc::clone(key), target.name)) {
                Entry::Vacant(free) => {
                    free.insert((replaces, &mut item.verdict));
                }
                Entry::Occupied(mut taken) if replaces && taken.get().0 => {
                    let (_, earlier) = taken.insert((replaces, &mut item.verdict));
                    *earlier = Verdict::Skipped;
                }
                Entry::Occupied(_) => item.verdict = Verdict::Skipped,
            }
        }
    }
}
