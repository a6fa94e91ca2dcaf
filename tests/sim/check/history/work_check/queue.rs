//! What is known of a queue and of its items.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};

use crate::check::history::work::{Back, Body};

/// What is known of an item.
#[derive(Debug)]
pub(super) struct Item {
    pub(super) queue: usize,
    /// None until an answer gives it; `QPush` does not.
    pub(super) id: Option<u64>,
    pub(super) body: Body,
    /// The call that pushed it, and its position among all items of its queue whose push was answered.
    pub(super) push: Option<(usize, u64)>,
    /// The call that ended it.
    pub(super) end: Option<usize>,
    /// Its last hand-out.
    pub(super) handed: Option<HandOut>,
    /// Since when it is ready for sure, unless a call of unknown outcome took it.
    pub(super) ready: Option<Mark>,
    /// The answer that missed the item, and how. It is proven wrong if the item appears later.
    pub(super) missed: Option<(usize, Missed)>,
    /// It exists for sure while this is the epoch of its queue.
    pub(super) epoch: u64,
}

/// How an answer missed an item.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Missed {
    /// The queue was said to have nothing to hand out.
    Empty,
    /// A later item was handed out first.
    Overtaken,
    /// It was not in a list that has all items.
    Unlisted,
}

/// A moment in the order, as far as hand-outs tell it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Mark {
    /// The sequence at which something became so.
    pub(super) sequence: u64,
    /// How many hand-outs are known up to then.
    pub(super) handed: usize,
    /// When at the latest it was so.
    pub(super) latest: u64,
}

/// A hand-out.
#[derive(Clone, Copy, Debug)]
pub(super) struct HandOut {
    pub(super) lease: u64,
    /// The answer that had it.
    pub(super) call: usize,
    /// The moment after it.
    pub(super) mark: Mark,
    pub(super) attempts: u64,
    /// How long the lease lasts when it starts again.
    pub(super) lasts: u64,
    /// No other worker can get the item before this time.
    pub(super) until: u64,
    /// What became of the item, if it was given back.
    pub(super) back: Option<Back>,
    /// Whether it was made ready since by RetryItems, or may have been.
    pub(super) retried: bool,
}

/// What is known of a queue.
#[derive(Debug)]
pub(super) struct KnownQueue {
    /// The items that exist, as far as is known, by id; and those whose ids nobody has told.
    pub(super) live: BTreeMap<u64, usize>,
    pub(super) unnamed: BTreeSet<usize>,
    /// The item of each integer; none if there were several.
    pub(super) integers: HashMap<i64, Option<usize>>,
    /// Whether items were pushed whose bodies nobody told.
    pub(super) is_opaque: bool,
    /// The ready items in the order in which they became ready, each with that sequence: first those that were never handed
    /// out, then the others. Some entries are stale.
    pub(super) fresh: VecDeque<(usize, u64)>,
    pub(super) returned: VecDeque<(usize, u64)>,
    /// Increases when unidentified items may have ended.
    pub(super) epoch: u64,
    /// How many items exist for sure.
    pub(super) sure: u64,
    /// How many items were pushed by calls that were answered.
    pub(super) pushed: u64,
    /// How many items appeared without a known push.
    pub(super) strangers: u64,
    /// The highest id that anybody told.
    pub(super) last_id: u64,
    /// Whether it hands out nothing, if that is known.
    pub(super) paused: Option<bool>,
    /// Whether it was paused at any time.
    pub(super) was_paused: bool,
    /// It may have items from before the history, with ids below this one.
    pub(super) before: Option<u64>,
    /// Whether it is known to have no schedule, and no limits, from before the history.
    pub(super) lacks_schedules: bool,
    pub(super) lacks_limits: bool,
    /// The sequence of the last retry of unidentified dead items.
    pub(super) retried: u64,
}

impl KnownQueue {
    /// `before`: see there.
    pub(super) fn new(before: Option<u64>) -> Self {
        Self {
            live: BTreeMap::new(),
            unnamed: BTreeSet::new(),
            integers: HashMap::new(),
            is_opaque: false,
            fresh: VecDeque::new(),
            returned: VecDeque::new(),
            epoch: 1,
            sure: 0,
            pushed: 0,
            strangers: 0,
            last_id: 0,
            paused: before.is_none().then_some(false),
            was_paused: false,
            before,
            lacks_schedules: before.is_none(),
            lacks_limits: before.is_none(),
            retried: 0,
        }
    }

    /// How many items it has at most, as far as is known.
    pub(super) fn most(&self) -> u64 {
        (self.live.len() + self.unnamed.len()) as u64
    }

    /// It was made during the history.
    pub(super) fn is_made(&mut self) {
        self.is_new();
        (self.lacks_schedules, self.lacks_limits) = (true, true);
    }

    /// It is known to have no items of before.
    pub(super) fn is_new(&mut self) {
        self.before = None;
        self.paused.get_or_insert(false);
    }
}
