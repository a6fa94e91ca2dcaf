//! Which queue holds the memory or the disk, for refusals, `ftqueue status` and the page.

use std::collections::BTreeMap;

use crate::core::jobs::queue::items::StoredQueue;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::queue::state::Queues;
use crate::model::operation::{Name, QueueId};

/// About how many queues a search for a prefix looks at.
const SAMPLE: u64 = 1_000;
/// How many prefixes of each name it tries.
const PREFIXES: usize = 4;

/// What the names of queues begin with that together hold much of something, and about how many bytes that is.
pub(crate) type Family = (String, u64);

/// The queue that holds the most of something.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Holder {
    /// Its name.
    pub name: Name,
    /// How many of its items are ready, leased, delayed and dead.
    pub items: [u64; 4],
    /// Whether it is paused.
    pub paused: bool,
    /// How much it holds, in bytes.
    pub bytes: u64,
    /// The id of its job whose results take the most memory, and those bytes. None in a holder of the disk.
    pub parent: Option<(u64, u64)>,
    /// What at least half of it is held for; without jobs, the most of it. A holder of the disk tells only of dead letters.
    pub held_for: Option<HeldFor>,
}

/// What a queue holds memory for, apart from a plain backlog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum HeldFor {
    /// Children, waiting parents, results and checkpoints.
    Flows,
    /// Jobs that wait for a signal, or sleep.
    Signals,
    /// What `rate_per_group` remembers of each group.
    GroupRate,
    /// The keys that `keep_keys` keeps.
    KeptKeys,
    /// The keys of a `key_window`.
    KeyWindow,
    /// Annotations.
    Annotations,
    /// Dead letters.
    DeadLetters,
}

/// The largest part of what a queue can hold without any job, and its bytes.
fn remembered(queue: &StoredQueue) -> Option<(HeldFor, u64)> {
    let work = queue.work()?;
    let keys = if work.settings.key_window > 0 { HeldFor::KeyWindow } else { HeldFor::KeptKeys };
    let parts = [
        (HeldFor::GroupRate, work.rates_groups().then(|| work.size_of_group_rate())),
        (keys, work.indexes.keys().map(|it| it.kept.size())),
        (HeldFor::Annotations, work.texts().map(|it| Size::of_texts(it))),
    ];
    let parts = parts.into_iter().filter_map(|(what, size)| Some((what, size?.lean)));
    parts.filter(|(_, bytes)| *bytes > 0).max_by_key(|(_, bytes)| *bytes)
}

impl Queues {
    /// The queue that takes the most memory. None if each takes less than 64 KiB.
    pub(crate) fn holder_of_memory(&self) -> Option<Holder> {
        let id = self.rankings.most_memory()?;
        let queue = self.queues.get(&id)?;
        let parent = queue.flows().and_then(|flows| flows.results.largest());
        let (summary, size) = (queue.report(id), queue.size());
        let all: u64 = summary.counts.iter().sum();
        let are_most = |jobs: u64| jobs > 0 && 2 * jobs >= all;
        let besides_jobs = remembered(queue).filter(|(_, it)| all == 0 || 2 * it >= size.lean);
        let held_for = if let Some((what, _)) = besides_jobs {
            Some(what)
        } else if are_most(summary.waiting_for_signals) {
            Some(HeldFor::Signals)
        } else {
            let are_linked = are_most(summary.children + summary.waiting_parents);
            (are_linked || 2 * size.flows >= size.lean).then_some(HeldFor::Flows)
        };
        let holder = self.holder(id, self.admission().counted(size))?;
        Some(Holder { parent, held_for: held_for.or(holder.held_for), ..holder })
    }

    /// The queue whose bodies and headers are the longest together. None if each has less than 64 KiB.
    pub(crate) fn holder_of_disk(&self) -> Option<Holder> {
        let id = self.rankings.most_payload()?;
        self.holder(id, self.queues.get(&id)?.size().payload)
    }

    /// The family of queues that takes the most memory.
    pub(crate) fn family_of_memory(&self) -> Option<Family> {
        self.family(|size| self.admission().counted(size))
    }

    /// The one with the most payload.
    pub(crate) fn family_of_disk(&self) -> Option<Family> {
        self.family(|size| size.payload)
    }

    /// A prefix ends after a separator, or before a digit. A longer one says more, so it wins unless it loses a quarter.
    fn family(&self, bytes: impl Fn(Size) -> u64) -> Option<Family> {
        // Among few queues this takes each. Among many it takes a sample, evenly over their ids.
        let (mut after, last) = (0, *self.queues.last_key_value()?.0);
        let is_few = self.queues.len() as u64 <= SAMPLE;
        let span = last - self.queues.iter().next()?.0;
        let gap = if is_few { 0 } else { span / SAMPLE.cast_signed() };
        let (mut sums, mut seen) = (BTreeMap::<&str, u64>::new(), 0);
        while let Some((id, queue)) = self.queues.after(after).next() {
            let held = bytes(queue.size());
            (after, seen) = (id + gap, seen + 1_u64);
            let Name::Text(name) = &queue.name else { continue };
            let pairs = name.chars().zip(name.char_indices().skip(1));
            let ends = pairs.filter(|(one, (_, next))| {
                !one.is_alphanumeric() || one.is_alphabetic() && next.is_numeric()
            });
            for (_, (end, _)) in ends.take(PREFIXES) {
                *sums.entry(name.split_at(end).0).or_default() += held;
            }
        }
        let (widest, most) = sums.iter().max_by_key(|(_, sum)| **sum)?;
        let close =
            sums.iter().filter(|(it, sum)| it.starts_with(*widest) && **sum >= most / 4 * 3);
        let (prefix, sum) = close.max_by_key(|(prefix, _)| prefix.len())?;
        // By count, not by bytes: large queues that the sample misses are not this prefix's.
        let held = (u128::from(*sum) * self.queues.len() as u128).checked_div(seen.into())?;
        Some(((*prefix).to_owned(), u64::try_from(held).ok()?.min(bytes(self.size))))
    }

    /// Whether small queues take pushes, even if the memory is full for large ones.
    pub(crate) fn small_queues_fit_memory(&self) -> bool {
        self.admission().admits_small_queues()
    }

    /// The length of the bodies and headers of all queues, in bytes. A body that several queues share counts once.
    pub(crate) fn payload(&self) -> u64 {
        match self.bodies.saved_bytes {
            0 => self.size.payload,
            // A body's length has its options too, so the difference alone can be too low.
            saved => self.size.payload.saturating_sub(saved).max(self.bodies.bytes()),
        }
    }

    fn holder(&self, id: QueueId, bytes: u64) -> Option<Holder> {
        let queue = self.queues.get(&id)?;
        let (items, letters) = (queue.counts(), queue.estimate(|it| it.source().is_some().into()));
        Some(Holder {
            name: queue.name.clone(),
            items,
            paused: queue.settings().paused,
            bytes,
            parent: None,
            held_for: (letters > 0 && 2 * letters >= items.iter().sum())
                .then_some(HeldFor::DeadLetters),
        })
    }
}
