//! Walks the messages, lists and maps of a request. An error is a sentence that begins with the path of the field.

use std::collections::HashMap;

use prost_reflect::{DynamicMessage, FieldDescriptor, Kind, MapKey, MessageDescriptor, Value};
use serde_json::{Map, Value as Json};

use super::scalars::{scalar, short, wrong};

/// `path` says where the message is in the request; it is empty for the request itself.
pub(super) fn message(
    kind: MessageDescriptor,
    json: Json,
    path: &str,
) -> Result<DynamicMessage, String> {
    let mut message = DynamicMessage::new(kind.clone());
    let mut given = HashMap::new();
    let whole = if path.is_empty() { "the body" } else { path };
    for (key, json) in object(json).map_err(|json| wrong(whole, &json, &form(&kind)))? {
        let path = format!("{path}{}{}", if path.is_empty() { "" } else { "." }, short(&key));
        let field = kind.get_field_by_json_name(&key).or_else(|| kind.get_field_by_name(&key));
        let field =
            field.ok_or_else(|| format!("{path} is unknown: {whole} must be {}", form(&kind)))?;
        if json.is_null() {
            continue;
        }
        let value = value(&field, json, &path)?;
        // A field has two names, and the fields of a oneof exclude each other.
        let slot = field
            .containing_oneof()
            .map_or_else(|| field.name().to_owned(), |it| it.name().to_owned());
        if let Some(other) = given.insert(slot, key)
            && !(message.has_field(&field) && *message.get_field(&field) == value)
        {
            return Err(format!("{path} is set as well as {other}: give one of them"));
        }
        message.set_field(&field, value);
    }
    Ok(message)
}

fn value(field: &FieldDescriptor, json: Json, path: &str) -> Result<Value, String> {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => map(&entry, json, path).map(Value::Map),
        kind if field.is_list() => {
            let list =
                list(json).map_err(|json| wrong(path, &json, "a list in square brackets"))?;
            let element = |(place, json)| single(&kind, json, &format!("{path}[{place}]"));
            list.into_iter().enumerate().map(element).collect::<Result<_, _>>().map(Value::List)
        }
        kind => single(&kind, json, path),
    }
}

fn map(
    entry: &MessageDescriptor,
    json: Json,
    path: &str,
) -> Result<HashMap<MapKey, Value>, String> {
    let form = r#"an object, such as {"name": "value"}"#;
    let pair = |(key, json): (String, Json)| {
        let path = format!("{path}.{}", short(&key));
        let key = scalar(&entry.map_entry_key_field().kind(), key.into(), &path)?;
        let key = key.into_map_key().expect("protobuf allows only such types as keys");
        Ok((key, single(&entry.map_entry_value_field().kind(), json, &path)?))
    };
    object(json).map_err(|json| wrong(path, &json, form))?.into_iter().map(pair).collect()
}

fn single(kind: &Kind, json: Json, path: &str) -> Result<Value, String> {
    match kind {
        Kind::Message(kind) if kind.package_name() != "google.protobuf" => {
            message(kind.clone(), json, path).map(Value::Message)
        }
        _ => scalar(kind, json, path),
    }
}

/// PHP has one type for lists and objects, and writes an empty one as `[]`.
fn object(json: Json) -> Result<Map<String, Json>, Json> {
    match json {
        Json::Object(object) => Ok(object),
        Json::Array(list) if list.is_empty() => Ok(Map::new()),
        other => Err(other),
    }
}

/// Lua also has one type for both, and writes an empty one as `{}`.
fn list(json: Json) -> Result<Vec<Json>, Json> {
    match json {
        Json::Array(list) => Ok(list),
        Json::Object(object) if object.is_empty() => Ok(Vec::new()),
        other => Err(other),
    }
}

/// What a message looks like.
fn form(kind: &MessageDescriptor) -> String {
    let names: Vec<_> = kind.fields().map(|field| field.json_name().to_owned()).collect();
    match names.is_empty() {
        true => "{}".to_owned(),
        false => format!("an object with fields among {}", names.join(", ")),
    }
}
