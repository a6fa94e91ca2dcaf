//! The nodes of a tree. All leaves have the same depth.

use std::borrow::Borrow;
use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::sync::Arc;

/// A node with so many entries or children is split.
pub(super) const FULL: usize = 32;
/// A node with fewer is joined to a neighbour, unless it is the root.
pub(super) const LEAST: usize = FULL / 4;

/// A node, and a key that is above all keys before that node and above none in it. The leftmost nodes can have any key.
type Child<K, V> = (K, Arc<Node<K, V>>);

#[derive(Clone, Debug)]
pub(super) enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Inner(Vec<Child<K, V>>),
}

impl<K, V> Default for Node<K, V> {
    fn default() -> Self {
        Self::Leaf(Vec::new())
    }
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    /// How many entries or children it has.
    pub(super) fn width(&self) -> usize {
        match self {
            Self::Leaf(entries) => entries.len(),
            Self::Inner(children) => children.len(),
        }
    }

    pub(super) fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&(K, V)>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => entries.get(find(entries, key).ok()?),
            Self::Inner(children) => children[child_for(children, key)].1.get(key),
        }
    }

    pub(super) fn last(&self) -> Option<&(K, V)> {
        match self {
            Self::Leaf(entries) => entries.last(),
            Self::Inner(children) => children.last()?.1.last(),
        }
    }

    pub(super) fn last_through(&self, key: &K) -> Option<&(K, V)> {
        match self {
            Self::Leaf(entries) => entries[..count_through(entries, key)].last(),
            Self::Inner(children) => {
                let earlier = &children[..=child_for(children, key)];
                earlier.iter().rev().find_map(|(_, child)| child.last_through(key))
            }
        }
    }

    /// The first entry within a bound, and the rest of its leaf. Empty if there is none.
    pub(super) fn leaf_from<Q: Ord + ?Sized>(&self, from: Bound<&Q>) -> &[(K, V)]
    where
        K: Borrow<Q>,
    {
        match (self, from) {
            (Self::Leaf(entries), Unbounded) => entries,
            (Self::Leaf(entries), Excluded(key)) => &entries[count_through(entries, key)..],
            (Self::Leaf(entries), Included(key)) => {
                let (Ok(at) | Err(at)) = find(entries, key);
                &entries[at..]
            }
            (Self::Inner(children), Unbounded) => children[0].1.leaf_from(from),
            (Self::Inner(children), Included(key) | Excluded(key)) => {
                let later = children[child_for(children, key)..].iter();
                let mut leaves = later.map(|(_, child)| child.leaf_from(from));
                leaves.find(|leaf| !leaf.is_empty()).unwrap_or_default()
            }
        }
    }

    pub(super) fn get_mut<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<&mut V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => {
                let at = find(entries, key).ok()?;
                Some(&mut entries[at].1)
            }
            Self::Inner(children) => {
                let at = child_for(children, key);
                Arc::make_mut(&mut children[at].1).get_mut(key)
            }
        }
    }

    pub(super) fn change_all(&mut self, change: &mut impl FnMut(&mut V)) {
        match self {
            Self::Leaf(entries) => entries.iter_mut().for_each(|(_, value)| change(value)),
            Self::Inner(children) => {
                children.iter_mut().for_each(|(_, child)| Arc::make_mut(child).change_all(change));
            }
        }
    }

    /// This can leave the node full. Its parent then splits it.
    pub(super) fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Self::Leaf(entries) => match find(entries, &key) {
                Ok(at) => Some(std::mem::replace(&mut entries[at].1, value)),
                Err(at) => {
                    entries.insert(at, (key, value));
                    None
                }
            },
            Self::Inner(children) => {
                let at = child_for(children, &key);
                let old = Arc::make_mut(&mut children[at].1).insert(key, value);
                Self::split_if_full(children, at);
                old
            }
        }
    }

    /// This can leave the node too narrow. Its parent then joins it to another.
    pub(super) fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            Self::Leaf(entries) => {
                let at = find(entries, key).ok()?;
                Some(take(entries, at).1)
            }
            Self::Inner(children) => {
                let at = child_for(children, key);
                let value = Arc::make_mut(&mut children[at].1).remove(key)?;
                if children[at].1.width() < LEAST {
                    Self::join_next(children, at.saturating_sub(1));
                }
                Some(value)
            }
        }
    }

    /// A full root becomes the parent of its halves.
    pub(super) fn deepen_if_full(&mut self) {
        if self.width() >= FULL {
            let mut children = vec![std::mem::take(self).into_child()];
            Self::split_if_full(&mut children, 0);
            *self = Self::Inner(children);
        }
    }

    fn split_if_full(children: &mut Vec<Child<K, V>>, at: usize) {
        if children[at].1.width() >= FULL {
            let back = match Arc::make_mut(&mut children[at].1) {
                Self::Leaf(entries) => Self::Leaf(halve(entries)),
                Self::Inner(children) => Self::Inner(halve(children)),
            };
            children.insert(at + 1, back.into_child());
        }
    }

    fn join_next(children: &mut Vec<Child<K, V>>, at: usize) {
        let (_, next) = take(children, at + 1);
        match (Arc::make_mut(&mut children[at].1), Arc::unwrap_or_clone(next)) {
            (Self::Leaf(front), Self::Leaf(back)) => front.extend(back),
            (Self::Inner(front), Self::Inner(back)) => front.extend(back),
            _ => unreachable!("all leaves have the same depth"),
        }
        Self::split_if_full(children, at);
    }

    fn into_child(self) -> Child<K, V> {
        let key = match &self {
            Self::Leaf(entries) => entries[0].0.clone(),
            Self::Inner(children) => children[0].0.clone(),
        };
        (key, Arc::new(self))
    }
}

fn find<K: Borrow<Q>, Q: Ord + ?Sized, T>(pairs: &[(K, T)], key: &Q) -> Result<usize, usize> {
    pairs.binary_search_by(|(other, _)| other.borrow().cmp(key))
}

fn count_through<K: Borrow<Q>, Q: Ord + ?Sized, T>(pairs: &[(K, T)], key: &Q) -> usize {
    pairs.partition_point(|(other, _)| other.borrow() <= key)
}

/// The child in which a key is or belongs.
fn child_for<K: Borrow<Q>, Q: Ord + ?Sized, T>(children: &[(K, T)], key: &Q) -> usize {
    count_through(&children[1..], key)
}

/// Gives the second half. Most keys rise, so the first half keeps no spare capacity.
fn halve<T>(all: &mut Vec<T>) -> Vec<T> {
    let front = all.drain(..all.len() / 2).collect();
    let mut back = std::mem::replace(all, front);
    back.shrink_to(FULL);
    back
}

/// Removes an element. The counted sizes of the state assume that nodes are about half full or more.
fn take<T>(all: &mut Vec<T>, at: usize) -> T {
    let element = all.remove(at);
    if all.capacity() > (2 * all.len()).max(LEAST) {
        all.shrink_to(all.len() + 1);
    }
    element
}
