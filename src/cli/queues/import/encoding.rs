//! Turns UTF-16 into UTF-8: the `>` of Windows PowerShell writes it.

use std::collections::VecDeque;
use std::io::{self, BufRead, BufReader, Cursor, Read};

/// No UTF-8 has this byte. It stands for broken UTF-16, so that the line is refused like any other that is no text.
const BROKEN: u8 = 0xff;

/// The input as UTF-8. JSON begins with ASCII or a byte order mark, so two bytes tell the encoding without a guess.
pub(super) fn as_utf8<'a>(mut input: impl Read + 'a) -> io::Result<impl BufRead + 'a> {
    let mut start = Vec::new();
    input.by_ref().take(2).read_to_end(&mut start)?;
    let unit: Option<fn([u8; 2]) -> u16> = match start[..] {
        [0xff, 0xfe] | [_, 0] => Some(u16::from_le_bytes),
        [0xfe, 0xff] | [0, _] => Some(u16::from_be_bytes),
        _ => None,
    };
    let input = Cursor::new(start).chain(input);
    let text: Box<dyn Read + 'a> = match unit {
        Some(unit) => {
            Box::new(Utf16 { bytes: BufReader::new(input).bytes(), unit, rest: VecDeque::new() })
        }
        None => Box::new(input),
    };
    Ok(BufReader::new(text))
}

struct Utf16<R> {
    bytes: io::Bytes<BufReader<R>>,
    unit: fn([u8; 2]) -> u16,
    /// What is left of the last character.
    rest: VecDeque<u8>,
}

impl<R: Read> Utf16<R> {
    fn next_unit(&mut self) -> io::Result<Option<u16>> {
        let Some(first) = self.bytes.next().transpose()? else { return Ok(None) };
        // Half a unit becomes a surrogate without its partner.
        Ok(Some(
            self.bytes.next().transpose()?.map_or(0xd800, |second| (self.unit)([first, second])),
        ))
    }
}

impl<R: Read> Read for Utf16<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        if self.rest.is_empty()
            && let Some(first) = self.next_unit()?
        {
            let second = if (0xd800..0xdc00).contains(&first) { self.next_unit()? } else { None };
            match char::decode_utf16([first].into_iter().chain(second)).next() {
                Some(Ok(letter)) => self.rest.extend(letter.encode_utf8(&mut [0; 4]).bytes()),
                _ => self.rest.push_back(BROKEN),
            }
        }
        self.rest.read(into)
    }
}
