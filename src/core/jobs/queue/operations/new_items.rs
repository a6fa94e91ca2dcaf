//! What the keys of a push decide: each item is stored, is skipped, or replaces one that waits.

use std::collections::BTreeMap;
use std::sync::Arc;

use twox_hash::XxHash3_64;

use super::acks::Acked;
use crate::core::jobs::queue::admission::questions::Leeway;
use crate::core::jobs::queue::bodies::SHORT;
use crate::core::jobs::queue::items::details::Details;
use crate::core::jobs::queue::items::kept_keys::Keeping;
use crate::core::jobs::queue::items::scopes::Key;
use crate::core::jobs::queue::state::Queues;
use crate::core::planted::planted;
use crate::model::operation::QueueId;
use crate::model::operation::work::{Content, Life, Link};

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
    /// Whether another child sends them, and not that parent.
    pub(super) is_sibling: bool,
    /// Whether a schedule sends them.
    pub(super) is_firing: bool,
}

impl<'a> Target<'a> {
    /// Those of a push.
    pub(super) fn of(place: u8, name: &'a str, pushed: &'a [Content]) -> Self {
        let leeway = Leeway::None;
        Self {
            place,
            name,
            pushed,
            shared: None,
            is_lossy: false,
            leeway,
            parent: None,
            is_sibling: false,
            is_firing: false,
        }
    }

    /// The parent that has sent them itself. A sibling comes from a search such as a crawl, which expects repeats.
    pub(super) fn spawner(&self) -> Option<Link> {
        self.parent.filter(|_| !self.is_sibling)
    }
}

/// The same, once their keys are judged.
pub(super) struct NewBatch<'a> {
    pub(super) target: Target<'a>,
    /// None if the queue does not exist yet.
    pub(super) queue: Option<QueueId>,
    pub(super) items: Vec<NewItem<'a>>,
}

/// A new item that has `replace`.
pub(in crate::core::jobs::queue) struct Version {
    pub(super) key: Key,
    pub(super) topic: Option<Arc<str>>,
}

pub(in crate::core::jobs::queue) struct NewItem<'a> {
    pub(super) pushed: &'a Content,
    /// If it has options: those, and when it is due.
    pub(super) options: Option<(Box<Details>, Option<u64>)>,
    /// For how long its key is kept.
    pub(super) keeping: Option<Keeping>,
    /// If it ends the earlier versions.
    pub(super) version: Option<Version>,
    pub(super) verdict: Verdict,
    /// Whether no other item of its call skips it, or is skipped for it.
    has_no_rivals: bool,
    /// Whether it continues the acked job. The key is then not kept yet: that would bar this item's retry.
    takes_over_key: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Stored,
    Skipped,
    /// It is stored, and the item with this id is removed.
    Replaces(u64),
    /// It is a child that is stored dead, because the job with this id has its key and has not finished.
    Fails(u64),
}

impl NewItem<'_> {
    pub(super) fn is_skipped(&self) -> bool {
        self.verdict == Verdict::Skipped
    }

    /// Its `max_delay` counts from the push of the first version that has not run.
    fn inherit_delay(&mut self, first_push: u64) {
        let options = self.pushed.numeric_options();
        if let Some((details, due)) = self.options.as_mut().filter(|_| options.max_delay.is_some())
        {
            *due = options.due_after(first_push, self.pushed.push_time());
            details.expires = options.expiry_after(first_push, self.pushed.push_time());
            let life = Life { first_push: Some(first_push), ..Life::NONE };
            details.flow.get_or_insert_default().life = Some(Box::new(life));
        }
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
            Verdict::Stored | Verdict::Skipped | Verdict::Fails(_) => None,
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
                    .map(|it| self.judge(queue, it, &target, acks))
                    .collect(),
            }
        };
        let mut batches: Vec<_> = targets.map(batch).collect();
        if may_have_rivals(&batches) {
            skip_rivals(&mut batches);
        }
        batches
    }

    /// Judges one item against its queue.
    fn judge<'a>(
        &self,
        id: Option<QueueId>,
        pushed: &'a Content,
        target: &Target<'_>,
        acks: &[Acked],
    ) -> NewItem<'a> {
        let options = Details::of(pushed).map(|(details, due)| (Box::new(details), due));
        let queue = id.and_then(|id| self.queues.get(&id));
        let keeping = options.as_ref().and_then(|(details, _)| match queue {
            Some(queue) => queue.keeping(details, pushed),
            None => Keeping::of_item(details, pushed),
        });
        let (verdict, is_child) = (Verdict::Stored, target.parent.is_some());
        let mut item = NewItem {
            pushed,
            options,
            keeping,
            version: None,
            verdict,
            has_no_rivals: false,
            takes_over_key: false,
        };
        let Some((key, replaces)) = item.key() else { return item };
        if self.is_frozen() {
            self.judge_frozen(id, &mut item, acks);
            return item;
        }
        if let Some((details, _)) = item.options.as_mut().filter(|_| target.is_firing) {
            let life = Life { is_firing: true, ..Life::NONE };
            details.flow.get_or_insert_default().life = Some(Box::new(life));
        }
        if target.is_firing || is_child && keeping.is_none() {
            item.has_no_rivals = true;
            return item;
        }
        if let Some((details, _)) =
            item.options.as_mut().filter(|_| is_child && pushed.len() > SHORT)
            && let label @ Some(_) = pushed.label()
        {
            details.flow.get_or_insert_default().life =
                Some(Box::new(Life { label, ..Life::NONE }));
        }
        if replaces && !is_child {
            item.version = Some(Version { key: key.clone(), topic: pushed.options().topic });
        }
        let Some((id, queue)) = id.zip(queue) else { return item };
        // A sibling is no chain. It comes from a search such as a crawl, which relies on kept keys to end.
        let acked = acks.iter().filter(|it| it.queue == id && !is_child);
        let mut own =
            acked.filter_map(|it| Some((it, it.key.as_ref().filter(|its| its.meets(&key))?)));
        let is_replaced = |job| queue.record(job).is_some_and(|it| it.life().is_replaced);
        let is_running = || queue.live_with(&key).next().is_some();
        item.verdict = match () {
            // The follow-up of a version that was replaced would end the newer data.
            () if item.version.as_ref().is_some_and(|it| it.topic.is_none())
                && own.clone().any(|(it, _)| is_replaced(it.id)) =>
            {
                Verdict::Skipped
            }
            () if planted!(in self.planted, RunningSkipsSend) && !replaces && is_running() => {
                Verdict::Skipped
            }
            () if !queue.is_taken(&key, replaces, keeping) => Verdict::Stored,
            // A job's own key must not end its chain.
            () if let Some((_, its)) =
                own.next().filter(|_| acks.len() == 1 && queue.waiting_holder(&key).is_none()) =>
            {
                item.takes_over_key = *its == key && keeping.is_some_and(|it| !it.is_window);
                Verdict::Stored
            }
            // Beside a job that it cannot remove at once, it is stored. A skip would lose the newer data.
            () if let Some(new) = item.version.as_ref().filter(|_| queue.has_replaceable(&key)) => {
                queue.unbegun_version(new).map_or(Verdict::Stored, Verdict::Replaces)
            }
            () if replaces
                && queue.is_kept_for_versions(&key, keeping.is_some_and(|it| it.is_window)) =>
            {
                Verdict::Stored
            }
            () if let Some((parent, keeping)) = target.spawner().zip(keeping)
                && let Some(holder) = self.unfinished_holder(id, (&key, keeping), parent) =>
            {
                (item.keeping, item.has_no_rivals) = (None, true);
                Verdict::Fails(holder)
            }
            () => Verdict::Skipped,
        };
        if let Verdict::Replaces(old) = item.verdict
            && let Some(old) = queue.record(old)
        {
            item.inherit_delay(
                old.life().first_push.unwrap_or_else(|| old.value.content().push_time()),
            );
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
        for item in items.iter_mut().filter(|item| !item.is_skipped() && !item.has_no_rivals) {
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
