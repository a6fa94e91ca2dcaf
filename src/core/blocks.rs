//! A long list in blocks.

use std::collections::VecDeque;
use std::sync::Arc;

/// Elements in the order in which they were appended. It takes at most 4 times their size in memory, plus about 200 bytes.
///
/// One long `VecDeque` has two problems: it never releases memory by itself, and it moves all elements at once when it grows
/// or shrinks (measured: 20 to 100 ms for 20 million numbers), which would stall the whole replica. So this is a list of
/// blocks, and each shrinks when it has become mostly empty.
///
/// A clone shares all blocks but the first, until they change.
#[derive(Clone, Debug)]
pub(crate) struct Blocks<T> {
    /// The first elements. It is empty only if the whole list is.
    head: VecDeque<T>,
    /// The blocks that follow, each of `BLOCK` elements, the last of 1 to `BLOCK`.
    rest: VecDeque<Arc<VecDeque<T>>>,
}

impl<T> Default for Blocks<T> {
    fn default() -> Self {
        Self { head: VecDeque::new(), rest: VecDeque::new() }
    }
}

impl<T: Clone> Blocks<T> {
    /// How many elements a block has: 32 KB at most, moved in microseconds, and few blocks for a long list. A power of 2,
    /// as a `VecDeque` grows.
    const BLOCK: usize = 1 << ((32 << 10) / size_of::<T>()).ilog2();

    /// How many there are.
    pub(crate) fn len(&self) -> usize {
        let rest =
            self.rest.back().map_or(0, |last| (self.rest.len() - 1) * Self::BLOCK + last.len());
        self.head.len() + rest
    }

    /// The element at this index.
    pub(crate) fn get(&self, index: usize) -> Option<&T> {
        match index.checked_sub(self.head.len()) {
            None => self.head.get(index),
            Some(index) => self.rest.get(index / Self::BLOCK)?.get(index % Self::BLOCK),
        }
    }

    /// All elements, the first one first.
    pub(crate) fn iter(&self) -> impl Iterator<Item = &T> {
        self.head.iter().chain(self.rest.iter().flat_map(|block| block.iter()))
    }

    /// Splits off the elements from this index on. The index is at most the length.
    pub(crate) fn split_off(&mut self, index: usize) -> Self {
        let Some(index) = index.checked_sub(self.head.len()) else {
            let (head, rest) = (self.head.split_off(index), std::mem::take(&mut self.rest));
            shrink(&mut self.head);
            return Self { head, rest };
        };
        let mut rest = self.rest.split_off(index / Self::BLOCK);
        let mut before = Arc::unwrap_or_clone(rest.pop_front().unwrap_or_default());
        let head = before.split_off(index % Self::BLOCK);
        // The part that is split off gets new buffers. The part that stays would keep the capacity of the whole.
        shrink(&mut self.rest);
        shrink(&mut before);
        if !before.is_empty() {
            self.rest.push_back(Arc::new(before));
        }
        Self { head, rest }
    }

    /// Appends an element.
    pub(crate) fn push_back(&mut self, element: T) {
        let tail = self.rest.back_mut().map_or(&mut self.head, Arc::make_mut);
        if tail.len() < Self::BLOCK {
            tail.push_back(element);
        } else {
            self.rest.push_back(Arc::new(VecDeque::from([element])));
        }
    }

    /// Removes the first element.
    pub(crate) fn pop_front(&mut self) -> Option<T> {
        let element = self.head.pop_front();
        if self.head.is_empty()
            && let Some(next) = self.rest.pop_front()
        {
            self.head = Arc::unwrap_or_clone(next);
            shrink(&mut self.rest);
        } else {
            shrink(&mut self.head);
        }
        element
    }

    /// Removes the last element.
    pub(crate) fn pop_back(&mut self) -> Option<T> {
        let Some(tail) = self.rest.back_mut().map(Arc::make_mut) else {
            let element = self.head.pop_back();
            shrink(&mut self.head);
            return element;
        };
        let element = tail.pop_back();
        if tail.is_empty() {
            self.rest.pop_back();
            shrink(&mut self.rest);
        } else {
            shrink(tail);
        }
        element
    }
}

/// The capacity that a nearly empty buffer can keep: the initial capacity of a `VecDeque`.
const LEAST_CAPACITY: usize = 4;

/// Shrinks a buffer that is less than a quarter full to half full. It moves no more elements than must be removed or
/// appended before the next move, so a removal costs O(1) amortised.
fn shrink<T>(elements: &mut VecDeque<T>) {
    let length = elements.len();
    if elements.capacity() > LEAST_CAPACITY.max(4 * length) {
        elements.shrink_to(LEAST_CAPACITY.max(2 * length));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    const BLOCK: usize = Blocks::<i64>::BLOCK;

    /// What the elements take on the heap.
    fn heap(blocks: &Blocks<i64>) -> usize {
        let slots: usize = blocks.rest.iter().map(|block| block.capacity()).sum();
        let list = blocks.rest.capacity() * size_of::<usize>()
            + blocks.rest.len() * (16 + size_of::<VecDeque<i64>>());
        (blocks.head.capacity() + slots) * size_of::<i64>() + list
    }

    /// Asserts that the heap is at most 4 times the elements' size, and that no block is slow to move. Visits every block.
    fn assert_bounds(blocks: &Blocks<i64>) {
        let most = 4 * size_of::<i64>() * blocks.len() + 160;
        assert!(heap(blocks) <= most, "{} bytes for {}", heap(blocks), blocks.len());
        let all = blocks.rest.iter().map(|block| &**block).chain([&blocks.head]);
        assert!(all.map(VecDeque::capacity).max() <= Some(2 * BLOCK));
    }

    #[test]
    fn memory_follows_the_length() {
        for pop in [Blocks::pop_front, Blocks::pop_back] {
            let mut blocks = Blocks::default();
            for element in 0..100_000 {
                blocks.push_back(element);
                assert_bounds(&blocks);
            }
            for _ in 0..100_000 {
                assert!(pop(&mut blocks).is_some());
                assert_bounds(&blocks);
            }
            assert_eq!((pop(&mut blocks), blocks.len()), (None, 0));
            assert_bounds(&blocks);
        }
    }

    #[test]
    fn blocks_do_not_show() {
        let mut random = Random::new(1);
        let (mut blocks, mut model) = (Blocks::default(), VecDeque::new());
        for _ in 0..300 {
            let kind = random.below(4);
            if random.below(4) == 0 {
                let index = random.index(model.len() + 1);
                let (end, model_end) = (blocks.split_off(index), model.split_off(index));
                assert!(end.iter().eq(&model_end) && blocks.iter().eq(&model));
                assert_eq!(end.len(), model_end.len());
                assert_bounds(&end);
                assert_bounds(&blocks);
                (blocks, model) =
                    if random.below(2) == 0 { (end, model_end) } else { (blocks, model) };
            }
            for _ in 0..random.below(3 * BLOCK as u64) {
                match kind {
                    0 => assert_eq!(blocks.pop_front(), model.pop_front()),
                    1 => assert_eq!(blocks.pop_back(), model.pop_back()),
                    _ => {
                        let element = random.next().cast_signed();
                        blocks.push_back(element);
                        model.push_back(element);
                    }
                }
                assert_eq!(blocks.len(), model.len());
                let index = usize::try_from(random.below(model.len() as u64 + 2)).unwrap();
                assert_eq!(blocks.get(index), model.get(index));
            }
            assert!(blocks.iter().eq(&model));
            assert_bounds(&blocks);
        }
    }

    /// Counts the elements that are moved to a smaller buffer: no more than there were calls.
    #[test]
    fn shrinking_costs_constant_time_in_the_long_run() {
        let mut random = Random::new(2);
        let mut elements = VecDeque::new();
        let (mut calls, mut moved) = (0, 0);
        for _ in 0..400 {
            let push = random.below(2) == 0;
            for _ in 0..random.below(2_000) {
                if push {
                    elements.push_back(1);
                } else {
                    elements.pop_front();
                }
                let capacity = elements.capacity();
                shrink(&mut elements);
                calls += 1;
                moved += if elements.capacity() < capacity { elements.len() } else { 0 };
                assert!(elements.capacity() <= LEAST_CAPACITY.max(4 * elements.len()));
            }
        }
        assert!(moved > 0 && moved <= calls, "{moved} elements moved in {calls} calls");
    }
}
