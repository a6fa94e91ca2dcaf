//! An example of each common or recent error of a task. Tallies count errors by the hashes of their patterns.

use std::cmp::Reverse;

use twox_hash::XxHash3_64;

use super::fields::{read_text, write_bytes};
use crate::model::codec::{Malformed, Reader, Writer};
use crate::model::operation::work::filter::error_pattern;

/// How many examples are kept, and how many of them because they are the most common.
const MOST: usize = 10;
const COMMON: usize = 4;
/// A long error keeps so many bytes of each end: exceptions begin with their cause, and the output of programs ends with it.
const END: usize = 120;

#[derive(Clone)]
struct Example {
    hash: u32,
    count: u64,
    /// When it last came, in seconds since 1970.
    second: u64,
    text: String,
}

/// The most recent comes last.
#[derive(Clone, Default)]
pub(super) struct Examples(Vec<Example>);

impl Examples {
    /// Gives the hash of the error's pattern.
    pub(super) fn note(&mut self, error: &[u8], second: u64) -> u32 {
        if let Some(same) = self.0.last_mut().filter(|last| last.text.as_bytes() == error) {
            (same.count, same.second) = (same.count.saturating_add(1), second);
            return same.hash;
        }
        let error = String::from_utf8_lossy(error);
        let hash = XxHash3_64::oneshot(error_pattern(&error).as_bytes()) as u32;
        self.add(Example { hash, count: 1, second, text: shortened(&error) });
        hash
    }

    fn add(&mut self, mut example: Example) {
        if let Some(known) = self.0.iter().position(|it| it.hash == example.hash) {
            example.count = example.count.saturating_add(self.0.remove(known).count);
        } else if self.0.len() == MOST {
            let mut places: [usize; MOST] = std::array::from_fn(|place| place);
            places.sort_by_key(|place| Reverse(self.0[*place].count));
            self.0.remove(places[COMMON..].iter().copied().min().unwrap_or(0));
        }
        self.0.push(example);
    }

    pub(super) fn absorb(&mut self, other: Self) {
        other.0.into_iter().for_each(|example| self.add(example));
    }

    pub(super) fn text_of(&self, hash: u32) -> Option<&str> {
        self.0.iter().find(|it| it.hash == hash).map(|it| &*it.text)
    }

    pub(super) fn forget_before(&mut self, second: u64) {
        self.0.retain(|it| it.second >= second);
    }

    pub(super) fn encode(&self, writer: &mut Writer<'_>) {
        writer.count(self.0.len());
        for Example { hash, count, second, text } in &self.0 {
            writer.u32(*hash);
            writer.varint(*count);
            writer.varint(*second);
            write_bytes(writer, text.as_bytes());
        }
    }

    pub(super) fn decode(reader: &mut Reader<'_>) -> Result<Self, Malformed> {
        let examples = (0..reader.count(MOST)?).map(|_| {
            let (hash, count, second) = (reader.u32()?, reader.varint()?, reader.varint()?);
            Ok(Example { hash, count, second, text: read_text(reader)? })
        });
        examples.collect::<Result<_, _>>().map(Self)
    }
}

fn shortened(error: &str) -> String {
    if error.len() <= 2 * END + 10 {
        return error.to_owned();
    }
    let cut = |near: usize| (0..=near).rfind(|at| error.is_char_boundary(*at)).unwrap_or(0);
    [&error[..cut(END)], " … ", &error[cut(error.len() - END)..]].concat()
}
