//! Sorted maps and sets whose clones share their memory.
//!
//! A clone takes constant time. A change then copies only the nodes on the path to its entry. So an image of the state costs
//! the replica no more with a million queues than with one. Methods that `BTreeMap` has too mean the same here.

mod node;
mod set;
#[cfg(test)]
mod tests;

use std::borrow::Borrow;
use std::ops::Bound::{self, Excluded, Unbounded};
use std::sync::Arc;

use self::node::Node;
pub(crate) use self::set::TreeSet;

/// A copy-on-write B+ tree. An empty one allocates nothing.
#[derive(Clone, Debug)]
pub(crate) struct Tree<K, V> {
    root: Option<Arc<Node<K, V>>>,
    len: usize,
}

impl<K, V> Default for Tree<K, V> {
    fn default() -> Self {
        Self { root: None, len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone + PartialEq> PartialEq for Tree<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.iter().eq(other.iter())
    }
}

impl<K: Ord + Clone, V: Clone> Tree<K, V> {
    pub(crate) fn len(&self) -> usize {
        self.len
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub(crate) fn get_key_value<Q: Ord + ?Sized>(&self, key: &Q) -> Option<(&K, &V)>
    where
        K: Borrow<Q>,
    {
        self.root.as_ref()?.get(key).map(parts)
    }

    pub(crate) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        self.get_key_value(key).map(|(_, value)| value)
    }

    pub(crate) fn contains_key<Q: Ord + ?Sized>(&self, key: &Q) -> bool
    where
        K: Borrow<Q>,
    {
        self.get(key).is_some()
    }

    pub(crate) fn first_key_value(&self) -> Option<(&K, &V)> {
        self.root.as_ref()?.leaf_from::<K>(Unbounded).first().map(parts)
    }

    pub(crate) fn last_key_value(&self) -> Option<(&K, &V)> {
        self.root.as_ref()?.last().map(parts)
    }

    /// The last entry whose key is at most this one.
    pub(crate) fn last_through(&self, key: &K) -> Option<(&K, &V)> {
        self.root.as_ref()?.last_through(key).map(parts)
    }

    /// The entries from a bound on.
    pub(crate) fn iter_from<Q: Ord + ?Sized>(
        &self,
        from: Bound<&Q>,
    ) -> impl Iterator<Item = (&K, &V)> + use<'_, K, V, Q>
    where
        K: Borrow<Q>,
    {
        let root = self.root.as_deref();
        let (mut leaf, mut given) = (root.map(|it| it.leaf_from(from)).unwrap_or_default(), 0);
        std::iter::from_fn(move || {
            if given == leaf.len() {
                // Shared leaves cannot point to their neighbours.
                (leaf, given) = (root?.leaf_from::<K>(Excluded(&leaf.last()?.0)), 0);
            }
            let entry = leaf.get(given)?;
            given += 1;
            Some(parts(entry))
        })
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&K, &V)> {
        self.iter_from::<K>(Unbounded)
    }

    pub(crate) fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub(crate) fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    pub(crate) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        Arc::make_mut(self.root.as_mut()?).get_mut(key)
    }

    /// The value of a key, which gets the default if it is new.
    pub(crate) fn get_or_default(&mut self, key: &K) -> &mut V
    where
        V: Default,
    {
        if !self.contains_key(key) {
            self.insert(key.clone(), V::default());
        }
        self.get_mut(key).expect("it was just inserted")
    }

    /// Changes every value. Afterwards the tree shares nothing.
    pub(crate) fn change_all(&mut self, mut change: impl FnMut(&mut V)) {
        if let Some(root) = &mut self.root {
            Arc::make_mut(root).change_all(&mut change);
        }
    }

    pub(crate) fn insert(&mut self, key: K, value: V) -> Option<V> {
        let root = Arc::make_mut(self.root.get_or_insert_default());
        let old = root.insert(key, value);
        root.deepen_if_full();
        self.len += usize::from(old.is_none());
        old
    }

    pub(crate) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        let root = Arc::make_mut(self.root.as_mut()?);
        let value = root.remove(key)?;
        self.len -= 1;
        match root {
            Node::Leaf(entries) if entries.is_empty() => self.root = None,
            Node::Inner(children) if children.len() == 1 => {
                self.root = children.pop().map(|(_, child)| child);
            }
            _ => {}
        }
        Some(value)
    }

    pub(crate) fn pop_first(&mut self) -> Option<(K, V)> {
        let key = self.first_key_value()?.0.clone();
        self.remove(&key).map(|value| (key, value))
    }
}

fn parts<K, V>((key, value): &(K, V)) -> (&K, &V) {
    (key, value)
}
