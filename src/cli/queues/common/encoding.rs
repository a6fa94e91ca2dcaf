//! A file's text as UTF-8. The `>` of Windows PowerShell writes UTF-16, with a byte order mark.

use std::collections::VecDeque;
use std::io::{self, BufRead, Read};

use encoding_rs::{Decoder, DecoderResult, UTF_8};

/// What is said of a line whose read has failed with `InvalidData`.
pub(crate) const NOT_TEXT: &str = "is not UTF-8, nor UTF-16 with a byte order mark: convert the input, for example with iconv -f WINDOWS-1252 -t UTF-8";

/// Gives all text before the first malformed byte, and then fails with `InvalidData`. The readers that wrap `encoding_rs`
/// would change jobs by replacing such bytes, or hold a short line of a pipe back.
pub(crate) struct Decoded<R> {
    input: R,
    decoder: Decoder,
    text: VecDeque<u8>,
    /// What follows `text`, once that is known.
    end: Option<Result<(), io::ErrorKind>>,
}

impl<R> Decoded<R> {
    pub(crate) fn new(input: R) -> Self {
        Self { input, decoder: UTF_8.new_decoder(), text: VecDeque::new(), end: None }
    }
}

impl<R: BufRead> Read for Decoded<R> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        while self.text.is_empty() {
            if let Some(end) = self.end {
                return Ok(end.map(|()| 0)?);
            }
            let bytes = self.input.fill_buf()?;
            // UTF-16 grows by half at most. The rest is for a character that began in the last bytes.
            let (mut text, is_last) =
                (String::with_capacity(2 * bytes.len() + 16), bytes.is_empty());
            let (result, read) =
                self.decoder.decode_to_string_without_replacement(bytes, &mut text, is_last);
            self.input.consume(read);
            self.text = text.into_bytes().into();
            self.end = match result {
                DecoderResult::Malformed(..) => Some(Err(io::ErrorKind::InvalidData)),
                _ => is_last.then_some(Ok(())),
            };
        }
        self.text.read(into)
    }
}

#[cfg(test)]
mod tests {
    use std::io::BufReader;

    use super::*;

    #[test]
    fn nothing_is_replaced_however_a_pipe_cuts_the_bytes() {
        for (bytes, expected, is_whole) in [
            (&b"\xef\xbb\xbfa\xef\xbf\xbd"[..], "a\u{fffd}", true),
            (b"\xff\xfea\0\x3d\xd8\0\xde", "a😀", true),
            (b"\xfe\xff\0a", "a", true),
            (b"\xff\xfea\0\x3d\xd8b\0", "a", false),
            (b"\xff\xfea\0b", "a", false),
            (b"a\xfcb", "a", false),
            (b"\xef\xbb", "", false),
        ] {
            for piece in 1..=bytes.len() {
                let mut text = Vec::new();
                let read =
                    Decoded::new(BufReader::with_capacity(piece, bytes)).read_to_end(&mut text);
                assert_eq!((&text[..], read.is_ok()), (expected.as_bytes(), is_whole), "{bytes:?}");
            }
        }
    }
}
