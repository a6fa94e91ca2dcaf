//! Values as protobuf writes them in JSON: integers of 64 bits and durations are text, bodies are base64.

use std::fmt;
use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use serde::de::{Deserialize, Deserializer, Error, Visitor};

use super::Body;
use crate::model::operation::Name;

/// What an operation of `Queues` is called in a file, before the call's name.
pub(super) const PREFIX: &str = "Queues/";

/// A number that is not negative.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Number(pub(super) u64);

/// Any number.
#[derive(Clone, Copy, Debug)]
pub(super) struct Signed(pub(super) i64);

/// A time span, in nanoseconds.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Span(pub(super) u64);

struct OfNumber;

impl Visitor<'_> for OfNumber {
    type Value = i128;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an integer, also as text")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<i128, E> {
        Ok(number.into())
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<i128, E> {
        Ok(number.into())
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<i128, E> {
        text.parse().map_err(|_| E::custom(format!("{text:?} is no integer")))
    }
}

impl<'de> Deserialize<'de> for Number {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let number = deserializer.deserialize_any(OfNumber)?;
        let number = number.try_into().map_err(|_| D::Error::custom("a number is out of range"))?;
        Ok(Self(number))
    }
}

impl<'de> Deserialize<'de> for Signed {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let number = deserializer.deserialize_any(OfNumber)?;
        let number = number.try_into().map_err(|_| D::Error::custom("a number is out of range"))?;
        Ok(Self(number))
    }
}

struct OfSpan;

impl Visitor<'_> for OfSpan {
    type Value = Span;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a duration such as \"2.5s\"")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Span, E> {
        let wrong = || E::custom(format!("{text:?} is no duration such as \"2.5s\""));
        let span: prost_types::Duration = text.parse().map_err(|_| wrong())?;
        let span = Duration::try_from(span).map_err(|_| wrong())?;
        Ok(Span(span.as_nanos().try_into().unwrap_or(u64::MAX)))
    }
}

impl<'de> Deserialize<'de> for Span {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_str(OfSpan)
    }
}

struct OfBody;

impl Visitor<'_> for OfBody {
    type Value = Body;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a body: base64 text, or an integer")
    }

    fn visit_u64<E: Error>(self, number: u64) -> Result<Body, E> {
        Ok(i64::try_from(number).map_or_else(|_| Body::other(&number.to_le_bytes()), Body::Integer))
    }

    fn visit_i64<E: Error>(self, number: i64) -> Result<Body, E> {
        Ok(Body::Integer(number))
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Body, E> {
        Ok(Body::of_text(text))
    }
}

impl<'de> Deserialize<'de> for Body {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OfBody)
    }
}

/// The longest base64 text of an integer.
const LONGEST: usize = "-9223372036854775808".len().div_ceil(3) * 4;

impl Body {
    /// What this text stands for: the base64 of an integer, or anything else.
    fn of_text(text: &str) -> Self {
        let bytes = if text.len() <= LONGEST { from_base64(text) } else { None };
        let integer = bytes.as_deref().and_then(Self::integer);
        integer.unwrap_or_else(|| Self::other(text.as_bytes()))
    }

    /// That of a body with these bytes.
    pub(super) fn of(bytes: &[u8]) -> Self {
        Self::integer(bytes).unwrap_or_else(|| Self::other(bytes))
    }

    fn other(bytes: &[u8]) -> Self {
        let mut hasher = DefaultHasher::new();
        bytes.hash(&mut hasher);
        Self::Other(hasher.finish())
    }

    /// The integer that is written so by default: labels and bodies have the same form.
    fn integer(bytes: &[u8]) -> Option<Self> {
        match Name::from(str::from_utf8(bytes).ok()?) {
            Name::Label(integer) => Some(Self::Integer(integer)),
            Name::Text(_) => None,
        }
    }
}

/// Protobuf's JSON allows base64 without padding, and a second alphabet. Both alphabets write an integer alike.
fn from_base64(text: &str) -> Option<Vec<u8>> {
    BASE64_STANDARD_NO_PAD.decode(text.trim_end_matches('=')).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read<'a, T: Deserialize<'a>>(text: &'a str) -> Option<T> {
        serde_json::from_str(text).ok()
    }

    #[test]
    fn numbers_and_durations_are_read_as_protobuf_writes_them() {
        for (text, number) in [("7", Some(7)), ("\"7\"", Some(7)), ("-7", None), ("\"x\"", None)] {
            assert_eq!(read::<Number>(text).map(|number| number.0), number, "{text}");
        }
        assert_eq!(read::<Signed>("\"-7\"").unwrap().0, -7);
        for (text, span) in [
            ("\"60s\"", Some(60_000_000_000)),
            ("\"2.5s\"", Some(2_500_000_000)),
            ("\"0.000000001s\"", Some(1)),
            ("\"99999999999999999s\"", Some(u64::MAX)),
            ("\"60\"", None),
            ("\"1.0000000001s\"", Some(1_000_000_000)),
            ("\"1.-5s\"", None),
            ("\"-1s\"", None),
            ("60", None),
        ] {
            assert_eq!(read::<Span>(text).map(|span| span.0), span, "{text}");
        }
    }

    #[test]
    fn an_integer_is_found_in_any_form() {
        // 42, -1 and the lowest of all, as Python's base64.b64encode writes them.
        for (text, integer) in [
            ("42", 42),
            ("\"NDI=\"", 42),
            ("\"NDI\"", 42),
            ("-1", -1),
            ("\"LTE=\"", -1),
            ("\"LTkyMjMzNzIwMzY4NTQ3NzU4MDg=\"", i64::MIN),
        ] {
            assert_eq!(read(text), Some(Body::Integer(integer)), "{text}");
        }
        let others = ["\"\"", "\"MDQy\"", "\"am9i\"", "\"sha256:42\"", "\"42\""];
        let bodies: Vec<Body> = others.map(|text| read(text).unwrap()).into();
        assert!(bodies.iter().all(|body| matches!(body, Body::Other(_))), "{bodies:?}");
        assert_ne!(bodies[1], bodies[2]);
    }
}
