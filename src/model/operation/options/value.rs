//! The types that an option can have, and their bytes.

use std::sync::Arc;

use crate::model::codec::{Malformed, Reader, Writer};

/// How an option is written.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Unsigned,
    Signed,
    Text,
}

/// The value of any option.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Value<'a> {
    Unsigned(u64),
    Signed(i64),
    Text(&'a str),
}

impl<'a> Value<'a> {
    /// What a range applies to: a number itself, or the length of a text in bytes.
    pub(super) fn size(self) -> i128 {
        match self {
            Self::Unsigned(number) => number.into(),
            Self::Signed(number) => number.into(),
            Self::Text(text) => text.len() as i128,
        }
    }

    pub(super) fn encode(self, writer: &mut Writer<'_>) {
        match self {
            Self::Unsigned(number) => writer.varint(number),
            Self::Signed(number) => writer.zigzag(number),
            Self::Text(text) => {
                writer.count(text.len());
                writer.bytes(text.as_bytes());
            }
        }
    }

    #[inline]
    pub(super) fn skip(kind: Kind, reader: &mut Reader<'_>) -> Result<(), Malformed> {
        match kind {
            Kind::Unsigned | Kind::Signed => reader.skip_varint(),
            Kind::Text => reader.count(usize::MAX).and_then(|length| reader.take(length)).map(drop),
        }
    }

    #[inline]
    pub(super) fn decode(kind: Kind, reader: &mut Reader<'a>) -> Result<Self, Malformed> {
        match kind {
            Kind::Unsigned => reader.varint().map(Self::Unsigned),
            Kind::Signed => reader.zigzag().map(Self::Signed),
            Kind::Text => {
                let length = reader.count(usize::MAX)?;
                let text = str::from_utf8(reader.take(length)?);
                text.map(Self::Text).map_err(|_| Malformed("an option is not UTF-8"))
            }
        }
    }
}

/// A type that a row can name.
pub(crate) trait Field: Sized {
    const KIND: Kind;

    fn value(&self) -> Value<'_>;

    /// None if the value does not fit.
    fn of(value: Value<'_>) -> Option<Self>;
}

macro_rules! field {
    ($type:ty, $kind:ident, $value:expr, $of:expr) => {
        impl Field for $type {
            const KIND: Kind = Kind::$kind;

            fn value(&self) -> Value<'_> {
                Value::$kind($value(self))
            }

            fn of(value: Value<'_>) -> Option<Self> {
                if let Value::$kind(inner) = value { $of(inner) } else { None }
            }
        }
    };
}

field!(bool, Unsigned, |&flag| u64::from(flag), |number| (number <= 1).then_some(number == 1));
field!(u32, Unsigned, |&number| u64::from(number), |number| Self::try_from(number).ok());
field!(u64, Unsigned, |&number| number, Some);
field!(i32, Signed, |&number| i64::from(number), |number| Self::try_from(number).ok());
field!(Arc<str>, Text, Self::as_ref, |text| Some(Self::from(text)));
