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
        // Keys differ within their heads, or only behind them.
        let prefix: Arc<str> = "k".repeat([0, 12, 14, 40][seed as usize / 2]).into();
        let key = |id: u64| packed(&(prefix.clone(), id));
        let (mut pages, mut model) = (Pages::default(), BTreeMap::<u64, Vec<u8>>::new());
        let mut clone = (pages.clone(), model.clone());
        for step in 0..6_000 {
            // Rising keys, or any; and phases in which the map grows or shrinks.
            let id = if seed % 2 == 0 {
                step - random.below(step.min(40) + 1)
            } else {
                random.below(900)
            };
            let near = model.range(id..).chain(&model).next().map_or(id, |(id, _)| *id);
            let length = if random.below(20) == 0 {
                [255, 4_000, 33_000, 65_500, 70_000][random.index(5)]
            } else {
                random.index(30)
            };
            let value = vec![step as u8; length];
            match random.below(12) {
                draw if draw < [2, 7][(step / 1_000 % 2) as usize] => {
                    assert_eq!(pages.take(&key(near), <[u8]>::to_vec), model.remove(&near));
                }
                10 => {
                    let new = (near + random.below(5)).saturating_sub(2);
                    pages.replace(&key(near), &key(new), &value);
                    model.remove(&near);
                    model.insert(new, value);
                }
                11 => pages.update(&key(id), |old| {
                    assert_eq!(old, model.remove(&id).as_deref());
                    (length % 2 == 0).then(|| model.entry(id).or_insert(value).clone())
                }),
                _ => assert_eq!(pages.insert(&key(id), &value), model.insert(id, value).is_none()),
            }
            let id = random.below(step + 2);
            assert_eq!(pages.len(), model.len() as u64);
            assert_eq!(pages.get(&key(id)), model.get(&id).map(|value| &**value));
            assert_eq!(pages.first().map(read), model.iter().map(slices).next());
            assert_eq!(pages.get(&packed(&prefix)).map(split_key), pages.first().map(read));
            assert_eq!(
                pages.last_below(&key(id)).map(read),
                model.range(..id).map(slices).next_back()
            );
            assert!(
                pages
                    .iter_from(&key(id))
                    .map(read)
                    .take(5)
                    .eq(model.range(id..).map(slices).take(5))
            );
            if step % 300 == 0 {
                let all = clone.0.iter_from(&packed(&())).map(read);
                assert!(all.eq(clone.1.iter().map(slices)), "seed {seed}");
                clone = (pages.clone(), model.clone());
            }
        }
    }
}

fn read(entry: &[u8]) -> (u64, &[u8]) {
    let ((_, id), value) = split_key::<(Arc<str>, u64)>(entry);
    (id, value)
}

fn slices<'a>((id, value): (&u64, &'a Vec<u8>)) -> (u64, &'a [u8]) {
    (*id, value)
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
    let popped = [(); 3].map(|()| table.pop_under(&"ab".into()));
    assert_eq!((popped, table.len()), ([Some((1, ())), Some((300, ())), None], 3));
}

/// How much memory a table of so many bytes of entries takes, in percent of those.
fn overhead(fill: impl Fn(&mut Pages)) -> i64 {
    let mut bytes = 0;
    let taken = allocation_counter::measure(|| {
        let mut pages = Pages::default();
        fill(&mut pages);
        bytes = pages.iter_from(&packed(&())).map(|entry| 2 + entry.len()).sum();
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
