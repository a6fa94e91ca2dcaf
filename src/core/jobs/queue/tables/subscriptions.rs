//! Which queues subscribe to which topics.

use std::collections::BTreeMap;
use std::ops::Bound::Excluded;

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::core::jobs::tree::Tree;
use crate::model::operation::QueueId;
use crate::model::operation::work::TopicPattern;

/// Queues, and whether each is lossy.
pub(in crate::core::jobs::queue) type Subscribers = BTreeMap<QueueId, bool>;

#[derive(Clone, Debug, Default)]
pub(in crate::core::jobs::queue) struct Subscriptions {
    /// Whether each is lossy.
    all: Tree<(QueueId, TopicPattern), bool>,
    /// The same by the names of topics, and by what they begin with.
    by_name: Tree<Box<str>, Subscribers>,
    by_prefix: Tree<Box<str>, Subscribers>,
    size: Size,
}

impl Subscriptions {
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        self.size
    }

    pub(in crate::core::jobs::queue) fn len(&self) -> usize {
        self.all.len()
    }

    pub(in crate::core::jobs::queue) fn has(&self, id: QueueId, pattern: &TopicPattern) -> bool {
        self.all.contains_key(&(id, pattern.clone()))
    }

    /// The subscriptions that sort after this one.
    pub(in crate::core::jobs::queue) fn after(
        &self,
        after: (QueueId, TopicPattern),
    ) -> impl Iterator<Item = (QueueId, &TopicPattern, bool)> {
        let later = self.all.iter_from(Excluded(&after));
        later.map(|((queue, pattern), lossy)| (*queue, pattern, *lossy))
    }

    /// Those of a queue, and whether each is lossy.
    pub(in crate::core::jobs::queue) fn of(
        &self,
        id: QueueId,
    ) -> impl Iterator<Item = (&TopicPattern, bool)> {
        let from = (!self.all.is_empty()).then(|| self.after((id, TopicPattern::lowest())));
        let its = from.into_iter().flatten().take_while(move |(queue, ..)| *queue == id);
        its.map(|(_, pattern, lossy)| (pattern, lossy))
    }

    /// The queues that get a topic's items. One is lossy only if all its subscriptions that match are.
    pub(in crate::core::jobs::queue) fn subscribers(&self, topic: &str) -> Subscribers {
        let prefixes = (0..=topic.len()).filter_map(|end| self.by_prefix.get(topic.get(..end)?));
        let mut all = Subscribers::new();
        for (queue, lossy) in prefixes.chain(self.by_name.get(topic)).flatten() {
            *all.entry(*queue).or_insert(true) &= lossy;
        }
        all
    }

    /// Adds or changes one. Returns whether it is new.
    pub(in crate::core::jobs::queue) fn put(
        &mut self,
        id: QueueId,
        pattern: &TopicPattern,
        lossy: bool,
    ) -> bool {
        let (index, key) = self.index_of(pattern);
        index.get_or_default(&key.into()).insert(id, lossy);
        let is_new = self.all.insert((id, pattern.clone()), lossy).is_none();
        if is_new {
            self.size += Size::of_subscription(pattern);
        }
        is_new
    }

    /// Returns whether there was one.
    pub(in crate::core::jobs::queue) fn remove(
        &mut self,
        id: QueueId,
        pattern: &TopicPattern,
    ) -> bool {
        if self.all.remove(&(id, pattern.clone())).is_none() {
            return false;
        }
        self.size -= Size::of_subscription(pattern);
        let (index, key) = self.index_of(pattern);
        if index.get_mut(key).is_some_and(|its| its.remove(&id).is_some() && its.is_empty()) {
            index.remove(key);
        }
        true
    }

    /// Gives how many the queue had.
    pub(in crate::core::jobs::queue) fn remove_all_of(&mut self, id: QueueId) -> u64 {
        let patterns: Vec<_> = self.of(id).map(|(pattern, _)| pattern.clone()).collect();
        patterns.iter().map(|pattern| u64::from(self.remove(id, pattern))).sum()
    }

    fn index_of<'a>(
        &mut self,
        pattern: &'a TopicPattern,
    ) -> (&mut Tree<Box<str>, Subscribers>, &'a str) {
        match pattern.prefix() {
            Some(prefix) => (&mut self.by_prefix, prefix),
            None => (&mut self.by_name, pattern.as_str()),
        }
    }

    /// Adds nothing if there are none.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        for ((queue, pattern), lossy) in self.all.iter() {
            digest.add(queue.cast_unsigned() << 1 | u64::from(*lossy));
            digest.add_bytes(pattern.as_str().as_bytes());
        }
    }
}
