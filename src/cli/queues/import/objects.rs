//! Cuts an input into JSON objects: one a line, or each over many lines, or all in an array.
//!
//! serde's own stream has no bound on an object, and stops at a byte order mark. So this finds the ends, and serde judges the rest.

use std::collections::BTreeMap;
use std::io::{self, BufRead};

use serde::de::IgnoredAny;
use serde_json::Deserializer;

use crate::cli::queues::common::encoding::NOT_TEXT;
use crate::model::operation::work::limits::MAX_PAYLOAD;
use crate::model::text::beginning;

/// The most bytes of an object. An escape takes up to six for one byte of a job.
pub(super) const LONGEST: usize = 7 * MAX_PAYLOAD;

/// A line that cannot be imported.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct BadLine {
    /// From 1.
    pub(super) line: u64,
    pub(super) why: String,
}

pub(super) struct Objects<R> {
    bytes: io::Bytes<R>,
    /// That of the next byte.
    line: u64,
    in_array: bool,
}

impl<R: BufRead> Objects<R> {
    pub(super) fn new(input: R) -> Self {
        Self { bytes: input.bytes(), line: 1, in_array: false }
    }

    /// The line in which the next object begins, and its JSON without blanks between the tokens. Stop at the first error.
    pub(super) fn read(&mut self) -> Result<Option<(u64, String)>, BadLine> {
        if !self.find_start().map_err(|why| BadLine { line: self.line, why })? {
            return Ok(None);
        }
        let line = self.line;
        self.read_rest().map(|text| Some((line, text))).map_err(|why| BadLine { line, why })
    }

    fn byte(&mut self) -> Result<Option<u8>, String> {
        let byte = self.bytes.next().transpose().map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => format!("it {NOT_TEXT}"),
            _ => format!("it cannot be read: {error}"),
        })?;
        self.line += u64::from(byte == Some(b'\n'));
        Ok(byte)
    }

    /// Reads through the next opening brace. False at the end of the input.
    fn find_start(&mut self) -> Result<bool, String> {
        loop {
            match self.byte()? {
                None if self.in_array => {
                    return Err("the input ends before the ] of its array".into());
                }
                None => return Ok(false),
                Some(b'{') => return Ok(true),
                Some(b'[') if !self.in_array => self.in_array = true,
                Some(b']') if self.in_array => self.in_array = false,
                // DOS tools end a file with Ctrl-Z, and `jq --seq` begins each object with RS.
                Some(b' ' | b'\t' | b'\r' | b'\n' | b',' | 0x1a | 0x1e) => {}
                // After `cat` of several files, any line can have a byte order mark.
                Some(0xef) if [self.byte()?, self.byte()?] == [Some(0xbb), Some(0xbf)] => {}
                Some(0x1f) => return Err("it looks compressed: pipe it through gunzip".into()),
                Some(0 | 0x80..) => return Err(NO_JSON_TEXT.into()),
                Some(other) => {
                    return Err(format!(
                        "expected a JSON object such as {{\"body\": \"text\"}}, but found `{}`. For plain lines, use `ftqueue send --lines`",
                        beginning(&[other], 8)
                    ));
                }
            }
        }
    }

    fn read_rest(&mut self) -> Result<String, String> {
        let (first_line, mut written, mut compact) = (self.line, vec![b'{'], vec![b'{']);
        let (mut depth, mut in_string, mut is_escaped) = (1, false, false);
        while depth > 0
            && written.len() < LONGEST
            && let Some(byte) = self.byte()?
        {
            written.push(byte);
            match (in_string, byte) {
                (true, b'\n' | b'\r') => break,
                (true, _) if is_escaped => is_escaped = false,
                (true, b'\\') => is_escaped = true,
                (_, b'"') => in_string = !in_string,
                (false, 0) => return Err(NO_JSON_TEXT.into()),
                (false, b'{') => depth += 1,
                (false, b'}') => depth -= 1,
                (false, b' ' | b'\t' | b'\r' | b'\n') => continue,
                _ => {}
            }
            compact.push(byte);
        }
        match serde_json::from_slice(&written) {
            Ok(IgnoredAny) => String::from_utf8(compact).map_err(|_| format!("it {NOT_TEXT}")),
            Err(error) if !error.is_eof() => {
                let text = error.to_string();
                let why = text.split(" at line ").next().unwrap_or_default();
                let why = if why.starts_with("control character") { OPEN_STRING } else { why };
                let line = first_line + error.line() as u64 - 1;
                Err(format!("invalid JSON: {why} (line {line}, column {})", error.column()))
            }
            Err(_) if written.len() == LONGEST => {
                Err("it is far too long: a body has up to 1 MiB".into())
            }
            Err(_) => Err("the input ends in the middle of this job".into()),
        }
    }
}

const NO_JSON_TEXT: &str =
    "it has a character outside JSON, or is neither UTF-8 nor UTF-16 with a byte order mark";
const OPEN_STRING: &str =
    "a string lacks its closing quote, or has a control character that is not escaped";

/// The members of a value that [`Objects`] gave, each as its JSON. So a number keeps all its digits. Those that are null are left out.
///
/// # Errors
/// If the value is no object, or has a name twice.
pub(super) fn members(json: &str) -> Result<BTreeMap<String, &str>, String> {
    let inner = json.strip_prefix('{').and_then(|it| it.strip_suffix('}'));
    let (mut rest, mut all) = (inner.ok_or("expected an object")?, BTreeMap::new());
    while !rest.is_empty() {
        let name = string(take_value(&mut rest))?;
        if all.contains_key(&name) {
            return Err(format!("\"{}\" is there twice", beginning(name.as_bytes(), 40)));
        }
        all.insert(name, take_value(&mut rest));
    }
    all.retain(|_, value| *value != "null");
    Ok(all)
}

/// Takes a value, and the colon or comma after it.
fn take_value<'a>(rest: &mut &'a str) -> &'a str {
    let mut values = Deserializer::from_str(rest).into_iter::<IgnoredAny>();
    values.next();
    let (value, after) = rest.split_at(values.byte_offset());
    *rest = after.get(1..).unwrap_or_default();
    value
}

/// The text of a JSON string.
pub(super) fn string(json: &str) -> Result<String, String> {
    serde_json::from_str(json).map_err(|_| match json.starts_with('"') {
        true => "a \\u escape is only half of a surrogate pair".to_owned(),
        false => "expected a string".to_owned(),
    })
}
