//! The lines of `send --lines`. A file gives the same jobs however an editor saved it, or is refused with the cause.

use std::io::{self, BufRead, BufReader, Read};

use super::tally::Tally;
use crate::cli::queues::common::encoding::{Decoded, NOT_TEXT};
use crate::model::operation::work::limits::MAX_BODY;

/// The most bytes that are read of a line: a body, with room for a byte order mark and a line end.
const LONGEST: usize = MAX_BODY + 16;
/// Room for the text of all that one read takes from a pipe, so that the tally has each of its lines.
const BUFFER: usize = 16 << 10;

/// Bodies, one for each line. Stop at the first error; its kind is `InvalidInput` if the line is to blame.
pub(super) struct Lines<'a> {
    input: Box<dyn BufRead + 'a>,
    /// Whether lines can be any bytes.
    raw: bool,
    number: usize,
}

impl<'a> Lines<'a> {
    pub(super) fn new(input: impl BufRead + 'a, raw: bool, tally: &Tally) -> Self {
        let input: Box<dyn Read + 'a> =
            if raw { Box::new(input) } else { Box::new(Decoded::new(input)) };
        Self {
            input: Box::new(BufReader::with_capacity(BUFFER, tally.count(input))),
            raw,
            number: 0,
        }
    }

    fn read(&mut self) -> io::Result<Option<Vec<u8>>> {
        let mut line = Vec::new();
        let read = self.input.by_ref().take(LONGEST as u64).read_until(b'\n', &mut line);
        self.number += 1;
        let refused = |why: &str| {
            io::Error::new(io::ErrorKind::InvalidInput, format!("line {} {why}", self.number))
        };
        let no_text = |why| refused(&format!("{why}, or send the bytes as they are with --raw"));
        read.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => no_text(NOT_TEXT),
            _ => error,
        })?;
        let too_long = || refused(&format!("has more than {MAX_BODY} bytes, the limit of a body"));
        let is_cut = line.len() == LONGEST;
        let has_end = line.pop_if(|byte| *byte == b'\n').is_some();
        line.pop_if(|byte| has_end && *byte == b'\r');
        let body = match self.raw {
            true => &line,
            // A large file with CR as its line end looks like one long line.
            false if is_cut && line.contains(&b'\r') => return Err(refused(LONE_CR)),
            false if is_cut => return Err(too_long()),
            false => text(&line, has_end, self.number == 1).map_err(no_text)?.as_bytes(),
        };
        if body.len() > MAX_BODY {
            return Err(too_long());
        }
        Ok((has_end || !body.is_empty()).then(|| body.to_vec()))
    }
}

impl Iterator for Lines<'_> {
    type Item = io::Result<Vec<u8>>;

    fn next(&mut self) -> Option<Self::Item> {
        self.read().transpose()
    }
}

const LONE_CR: &str =
    r"has a carriage return (CR) without a line feed: convert such line ends with tr '\r' '\n'";

/// A line without what editors add to it.
fn text(line: &[u8], has_end: bool, is_first: bool) -> Result<&str, &'static str> {
    if line.contains(&0) {
        return Err(
            "has a zero byte, as UTF-32, UTF-16 without a byte order mark and the output of find -print0 have: convert the input to lines of UTF-8",
        );
    }
    let text = str::from_utf8(line).map_err(|_| NOT_TEXT)?;
    // DOS tools end a file with Ctrl-Z.
    let text = if has_end { text } else { text.trim_end_matches('\x1a') };
    // After `cat` of several files, any line can have a mark. Converting line ends twice gives CR CR LF.
    let text = text.trim_start_matches('\u{feff}').trim_end_matches('\r');
    if text.contains('\r') {
        return Err(LONE_CR);
    }
    // In an input that has line feeds they are content, as in a string of JSON.
    if is_first && !has_end && text.contains(['\u{85}', '\u{2028}', '\u{2029}']) {
        return Err(
            "has Unicode line ends (NEL, LS or PS) and no line feed: convert them to line feeds",
        );
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_tools::Random;

    fn read(input: &[u8], raw: bool) -> io::Result<Vec<Vec<u8>>> {
        Lines::new(input, raw, &Tally::default()).collect()
    }

    #[test]
    fn raw_lines_lose_their_ends_alone() {
        let lines = read(b"\xef\xbb\xbfa\r\n\n \xff\0 \nc\rd\r", true).unwrap();
        assert_eq!(lines, [&b"\xef\xbb\xbfa"[..], b"", b" \xff\0 ", b"c\rd\r"]);
    }

    #[test]
    fn marks_and_line_ends_do_not_count_for_the_limit() {
        let line = |bytes| format!("\u{feff}{}\r\n", "x".repeat(bytes)).into_bytes();
        assert_eq!(read(&line(MAX_BODY), false).unwrap()[0].len(), MAX_BODY);
        for (bytes, raw) in [(MAX_BODY + 1, false), (2 * MAX_BODY, false), (2 * MAX_BODY, true)] {
            assert!(
                read(&line(bytes), raw).unwrap_err().to_string().starts_with("line 1 has more")
            );
        }
    }

    #[test]
    fn any_text_gives_its_lines_however_it_was_saved() {
        let mut random = Random::new(1);
        let mut any =
            |of: &[&'static str]| of[usize::try_from(random.next() % of.len() as u64).unwrap()];
        for count in (0..8).cycle().take(2_000) {
            let (mut file, mut lines) = (String::new(), Vec::new());
            for _ in 0..count {
                let line =
                    [(); 3].map(|()| any(&["", "", "a", " ", "\t", "ü", "\u{2028}"])).concat();
                file.extend([any(&["", "\u{feff}"]), &line, any(&["\n", "\r\n", "\r\r\n"])]);
                lines.push(line.into_bytes());
            }
            file += any(&["", "\x1a", "\u{feff}"]);
            assert_eq!(read(file.as_bytes(), false).unwrap(), lines, "{file:?}");
        }
    }

    #[test]
    fn any_bytes_give_clean_text_or_a_refusal() {
        let mut random = Random::new(2);
        for _ in 0..20_000 {
            let bytes = random.next().to_le_bytes();
            let file =
                bytes.map(|byte| b"aaaaaa\n\n\n\r\0\x1a\xff\xfe\xc2\x85"[usize::from(byte % 16)]);
            match read(&file, false) {
                // That is UTF-16, in which these bytes are other letters.
                Ok(_) if matches!(file, [0xff, 0xfe, ..] | [0xfe, 0xff, ..]) => {}
                Ok(lines) => {
                    let text = String::from_utf8(lines.concat()).unwrap();
                    assert!(!text.contains(['\r', '\n', '\0']), "{file:?}");
                    assert_eq!(
                        text.matches('a').count(),
                        file.split(|byte| *byte == b'a').count() - 1
                    );
                }
                Err(error) => assert_eq!(error.kind(), io::ErrorKind::InvalidInput),
            }
        }
    }
}
