//! Reads a request in JSON, within a bound on what parsing can cost. It takes protobuf's JSON mapping, and what common tools
//! write instead. A refusal names the field and a form that works.

mod fields;
mod scalars;
#[cfg(test)]
mod tests;

use encoding_rs::UTF_8;
use prost::Message as _;
use prost_reflect::MessageDescriptor;

use super::request::malformed;
use crate::server::api::errors::Failure;

/// The most values in a body: over three times as many as the largest push has. Each takes about 100 bytes once it is
/// parsed, and 2 MiB could hold a million.
const MOST_VALUES: usize = 10_000;
/// The same for a `Declare`, which can have thousands of schedules.
const MOST_DECLARED: usize = 100_000;

/// The protobuf encoding of a message in JSON. An unknown field is an error: a mistyped `delay` must not be ignored.
pub(super) fn from_json(kind: MessageDescriptor, body: &[u8]) -> Result<Vec<u8>, Failure> {
    // A byte order mark overrides the encoding: Windows PowerShell writes files in UTF-16, and marks them so.
    let (json, _, is_malformed) = UTF_8.decode(body);
    if is_malformed {
        return Err(malformed(
            &"the body is not UTF-8: convert it, or send binary data as base64 in the field body",
        ));
    }
    if json.is_empty() {
        return Ok(Vec::new());
    }
    let most = if kind.name() == "DeclareRequest" { MOST_DECLARED } else { MOST_VALUES };
    if separators(json.as_bytes()) > most {
        return Err(malformed(&format_args!("it has more than {most} values")));
    }
    let json = serde_json::from_str(&json).map_err(|error| {
        malformed(&format_args!(r#"the body is not JSON, such as {{"queue": "mail"}}: {error}"#))
    })?;
    Ok(fields::message(kind, json, "").map_err(|why| malformed(&why))?.encode_to_vec())
}

/// How many commas and opening brackets there are outside of strings. One of them comes before each inner value.
fn separators(json: &[u8]) -> usize {
    let (mut count, mut in_string, mut bytes) = (0, false, json.iter());
    while let Some(byte) = bytes.next() {
        match byte {
            b'"' => in_string = !in_string,
            b'\\' => _ = bytes.next(),
            b',' | b'[' | b'{' if !in_string => count += 1,
            _ => {}
        }
    }
    count
}
