//! Options that are declared once. A row of a table gives an option's field, bytes, range check and level.
//! The tables are in `work/tables.rs`.
//!
//! ```text
//! tagged   tag | value … | 0        the options that are set, tags rising
//! value    a varint; a zigzag if the type is signed; length and UTF-8 for a text
//! ```
//!
//! A set of options has exactly one encoding, so hashes are taken of its bytes. An unknown tag is an error: a replica that
//! skipped it would execute the operation differently from the others.

mod table;
#[cfg(test)]
mod tests;
mod value;

use std::ops::RangeInclusive;

pub(crate) use self::table::options;
pub(crate) use self::value::{Field, Kind, Value};
use crate::model::codec::{MAX_VARINT_LEN, Malformed, Reader, Writer};
use crate::model::types::Level;

const END: u8 = 0;
const OUT_OF_RANGE: Malformed = Malformed("an option is out of its range");

/// One option.
#[derive(Debug)]
pub(crate) struct Row {
    /// From 1. It never changes after a release.
    pub(crate) tag: u8,
    /// What a replica must know to execute an operation with it.
    pub(crate) level: Level,
    pub(crate) kind: Kind,
    /// Its valid values; for a text, its valid lengths in bytes.
    pub(crate) range: RangeInclusive<i128>,
    /// Its field in the API, and what a caller is told of a value outside the range.
    pub(crate) field: &'static str,
    pub(crate) refusal: &'static str,
}

/// The most bytes that options with these rows take.
///
/// # Panics
/// If the tags do not rise from 1. Each table calls this while it is compiled.
pub(crate) const fn longest(mut rows: &[Row]) -> usize {
    let (mut bytes, mut last) = (1, END);
    while let [row, rest @ ..] = rows {
        assert!(row.tag > last, "the tags of a table must rise from 1");
        let text = if matches!(row.kind, Kind::Text) { *row.range.end() as usize } else { 0 };
        (bytes, last, rows) = (bytes + 1 + MAX_VARINT_LEN + text, row.tag, rest);
    }
    bytes
}

/// A struct of options, each of which can be absent. [`options!`] implements it.
pub(crate) trait Options: Default {
    const ROWS: &'static [Row];

    /// The option with this tag, if it is set.
    fn get(&self, tag: u8) -> Option<Value<'_>>;

    /// Sets an option without checking its range. False if the tag is unknown, or the value does not fit its type.
    fn put(&mut self, tag: u8, value: Value<'_>) -> bool;

    /// The options that are set.
    fn given(&self) -> impl Iterator<Item = (&'static Row, Value<'_>)> {
        Self::ROWS.iter().filter_map(|row| Some((row, self.get(row.tag)?)))
    }

    /// The level that a call of `Queues` with these options needs.
    fn level(&self) -> Level {
        self.given().map(|(row, _)| row.level).fold(Level::V0_2, Level::max)
    }

    /// The options that no replica would decode.
    fn out_of_range(&self) -> impl Iterator<Item = &'static Row> {
        self.given().filter(|(row, value)| !row.range.contains(&value.size())).map(|(row, _)| row)
    }

    /// Sets an option that was read.
    ///
    /// # Errors
    /// If the value is outside its range.
    #[inline]
    fn accept(&mut self, row: &Row, value: Value<'_>) -> Result<(), Malformed> {
        let fits = row.range.contains(&value.size()) && self.put(row.tag, value);
        if fits { Ok(()) } else { Err(OUT_OF_RANGE) }
    }

    /// Appends the options that are set, with their tags.
    fn encode_tagged(&self, writer: &mut Writer<'_>) {
        for (row, value) in self.given() {
            writer.u8(row.tag);
            value.encode(writer);
        }
        writer.u8(END);
    }

    /// Reads what [`Self::encode_tagged`] wrote.
    ///
    /// # Errors
    /// If a tag is unknown or does not rise, or a value is outside its range. Also if release 0.2.0 knew all the options:
    /// those keep its bytes, which have no tags.
    fn decode_tagged(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut options = Self::default();
        Self::visit_tagged(reader, |row, value| options.accept(row, value))?;
        Ok(options)
    }

    /// The same without building them: `each` gets every option. Returns the level that they need.
    ///
    /// # Errors
    /// As [`Self::decode_tagged`], and those of `each`.
    fn visit_tagged<'a>(
        reader: &mut Reader<'a>,
        mut each: impl FnMut(&'static Row, Value<'a>) -> Result<(), Malformed>,
    ) -> Result<Level, Malformed> {
        let mut level = Level::V0_2;
        Self::walk_tagged(reader, |row, reader| {
            let value = Value::decode(row.kind, reader)?;
            if !row.range.contains(&value.size()) {
                return Err(OUT_OF_RANGE);
            }
            level = level.max(row.level);
            each(row, value)
        })?;
        if level > Level::V0_2 { Ok(level) } else { Err(Malformed("options have needless tags")) }
    }

    /// Goes through tagged options. `each` must read or skip the value.
    ///
    /// # Errors
    /// If a tag is unknown or does not rise, and those of `each`.
    #[inline]
    fn walk_tagged<'a>(
        reader: &mut Reader<'a>,
        mut each: impl FnMut(&'static Row, &mut Reader<'a>) -> Result<(), Malformed>,
    ) -> Result<(), Malformed> {
        // The compiler unrolls a loop over the rows, and then knows the kind of each value.
        let mut tag = reader.u8()?;
        for row in Self::ROWS {
            if row.tag == tag {
                each(row, reader)?;
                tag = reader.u8()?;
            }
        }
        if tag == END {
            Ok(())
        } else {
            Err(Malformed("an option's tag is unknown, or out of order"))
        }
    }

    /// Skips options that were validated before. Returns the level that they need.
    ///
    /// # Errors
    /// As [`Self::walk_tagged`].
    #[inline]
    fn skip_tagged(reader: &mut Reader<'_>) -> Result<Level, Malformed> {
        let mut level = Level::V0_2;
        Self::walk_tagged(reader, |row, reader| {
            level = level.max(row.level);
            Value::skip(row.kind, reader)
        })?;
        Ok(level)
    }

    /// Reads options that were validated before, but no texts: each would cost an allocation.
    ///
    /// # Errors
    /// As [`Self::walk_tagged`].
    fn decode_numbers(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut options = Self::default();
        Self::walk_tagged(reader, |row, reader| match row.kind {
            Kind::Text => Value::skip(row.kind, reader),
            kind => options.accept(row, Value::decode(kind, reader)?),
        })?;
        Ok(options)
    }

    /// Whether any option is set that the encoding of release 0.2.0 cannot express.
    fn needs_tags(&self) -> bool {
        self.level() > Level::V0_2
    }
}
