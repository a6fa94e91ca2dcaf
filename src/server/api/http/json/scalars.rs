//! The values that JSON writes as a string, a number or a boolean, and the form that each must have.

use base64::Engine as _;
use base64::alphabet::{STANDARD, URL_SAFE};
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use prost_reflect::{DynamicMessage, Kind, Value};
use serde_json::Value as Json;

/// How many characters of a key or a value a refusal quotes.
const QUOTED: usize = 40;

/// The value at `path`, or a sentence that says why there is none.
pub(super) fn scalar(kind: &Kind, json: Json, path: &str) -> Result<Value, String> {
    let value = match (kind, json) {
        (Kind::String, Json::String(text)) => return Ok(Value::String(text)),
        // Not quoted, because a body can be a secret.
        (Kind::Bytes, json) => {
            return json.as_str().and_then(base64).map(|it| Value::Bytes(it.into())).ok_or_else(|| {
                format!(r#"{path} must be base64, such as "aGk=": for plain text, use the field "text" instead"#)
            });
        }
        (_, json) => read(kind, &json).ok_or(json),
    };
    value.map_err(|json| wrong(path, &json, &form(kind)))
}

fn read(kind: &Kind, json: &Json) -> Option<Value> {
    match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => integer(json).map(Value::I32),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => integer(json).map(Value::I64),
        Kind::Uint32 | Kind::Fixed32 => integer(json).map(Value::U32),
        Kind::Uint64 | Kind::Fixed64 => integer(json).map(Value::U64),
        Kind::Double => real(json).map(Value::F64),
        Kind::Float => real(json).map(|real| Value::F32(real as f32)),
        Kind::Bool => json.as_bool().map(Value::Bool),
        Kind::Enum(kind) => match json {
            Json::String(name) => kind.get_value_by_name(name).map(|it| it.number()),
            _ => integer(json),
        }
        .map(Value::EnumNumber),
        Kind::Message(kind) => {
            DynamicMessage::deserialize(kind.clone(), json).ok().map(Value::Message)
        }
        Kind::String | Kind::Bytes => None,
    }
}

fn form(kind: &Kind) -> String {
    let range = |least: i128, most: i128| format!("a whole number from {least} to {most}");
    match kind {
        Kind::Int32 | Kind::Sint32 | Kind::Sfixed32 => range(i32::MIN.into(), i32::MAX.into()),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => range(i64::MIN.into(), i64::MAX.into()),
        Kind::Uint32 | Kind::Fixed32 => range(0, u32::MAX.into()),
        Kind::Uint64 | Kind::Fixed64 => range(0, u64::MAX.into()),
        Kind::Double | Kind::Float => "a number, such as 1.5".to_owned(),
        Kind::Bool => "true or false, without quotes".to_owned(),
        Kind::String | Kind::Bytes => "a string in double quotes".to_owned(),
        Kind::Enum(kind) => {
            let names: Vec<_> = kind.values().map(|it| format!(r#""{}""#, it.name())).collect();
            format!("one of {}", names.join(", "))
        }
        Kind::Message(kind) => match kind.name() {
            "Duration" => r#"a string of seconds, such as "300s" or "1.5s""#.to_owned(),
            "Timestamp" => r#"a time with its zone, such as "2027-01-31T12:00:00Z""#.to_owned(),
            _ => format!("a {} in protobuf's JSON", kind.full_name()),
        },
    }
}

/// A number such as `1000` or `1e3`, or digits in a string.
fn integer<T: TryFrom<i128>>(json: &Json) -> Option<T> {
    let wide = match json {
        Json::String(digits) => digits.parse().ok(),
        Json::Number(number) => number.as_i128().or_else(|| {
            number.as_f64().filter(|real| real.fract() == 0.0).map(|real| real as i128)
        }),
        _ => None,
    };
    wide?.try_into().ok()
}

fn real(json: &Json) -> Option<f64> {
    json.as_f64().or_else(|| json.as_str()?.parse().ok())
}

/// Takes what encoders write: either alphabet, with or without padding, in lines of whole groups of four characters. The
/// spare bits at the end must be zero. Anything else is most likely plain text, which would be stored as other bytes.
fn base64(text: &str) -> Option<Vec<u8>> {
    let lines = text.lines().filter(|line| !line.is_empty());
    if lines.clone().rev().skip(1).any(|line| line.len() % 4 != 0) {
        return None;
    }
    let joined: String = lines.collect();
    let config =
        GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    [STANDARD, URL_SAFE].iter().find_map(|it| GeneralPurpose::new(it, config).decode(&joined).ok())
}

/// The sentence for a value that does not have its form.
pub(super) fn wrong(path: &str, json: &Json, form: &str) -> String {
    let found = match json {
        Json::Array(_) => "a list".to_owned(),
        Json::Object(_) => "an object".to_owned(),
        Json::String(text) => format!(r#""{}""#, short(text)),
        other => other.to_string(),
    };
    format!("{path} is {found}, but must be {form}")
}

/// The beginning of a caller's text, short enough to leave space for the advice after it.
pub(super) fn short(text: &str) -> String {
    match text.char_indices().nth(QUOTED) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text.to_owned(),
    }
}
