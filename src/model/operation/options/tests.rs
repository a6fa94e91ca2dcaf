use std::fmt::Debug;

use super::*;
use crate::model::operation::work::{ItemOptions, SettingChanges};
use crate::test_tools::{Random, unhex};

fn encoded(options: &impl Options) -> Vec<u8> {
    let mut bytes = Vec::new();
    options.encode_tagged(&mut Writer::new(&mut bytes));
    bytes
}

/// Sets an option to a number, or to a text of that length. None if its type cannot hold that.
fn put(options: &mut impl Options, row: &Row, size: i128) -> Option<()> {
    let fits = match row.kind {
        Kind::Unsigned => options.put(row.tag, Value::Unsigned(size.try_into().ok()?)),
        Kind::Signed => options.put(row.tag, Value::Signed(size.try_into().ok()?)),
        Kind::Text => options.put(row.tag, Value::Text(&"x".repeat(size.try_into().ok()?))),
    };
    fits.then_some(())
}

fn greatest<T: Options>() -> T {
    let mut options = T::default();
    T::ROWS.iter().for_each(|row| put(&mut options, row, *row.range.end()).expect(row.field));
    options
}

fn check_ranges<T: Options + PartialEq + Debug>() {
    assert!(encoded(&greatest::<T>()).len() <= longest(T::ROWS));
    for row in T::ROWS {
        let (least, most) = row.range.clone().into_inner();
        for (size, is_valid) in [(least - 1, false), (least, true), (most, true), (most + 1, false)]
        {
            let mut options = greatest::<T>();
            if put(&mut options, row, size).is_none() {
                assert!(!is_valid, "the type of {} cannot hold {size}", row.field);
                continue;
            }
            let refused = options.out_of_range().next().map(|row| row.field);
            assert_eq!(refused, (!is_valid).then_some(row.field));
            let read = T::decode_tagged(&mut Reader::new(&encoded(&options)));
            assert_eq!(read.ok(), is_valid.then_some(options));
        }
    }
}

#[test]
fn the_api_and_the_decoder_agree_on_the_range_of_each_row() {
    check_ranges::<SettingChanges>();
    check_ranges::<ItemOptions>();
}

#[test]
fn only_three_settings_are_of_the_level_that_has_no_tags() {
    let rows = SettingChanges::ROWS.iter().chain(ItemOptions::ROWS);
    let old: Vec<_> = rows.filter(|row| row.level <= Level::V0_2).map(|row| row.field).collect();
    assert_eq!(old, ["paused", "lease_duration", "max_attempts"]);
}

#[test]
fn what_no_replica_writes_is_malformed() {
    let read = |bytes| ItemOptions::decode_tagged(&mut Reader::new(&unhex(bytes)));
    assert!(read("0401 050161 00").is_ok());
    for (what, bytes) in [
        ("no option", "00"),
        ("no end", "0401"),
        ("an unknown tag", "0401 fd01 00"),
        ("a tag twice", "0401 0401 00"),
        ("falling tags", "050161 0401 00"),
        ("an overlong number", "048100 00"),
        ("no UTF-8", "0501ff 00"),
    ] {
        assert!(read(bytes).is_err(), "{what}");
    }
}

fn check_junk<T: Options>() {
    let (mut random, mut accepted) = (Random::new(1), 0);
    let valid = encoded(&greatest::<T>());
    for _ in 0..20_000 {
        let bytes = random.mutated(&valid);
        let mut reader = Reader::new(&bytes);
        if let Ok(options) = T::decode_tagged(&mut reader) {
            accepted += 1;
            assert_eq!(encoded(&options), bytes[..bytes.len() - reader.remaining()]);
        }
    }
    assert!(accepted > 1_000, "the mutations are too wild to test anything: {accepted}");
}

#[test]
fn junk_never_panics_and_has_one_meaning() {
    check_junk::<SettingChanges>();
    check_junk::<ItemOptions>();
}
