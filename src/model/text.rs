//! Text from and for people. What users wrote stays text wherever it is shown: in terminals, logs, JSON and metrics.

use std::fmt::Write as _;

use unicode_normalization::char::is_combining_mark;

/// Text or bytes as a terminal can show them, on one line. What could move the cursor, colour, hide or reorder text is
/// escaped, and so are bytes that are no UTF-8 (`\xff`). A backslash becomes two, so nothing else looks like an escape.
pub(crate) fn shown(bytes: impl AsRef<[u8]>) -> String {
    let mut shown = String::new();
    for chunk in bytes.as_ref().utf8_chunks() {
        for (at, char) in chunk.valid().char_indices() {
            // Quotes have no meaning here. A mark belongs to the letter before it, as in Hindi or Thai.
            if matches!(char, '"' | '\'') || at > 0 && is_combining_mark(char) {
                shown.push(char);
            } else {
                shown.extend(char.escape_debug());
            }
        }
        for byte in chunk.invalid() {
            write!(shown, "\\x{byte:02x}").unwrap_or_default();
        }
    }
    shown
}

/// A name as [`shown`] has it, and [set apart](set_apart) if needed. Unicode can write `é` as one character or as two, which
/// gives two names that look the same. In a name that is not in the usual form (NFC), the characters that can differ are escaped.
#[cfg(feature = "server")]
pub(crate) fn shown_apart(name: &str) -> String {
    use unicode_normalization::char::canonical_combining_class;
    use unicode_normalization::{IsNormalized, is_nfc, is_nfc_quick};

    if is_nfc(name) {
        return set_apart(shown(name));
    }
    let escaped = |char: char| match is_nfc_quick([char].into_iter()) {
        IsNormalized::Yes if canonical_combining_class(char) == 0 => char.to_string(),
        _ => char.escape_unicode().to_string(),
    };
    set_apart(shown(name).chars().map(escaped).collect())
}

/// Puts shown text in quotes if it begins or ends with a blank, which a table or a sentence would hide. So does text that could
/// be taken for such a quotation.
pub(crate) fn set_apart(shown: String) -> String {
    let inner = shown.trim_matches('"');
    if inner.starts_with(' ') || inner.ends_with(' ') { format!("\"{shown}\"") } else { shown }
}

/// The beginning of what [`shown`] gives, in at most so many characters.
pub(crate) fn beginning(bytes: &[u8], most: usize) -> String {
    // No character has more than four bytes.
    let shown = shown(&bytes[..bytes.len().min(4 * most + 4)]);
    if shown.chars().count() <= most {
        return shown;
    }
    shown.chars().take(most - 1).chain(['…']).collect()
}

/// JSON with the same value that a terminal can show. JSON itself escapes only the ASCII control characters, not those above
/// them, nor marks that hide or reorder text.
pub(crate) fn shown_json(json: String) -> String {
    let is_plain = |char: char| char < '\x7f' || char.escape_debug().len() == 1;
    if json.chars().all(is_plain) {
        return json;
    }
    let mut shown = String::with_capacity(json.len());
    for char in json.chars() {
        if is_plain(char) {
            shown.push(char);
        } else {
            for unit in char.encode_utf16(&mut [0; 2]) {
                write!(shown, "\\u{unit:04x}").unwrap_or_default();
            }
        }
    }
    shown
}

/// Such as `5,000`.
pub(crate) fn grouped(number: u64) -> String {
    match number {
        ..1_000 => number.to_string(),
        _ => format!("{},{:03}", grouped(number / 1_000), number % 1_000),
    }
}

/// A file without the byte order mark that some editors begin it with.
pub(crate) fn without_bom(file: &[u8]) -> &[u8] {
    file.strip_prefix("\u{feff}".as_bytes()).unwrap_or(file)
}

/// Bytes as hexadecimal digits, in lower case.
pub(crate) fn hex(bytes: &[u8]) -> String {
    let mut text = String::with_capacity(2 * bytes.len());
    push_hex(&mut text, bytes);
    text
}

/// Appends the same to a text.
pub(crate) fn push_hex(text: &mut String, bytes: &[u8]) {
    let halves = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    text.extend(halves.map(|half| char::from(b"0123456789abcdef"[usize::from(half)])));
}

/// The bytes of exactly `2 * N` hexadecimal digits, in either case.
pub(crate) fn unhex<const N: usize>(digits: &[u8]) -> Option<[u8; N]> {
    let value = |digit: u8| char::from(digit).to_digit(16);
    let byte = |pair: &[u8]| u8::try_from(value(pair[0])? << 4 | value(*pair.get(1)?)?).ok();
    digits.chunks(2).map(byte).collect::<Option<Vec<_>>>()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_stays_text() {
        for (bytes, expected) in [
            (&b"plain 'text' \"quoted\""[..], "plain 'text' \"quoted\""),
            ("für ü 日本 e\u{301}".as_bytes(), "für ü 日本 e\u{301}"),
            ("\u{301}น้ำ ❤\u{fe0f}".as_bytes(), "\\u{301}น้ำ ❤\u{fe0f}"),
            (b"\x1b[31mred\x07", "\\u{1b}[31mred\\u{7}"),
            (b"two\r\nlines\t", "two\\r\\nlines\\t"),
            ("\u{202e}back \u{9b}1m".as_bytes(), "\\u{202e}back \\u{9b}1m"),
            (b"\xff\xc3\x28", "\\xff\\xc3("),
            (br#"C:\new "\""#, r#"C:\\new "\\""#),
        ] {
            assert_eq!(shown(bytes), expected);
        }
    }

    #[test]
    fn names_that_differ_only_in_their_unicode_form_look_different() {
        for (usual, other, expected) in [
            ("caf\u{e9}", "cafe\u{301}", r"cafe\u{301}"),
            ("\u{c5}", "\u{212b}", r"\u{212b}"),
            ("\u{ac00}", "\u{1100}\u{1161}", "\u{1100}\\u{1161}"),
            ("q\u{323}\u{307}", "q\u{307}\u{323}", r"q\u{307}\u{323}"),
        ] {
            assert_eq!([shown_apart(usual), shown_apart(other)], [usual, expected]);
        }
        assert_eq!(shown_apart("हिन्दी"), "हिन्दी");
    }

    #[test]
    fn long_text_is_cut_at_a_character() {
        assert_eq!(beginning(b"1234", 4), "1234");
        assert_eq!(beginning(b"12345", 4), "123…");
        assert_eq!(beginning("ääääääääääää".as_bytes(), 4), "äää…");
        assert_eq!(beginning(&[0xff; 100], 5), "\\xff…");
    }
}
