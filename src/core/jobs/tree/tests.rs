use std::collections::BTreeMap;
use std::ops::Bound::Included;

use super::node::{FULL, LEAST};
use super::*;
use crate::test_tools::Random;

/// Checks the shape and the spare capacity below a node. Gives its height.
fn height(node: &Node<u64, u64>, least: usize) -> usize {
    assert!((least..FULL).contains(&node.width()));
    match node {
        Node::Leaf(entries) => {
            assert!(entries.capacity() <= (2 * entries.len()).max(LEAST));
            1
        }
        Node::Inner(children) => {
            let heights: Vec<_> = children.iter().map(|(_, child)| height(child, LEAST)).collect();
            assert!(heights.len() > 1 && heights.iter().all(|it| *it == heights[0]));
            heights[0] + 1
        }
    }
}

#[test]
fn it_answers_as_a_btree_map_does_and_its_clones_never_change() {
    const STEPS: u64 = 12_000;
    for seed in 0..6 {
        let mut random = Random::new(seed);
        let (mut tree, mut model) = (Tree::default(), BTreeMap::new());
        let (mut clones, mut highest) = (Vec::new(), 0);
        for step in 0..STEPS {
            let any = random.below(STEPS);
            let present = model.range(any..).next().map_or(any, |(key, _)| *key);
            let new = [any, step, STEPS - step][seed as usize % 3];
            let grows = step % (STEPS / 2) < STEPS / 4;
            match random.below(10) {
                0 => assert_eq!(tree.pop_first(), model.pop_first()),
                1 => assert_eq!(tree.remove(&any), model.remove(&any)),
                2 => {
                    *tree.get_or_default(&present) += 1;
                    *model.entry(present).or_default() += 1;
                }
                _ if grows => assert_eq!(tree.insert(new, step), model.insert(new, step)),
                _ => assert_eq!(tree.remove(&present), model.remove(&present)),
            }
            let key = (present + 1).saturating_sub(random.below(3));
            assert_eq!((tree.len(), tree.get(&key)), (model.len(), model.get(&key)));
            assert_eq!(tree.last_key_value(), model.last_key_value());
            assert_eq!(tree.last_through(&key), model.range(..=key).next_back());
            for from in [Included(&key), Excluded(&key)] {
                assert!(tree.iter_from(from).take(3).eq(model.range((from, Unbounded)).take(3)));
            }
            if step % 200 == 0 {
                highest = highest.max(tree.root.as_ref().map_or(0, |root| height(root, 1)));
                clones.push((tree.clone(), model.clone()));
            }
            if step % 1_000 == 0 {
                tree.change_all(|value| *value += 1);
                model.values_mut().for_each(|value| *value += 1);
            }
        }
        while tree.pop_first().is_some() {}
        assert!(highest >= 3 && tree.root.is_none(), "seed {seed}");
        assert!(clones.iter().all(|(tree, model)| tree.iter().eq(model)), "seed {seed}");
    }
}
