use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use prost_reflect::{DescriptorPool, DynamicMessage, FieldDescriptor, Kind};
use serde_json::{Value, json};

use super::*;
use crate::net::proto::{DESCRIPTORS, NewItem};
use crate::server::api::errors::Unread;
use crate::test_tools::Random;

/// A value, and how many values are inside it.
fn any_value(random: &mut Random, depth: usize) -> (Value, usize) {
    let text = |random: &mut Random| -> String {
        (0..random.index(6)).map(|_| ['"', '\\', ',', '[', '{', 'é'][random.index(6)]).collect()
    };
    if depth == 0 || random.index(4) == 0 {
        return (text(random).into(), 0);
    }
    let inner: Vec<_> = (0..=random.index(4)).map(|_| any_value(random, depth - 1)).collect();
    let count = inner.iter().map(|(_, count)| 1 + count).sum();
    let values = inner.into_iter().map(|(value, _)| value);
    match random.index(2) {
        0 => (values.collect(), count),
        _ => (values.zip(0..).map(|(it, n)| (format!("{n}{}", text(random)), it)).collect(), count),
    }
}

#[test]
fn values_are_counted_whatever_their_strings_hold() {
    let mut random = Random::new(1);
    for _ in 0..2_000 {
        let (value, count) = any_value(&mut random, 4);
        assert_eq!(separators(value.to_string().as_bytes()), count, "{value}");
    }
}

/// Mostly a value that fits the field.
fn any_field(random: &mut Random, field: &FieldDescriptor) -> Value {
    let numbers = json!([
        0,
        1,
        -1,
        "7",
        "-7",
        1e3,
        1.5,
        i32::MAX,
        1u64 << 31,
        1u64 << 32,
        i64::MIN,
        u64::MAX,
        "9223372036854775808"
    ]);
    let one = |random: &mut Random| {
        let choices = match field.kind() {
            _ if random.index(12) == 0 => json!([null, true, 5, "5 min", "", [1], { "a": 1 }]),
            Kind::Message(_) if field.is_map() => json!([{ "a": "b", "": "" }, { "a": null }]),
            Kind::Message(kind) => match kind.name() {
                "Duration" => json!(["300s", "-1.5s", "315576000001s"]),
                "Timestamp" => json!(["2027-01-31T12:00:00.5+01:00", "2027-01-31"]),
                _ => return any_message(random, &kind),
            },
            Kind::Enum(_) => json!(["STATE_DEAD", "dead", 4, 99, 1u64 << 40]),
            Kind::Bytes => json!(["aGk=", "aGk", "order-17", "+/+/", "+_+_", "a b"]),
            Kind::String => json!(["", "é\n"]),
            Kind::Bool => json!([true, false]),
            _ => numbers.clone(),
        };
        choices[random.index(choices.as_array().unwrap().len())].clone()
    };
    if field.is_list() { (0..random.index(3)).map(|_| one(random)).collect() } else { one(random) }
}

fn any_message(random: &mut Random, kind: &MessageDescriptor) -> Value {
    let mut object = json!({});
    for field in kind.fields() {
        if let Some(name) = [field.name(), field.json_name()].get(random.index(4)) {
            object[*name] = any_field(random, &field);
        }
    }
    object
}

#[test]
fn every_request_is_read_as_protobufs_mapping_has_it_or_its_field_is_named() {
    let (pool, mut random) = (DescriptorPool::decode(DESCRIPTORS).unwrap(), Random::new(1));
    let methods = pool.services().flat_map(|service| service.methods().collect::<Vec<_>>());
    let mut read = 0;
    for kind in methods.map(|method| method.input()) {
        for _ in 0..300 {
            let json = any_message(&mut random, &kind);
            let bytes = json.to_string().into_bytes();
            drop(from_json(kind.clone(), &random.mutated(&bytes)));
            match (
                from_json(kind.clone(), &bytes),
                DynamicMessage::deserialize(kind.clone(), &json),
            ) {
                (Ok(ours), Ok(theirs)) => {
                    let decoded =
                        |bytes: &[u8]| DynamicMessage::decode(kind.clone(), bytes).unwrap();
                    assert_eq!(decoded(&ours), decoded(&theirs.encode_to_vec()), "{json}");
                    read += 1;
                }
                (Err(Failure::Unread(Unread::Malformed { said })), Err(_)) => {
                    let mut names = json.as_object().unwrap().keys();
                    assert!(names.any(|name| said.starts_with(name)), "{json}: {said}");
                }
                differing => panic!("{json}: {differing:?}"),
            }
        }
    }
    assert!(read > 3_000, "{read}");
}

#[test]
fn base64_is_taken_as_encoders_write_it() {
    let (pool, mut random) = (DescriptorPool::decode(DESCRIPTORS).unwrap(), Random::new(1));
    let kind = pool.get_message_by_name("ftqueue.v1.NewItem").unwrap();
    let read = |body: &str| {
        let item = from_json(kind.clone(), json!({ "body": body }).to_string().as_bytes());
        item.ok().map(|item| NewItem::decode(&*item).unwrap().body)
    };
    for length in 0..300 {
        let body = random.bytes(length);
        let line = [BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD][random.index(2)].encode(&body);
        let (width, end) = ([4, 60, 64, 76][random.index(4)], ["\n", "\r\n"][random.index(2)]);
        let lines: Vec<_> =
            line.as_bytes().chunks(width).map(|it| str::from_utf8(it).unwrap()).collect();
        for text in [line.clone(), lines.join(end), lines.join(end) + end] {
            assert_eq!(read(&text).as_deref(), Some(&*body), "{text}");
        }
    }
    for text in ["hello12", "hello", "aGl=", "to ada", "alice\nbob", "aGk=\naGk=", "+_+_", "é"] {
        assert_eq!(read(text), None, "{text}");
    }
}
