//! Queues' names: the seven calls know queues by integers, their labels, and `Queues` by text. Label 7 is the name `7`.

use std::fmt;
use std::sync::Arc;

/// A queue's id: positive, unique, never used again.
pub type QueueId = i64;

/// A queue's name. Names that are not labels sort first, by their bytes; then labels, by their values.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub enum Name {
    /// Any other text.
    Text(Arc<str>),
    /// An integer in its canonical form: `007` and `-0` are not labels.
    Label(i64),
}

impl From<&str> for Name {
    fn from(text: &str) -> Self {
        integer(text.as_bytes()).map_or_else(|| Self::Text(text.into()), Self::Label)
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Label(label) => label.fmt(f),
        }
    }
}

/// Whether our libraries keep this queue for themselves, such as for results. Lists for people leave it out.
pub(crate) fn is_internal(queue: &str) -> bool {
    queue.starts_with("ftqueue.")
}

/// The integer whose canonical form is this text, if there is one.
pub(crate) fn integer(text: &[u8]) -> Option<i64> {
    let text = str::from_utf8(text).ok()?;
    let canonical = match text.strip_prefix('-').unwrap_or(text).as_bytes() {
        [b'0'] => text == "0",
        [b'1'..=b'9', ..] => true,
        _ => false,
    };
    text.parse().ok().filter(|_| canonical)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_label_is_written_in_one_way() {
        for label in [0, 7, -1, 10, i64::MIN, i64::MAX] {
            assert_eq!(Name::from(label.to_string().as_str()), Name::Label(label));
            assert_eq!(Name::Label(label).to_string(), label.to_string());
        }
        for text in ["", "-", "-0", "+7", "007", " 7", "7 ", "9223372036854775808", "0x7", "emails"]
        {
            assert_eq!(Name::from(text), Name::Text(text.into()));
            assert_eq!(Name::from(text).to_string(), text);
        }
    }
}
