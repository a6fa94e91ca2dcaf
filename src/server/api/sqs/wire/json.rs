//! Reads a request in JSON.

use serde_json::{Map, Value};

use super::{MOST_VALUES, malformed, too_many_values};
use crate::server::api::sqs::fault::Fault;

pub(super) fn read(body: &[u8]) -> Result<Map<String, Value>, Fault> {
    if body.is_empty() {
        return Ok(Map::new());
    }
    if body.len() > MOST_VALUES && values(body) > MOST_VALUES {
        return Err(too_many_values());
    }
    let mut parameters = serde_json::from_slice(body).map_err(malformed)?;
    remove_unset(&mut parameters);
    Ok(parameters)
}

/// At least as many as the values that the outermost one has within it. They are counted before they take memory.
fn values(body: &[u8]) -> usize {
    let (mut count, mut is_in_text, mut bytes) = (0, false, body.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => is_in_text = !is_in_text,
            b'\\' => drop(bytes.next()),
            b',' | b'[' | b'{' if !is_in_text => count += 1,
            _ => {}
        }
    }
    count
}

/// Clients write what is not set as `null`, or as an empty list. PHP also writes an empty map like that.
fn remove_unset(members: &mut Map<String, Value>) {
    members.retain(|_, value| match value {
        Value::Null => false,
        Value::Array(items) => {
            items.iter_mut().filter_map(Value::as_object_mut).for_each(remove_unset);
            !items.is_empty()
        }
        Value::Object(inner) => {
            remove_unset(inner);
            true
        }
        _ => true,
    });
}
