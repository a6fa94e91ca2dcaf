//! The three settings of release 0.2.0, as that release wrote them: by position, without tags.
//!
//! These bytes are used whenever no later setting is given. A new setting changes nothing here.

use super::tables::{SettingChanges, Settings};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::options::{Field, Options, Row, Value};
use crate::model::types::Level;

fn rows() -> impl Iterator<Item = &'static Row> {
    SettingChanges::ROWS.iter().filter(|row| row.level == Level::V0_2)
}

impl SettingChanges {
    /// Appends them with tags only if they need those.
    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        if self.needs_tags() { self.encode_tagged(writer) } else { self.encode_untagged(writer) }
    }

    /// Reads what [`Self::encode`] wrote.
    pub(super) fn decode(has_tags: bool, reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        if has_tags { Self::decode_tagged(reader) } else { Self::decode_untagged(reader) }
    }

    /// Appends a varint for each: 0 if it is absent, or one more than its value.
    fn encode_untagged(&self, writer: &mut Writer<'_>) {
        for row in rows() {
            writer.varint(self.get(row.tag).and_then(u64::of).map_or(0, |number| number + 1));
        }
    }

    /// Reads what [`Self::encode_untagged`] wrote.
    fn decode_untagged(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut changes = Self::default();
        for row in rows() {
            if let Some(number) = reader.varint()?.checked_sub(1) {
                changes.accept(row, Value::Unsigned(number))?;
            }
        }
        Ok(changes)
    }
}

impl Settings {
    /// Their values, as snapshots and digests have them.
    pub(crate) fn untagged(&self) -> [u64; 3] {
        [self.paused.into(), self.lease.into(), self.max_attempts.into()]
    }

    /// Reads [`Self::untagged`], a varint each.
    pub(crate) fn decode_untagged(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let mut changes = SettingChanges::default();
        for row in rows() {
            changes.accept(row, Value::Unsigned(reader.varint()?))?;
        }
        Ok(Self::default().with(&changes))
    }
}
