use std::collections::BTreeMap;
use std::sync::Arc;

use super::*;
use crate::test_tools::Random;

fn number(random: &mut Random) -> u64 {
    random.next() >> random.below(64)
}

fn text(random: &mut Random) -> Arc<str> {
    let letter = |random: &mut Random| ['\0', 'a', 'b', 'é', '\u{10ffff}'][random.index(5)];
    (0..random.below(4)).map(|_| letter(random)).collect::<String>().into()
}

#[test]
fn packed_values_compare_as_they_do_and_come_back() {
    let mut random = Random::new(1);
    let mut any = || {
        let rank = [i8::MIN, -1, 0, 9][random.index(4)];
        (text(&mut random), rank, random.below(2) == 0, number(&mut random))
    };
    for _ in 0..20_000 {
        let (one, other) = (any(), any());
        assert_eq!(packed(&one).cmp(&packed(&other)), one.cmp(&other), "{one:?} {other:?}");
        assert_eq!(unpacked::<(Arc<str>, i8, bool, u64)>(&packed(&one)), one);
    }
}

#[test]
fn pages_do_not_show_and_a_clone_stays_as_it_was() {
    for seed in 0..8 {
        let mut random = Random::new(seed);
        let (mut pages, mut model) = (Pages::default(), BTreeMap::<Vec<u8>, Vec<u8>>::new());
        let mut clone = (pages.clone(), model.clone());
        for step in 0..6_000 {
            // Rising keys, or any; and phases in which the map grows or shrinks.
            let key = packed(&if seed % 2 == 0 {
                step - random.below(step.min(40) + 1)
            } else {
                random.below(900)
            })
            .to_vec();
            if random.below(10) < [2, 7][(step / 1_000 % 2) as usize] {
                let key = model
                    .range(key.clone()..)
                    .chain(&model)
                    .next()
                    .map_or(key, |(key, _)| key.clone());
                assert_eq!(pages.remove(&key), model.remove(&key).is_some());
            } else {
                let length = if random.below(20) == 0 {
                    [254, 255, 256, 4_000][random.index(4)]
                } else {
                    random.index(30)
                };
                let value = vec![step as u8; length];
                assert_eq!(pages.insert(&key, &value), model.insert(key, value).is_none());
            }
            let key = packed(&random.below(step + 2)).to_vec();
            assert_eq!(pages.len(), model.len() as u64);
            assert_eq!(pages.get(&key), model.get(&key).map(|value| &**value));
            assert_eq!(pages.first(), model.iter().map(slices).next());
            assert_eq!(pages.last_below(&key), model.range(..key.clone()).map(slices).next_back());
            assert!(
                pages.iter_from(&key).take(5).eq(model.range(key.clone()..).map(slices).take(5))
            );
            if step % 300 == 0 {
                assert!(clone.0.iter_from(&[]).eq(clone.1.iter().map(slices)), "seed {seed}");
                clone = (pages.clone(), model.clone());
            }
        }
    }
}

fn slices<'a>((key, value): (&'a Vec<u8>, &'a Vec<u8>)) -> (&'a [u8], &'a [u8]) {
    (key, value)
}

#[test]
fn a_prefix_finds_only_its_own_entries() {
    let mut table = Table::<(Arc<str>, u64)>::default();
    for (name, id) in [("a", 9), ("ab", 1), ("ab", 300), ("ab\0", 2), ("b", 3)] {
        table.insert(&(name.into(), id), &());
    }
    assert!(table.under(&"ab".into()).map(|(id, ())| id).eq([1, 300]));
    assert_eq!(table.last_under(&"ab".into(), &u64::MAX), Some((300, ())));
    assert_eq!(table.last_under(&"aa".into(), &u64::MAX), None);
    assert_eq!(table.first_prefix(), Some("a".into()));
}

/// How much memory a table of so many bytes of entries takes, in percent of those.
fn overhead(fill: impl Fn(&mut Pages)) -> i64 {
    let mut bytes = 0;
    let taken = allocation_counter::measure(|| {
        let mut pages = Pages::default();
        fill(&mut pages);
        bytes = pages.iter_from(&[]).map(|(key, value)| 2 + key.len() + value.len()).sum();
        std::mem::forget(pages);
    });
    100 * (taken.bytes_current + 8 * taken.count_current) / bytes as i64 - 100
}

#[test]
fn pages_stay_dense() {
    let rising = |pages: &mut Pages| {
        (0..20_000_u64).for_each(|id| assert!(pages.insert(&packed(&id), &[0; 40])))
    };
    assert!(overhead(rising) <= 7);
    let any = |pages: &mut Pages| {
        let mut random = Random::new(1);
        (0..20_000).for_each(|_| assert!(pages.insert(&packed(&random.next()), &[])));
    };
    assert!(overhead(any) <= 12);
    let tenth = |pages: &mut Pages| {
        rising(pages);
        (0..20_000_u64)
            .rev()
            .filter(|id| id % 10 > 0)
            .for_each(|id| assert!(pages.remove(&packed(&id))));
    };
    assert!(overhead(tenth) <= 18);
}
