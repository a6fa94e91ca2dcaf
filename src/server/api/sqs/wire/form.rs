//! Reads the form of a Query request into the shape that JSON has.
//!
//! A form has only names and texts. So `Tag.1.Key=a&Tag.1.Value=b` stands for `"Tags": {"a": "b"}`.

use percent_encoding::percent_decode;
use serde_json::{Map, Value};

use super::{MOST_VALUES, malformed, too_many_values};
use crate::server::api::sqs::fault::Fault;

/// The most parts of a name, as in `SendMessageBatchRequestEntry.1.MessageAttribute.1.Value.StringListValue.1`.
const DEEPEST: usize = 7;

/// The lists and maps: the name in a form, the name in JSON, and what a map calls its keys.
const FLATTENED: [(&str, &str, Option<&str>); 13] = [
    ("Attribute", "Attributes", Some("Name")),
    ("MessageAttribute", "MessageAttributes", Some("Name")),
    ("MessageSystemAttribute", "MessageSystemAttributes", Some("Name")),
    ("Tag", "Tags", Some("Key")),
    ("AttributeName", "AttributeNames", None),
    ("MessageAttributeName", "MessageAttributeNames", None),
    ("MessageSystemAttributeName", "MessageSystemAttributeNames", None),
    ("TagKey", "TagKeys", None),
    ("StringListValue", "StringListValues", None),
    ("BinaryListValue", "BinaryListValues", None),
    ("SendMessageBatchRequestEntry", "Entries", None),
    ("DeleteMessageBatchRequestEntry", "Entries", None),
    ("ChangeMessageVisibilityBatchRequestEntry", "Entries", None),
];

pub(super) fn read(body: &[u8]) -> Result<Map<String, Value>, Fault> {
    let mut tree = Map::new();
    let pairs = body.split(|byte| *byte == b'&').filter(|pair| !pair.is_empty());
    for (count, pair) in pairs.enumerate() {
        if count == MOST_VALUES {
            return Err(too_many_values());
        }
        let mut halves = pair.splitn(2, |byte| *byte == b'=');
        let mut half = || decoded(halves.next().unwrap_or_default());
        let (name, text) = (half()?, half()?);
        insert(&mut tree, &name, text)?;
    }
    reshape(tree)
}

fn decoded(escaped: &[u8]) -> Result<String, Fault> {
    let mut bytes = Vec::new();
    for word in escaped.split(|byte| *byte == b'+') {
        bytes.extend(percent_decode(word));
        bytes.push(b' ');
    }
    bytes.pop();
    String::from_utf8(bytes).map_err(|_| malformed("a parameter is not UTF-8"))
}

/// Each dot of the name leads one level down.
fn insert(mut tree: &mut Map<String, Value>, name: &str, text: String) -> Result<(), Fault> {
    let twice = || malformed(format_args!("it has a parameter twice: {name}"));
    if name.split('.').count() > DEEPEST {
        return Err(malformed(format_args!("a name has too many parts: {name}")));
    }
    let mut parts = name.split('.');
    let last = parts.next_back().unwrap_or_default();
    for part in parts {
        let branch = tree.entry(part).or_insert_with(|| Map::new().into());
        tree = branch.as_object_mut().ok_or_else(twice)?;
    }
    tree.insert(last.to_owned(), text.into()).map_or(Ok(()), |_| Err(twice()))
}

fn reshape(tree: Map<String, Value>) -> Result<Map<String, Value>, Fault> {
    let mut shaped = Map::new();
    for (name, value) in tree {
        let row =
            FLATTENED.iter().find(|(singular, plural, _)| name == *singular || name == *plural);
        let (name, value) = match row {
            // That is how an empty list is written.
            Some(_) if value == "" => continue,
            Some((_, plural, None)) => ((*plural).to_owned(), members(value)?.into()),
            Some((_, plural, Some(key))) => ((*plural).to_owned(), map(members(value)?, key)?),
            None => (name, reshape_within(value)?),
        };
        if shaped.insert(name, value).is_some() {
            return Err(malformed("it has a list under two names"));
        }
    }
    Ok(shaped)
}

fn reshape_within(value: Value) -> Result<Value, Fault> {
    if let Value::Object(tree) = value { reshape(tree).map(Value::from) } else { Ok(value) }
}

/// The members of a list, by their numbers. A single one needs no number.
fn members(list: Value) -> Result<Vec<Value>, Fault> {
    let number = |name: &str| name.parse::<u32>().ok();
    let mut members = match list {
        Value::Object(tree) if tree.keys().any(|name| number(name).is_some()) => {
            tree.into_iter().map(|(name, member)| (number(&name), member)).collect()
        }
        single => vec![(Some(1), single)],
    };
    members.sort_by_key(|(number, _)| *number);
    if members[0].0.is_none() {
        return Err(malformed("a member of a list has no number"));
    }
    members.into_iter().map(|(_, member)| reshape_within(member)).collect()
}

fn map(members: Vec<Value>, key: &str) -> Result<Value, Fault> {
    let entry = |mut member: Value| {
        let mut take = |name| member.as_object_mut()?.remove(name);
        match take(key) {
            Some(Value::String(name)) => Ok((name, take("Value").unwrap_or_else(|| "".into()))),
            _ => Err(malformed(format_args!("an entry of a map has no {key}"))),
        }
    };
    members.into_iter().map(entry).collect::<Result<Map<_, _>, _>>().map(Value::from)
}
