//! Texts and bytes in the encoded figures: a length, and then the bytes.

use crate::model::codec::{Malformed, Reader, Writer};

pub(super) fn write_bytes(writer: &mut Writer<'_>, bytes: &[u8]) {
    writer.count(bytes.len());
    writer.bytes(bytes);
}

pub(super) fn read_bytes(reader: &mut Reader<'_>) -> Result<Vec<u8>, Malformed> {
    reader.count(usize::MAX).and_then(|length| reader.take(length)).map(Vec::from)
}

pub(super) fn read_text(reader: &mut Reader<'_>) -> Result<String, Malformed> {
    String::from_utf8(read_bytes(reader)?).map_err(|_| Malformed("a text is not UTF-8"))
}
