//! What the keys of a push decide: each item is stored, is skipped, or replaces one that waits.

use std::collections::BTreeMap;

use twox_hash::XxHash3_64;

use super::acks::Acked;
use super::versions::Version;
use crate::core::jobs::queue::admission::arrivals::Leeway;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::keys::Hold;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::QueueId;
use crate::model::operation::work::{Content, Link};
use crate::model::types::Level;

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
    pub(super) leeway: Leeway,
    /// Whose children they become.
    pub(super) parent: Option<Link>,
}

impl<'a> Target<'a> {
    /// Those of a push.
    pub(super) fn of(place: u8, name: &'a str, pushed: &'a [Content]) -> Self {
        let leeway = Leeway::None;
        Self { place, name, pushed, shared: None, is_lossy: false, leeway, parent: None }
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
    /// If it has `replace`, from level 4 on.
    version: Option<Version>,
    verdict: Verdict,
    /// Whether it continues the acked job. The key is then not kept yet: that would bar this item's retry.
    takes_over_key: bool,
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
    pub(super) fn key(&self) -> Option<(Key, bool)> {
        let (details, _) = self.options.as_ref()?;
        Some((details.scoped_key()?, details.replaces))
    }
}

impl NewBatch<'_> {
    /// The versions that it stores in a queue that exists.
    pub(super) fn versions(&self) -> impl Iterator<Item = (QueueId, &Version)> {
        let stored = self.items.iter().filter(|item| !item.is_skipped());
        stored.filter_map(|item| self.queue.zip(item.version.as_ref()))
    }

    /// The keys that its items take over from the acked job, with their queue.
    pub(super) fn keys_taken_over(&self) -> impl Iterator<Item = (QueueId, Key)> {
        let heirs = self.items.iter().filter(|item| item.takes_over_key && !item.is_skipped());
        heirs.filter_map(|item| Some((self.queue?, item.key()?.0)))
    }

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
        acks: &[Acked],
    ) -> Vec<NewBatch<'a>> {
        let batch = |target: Target<'a>| {
            let queue = self.find(target.name);
            NewBatch {
                target,
                queue,
                items: target
                    .pushed
                    .iter()
                    .map(|it| self.judge(queue, it, acks, target.parent.is_some()))
                    .collect(),
            }
        };
        let mut batches: Vec<_> = targets.map(batch).collect();
        if may_have_rivals(&batches) {
            skip_rivals(&mut batches);
        }
        batches
    }

    /// The key of the one job that a call acks, if a new item shares it. That key must not end the job's chain.
    fn own_key<'a>(&self, queue: QueueId, key: &Key, acks: &'a [Acked]) -> Option<&'a Key> {
        let [Acked { queue: its, key: Some(own), .. }] = acks else { return None };
        let is_own = *its == queue && own.name == key.name && own.scope.meets(key.scope);
        (is_own && self.level >= Level::V0_7).then_some(own)
    }

    /// Judges one item against its queue.
    fn judge<'a>(
        &self,
        queue: Option<QueueId>,
        pushed: &'a Content,
        acks: &[Acked],
        is_child: bool,
    ) -> NewItem<'a> {
        let options = Details::of(pushed).map(|(details, due)| (Box::new(details), due));
        let mut item = NewItem {
            pushed,
            options,
            version: None,
            verdict: Verdict::Stored,
            takes_over_key: false,
        };
        if let Some((key, true)) = item.key().filter(|_| self.level >= Level::V0_5) {
            item.version = Some(Version { key, topic: pushed.options().topic });
        }
        if queue.zip(item.version.as_ref()).is_some_and(|(id, new)| self.is_stale(id, new, acks)) {
            item.verdict = Verdict::Skipped;
        } else if let Some((key, replaces)) = item.key()
            && let Some((id, queue)) = queue.and_then(|id| self.queues.get_key_value(&id))
            && queue.is_taken(&key, replaces)
        {
            // A sibling is no chain. It comes from a search such as a crawl, which relies on kept keys to end.
            if let Some(own) = self.own_key(*id, &key, acks).filter(|_| !is_child)
                && !queue.has_waiting_holder(&key)
            {
                item.takes_over_key = *own == key && queue.settings().keeps_acked_keys();
                return item;
            }
            let replaced = replaces.then(|| queue.replaceable(&key)).flatten();
            item.verdict = match (replaced, &item.version) {
                (None, Some(_))
                    if self.level >= Level::V0_6 && queue.is_kept_for_versions(&key) =>
                {
                    Verdict::Stored
                }
                (None, _) => Verdict::Skipped,
                (Some(id), None) => Verdict::Replaces(id),
                // Beside an item that it may not replace, it is stored. A skip would lose the newer data.
                (Some(_), Some(new)) => queue
                    .versions_before(new, Hold::Waits)
                    .next()
                    .filter(|id| {
                        queue.record(*id).is_some_and(|it| it.holds_group_until().is_none())
                    })
                    .map_or(Verdict::Stored, Verdict::Replaces),
            };
        }
        item
    }
}

/// False only if all keys of a call differ. They nearly always do, and sorting their hashes shows that soonest.
fn may_have_rivals(batches: &[NewBatch<'_>]) -> bool {
    let items = batches.iter().flat_map(|batch| &batch.items);
    let keys = items.filter_map(|item| item.options.as_ref()?.0.key.as_ref());
    let mut hashes: Vec<_> = keys.map(|key| XxHash3_64::oneshot(key.as_bytes())).collect();
    hashes.sort_unstable();
    !hashes.is_sorted_by(|one, next| one < next)
}

/// Of the items of one call that share a key in one queue, the first is stored. If that one replaces, the last one that
/// replaces is stored instead: one for each topic.
fn skip_rivals(batches: &mut [NewBatch<'_>]) {
    let mut stored = BTreeMap::<_, Vec<&mut NewItem<'_>>>::new();
    for NewBatch { target, items, .. } in batches {
        for item in items.iter_mut().filter(|item| !item.is_skipped()) {
            let Some((Key { name, scope }, replaces)) = item.key() else { continue };
            let earlier = stored.entry((name, target.name)).or_default();
            // Whether an earlier item has `replace`, if it is a rival.
            let rival = |it: &NewItem<'_>| {
                let (details, _) = it.options.as_ref().filter(|_| !it.is_skipped())?;
                details.scope.meets(scope).then_some(details.replaces)
            };
            if earlier.iter().filter_map(|it| rival(it)).any(|its| !(its && replaces)) {
                item.verdict = Verdict::Skipped;
                continue;
            }
            let topic = |it: &NewItem<'_>| it.version.as_ref().and_then(|it| it.topic.clone());
            for other in
                earlier.iter_mut().filter(|it| rival(it).is_some() && topic(it) == topic(item))
            {
                other.verdict = Verdict::Skipped;
            }
            earlier.push(item);
        }
    }
}
