//! What an item holds: an integer, or the content of a job.

use crate::core::jobs::queue::digest::Digest;
use crate::core::jobs::queue::size::Size;
use crate::model::operation::work::Content;
use crate::model::types::Stub;

/// What an item holds.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::core::jobs::queue) enum Value {
    /// Pushed by `QPush`.
    Integer(i64),
    /// Pushed by `Push`.
    Content(Content),
}

impl Value {
    /// The integer that it is for the seven calls, if it is one.
    pub(in crate::core::jobs::queue) fn integer(&self) -> Option<i64> {
        match self {
            Self::Integer(item) => Some(*item),
            Self::Content(content) => content.integer(),
        }
    }

    /// The same for the calls of `Queues`.
    pub(in crate::core::jobs::queue) fn content(&self) -> Content {
        match self {
            Self::Integer(item) => Content::new(0, Vec::new(), item.to_string().as_bytes()),
            Self::Content(content) => content.clone(),
        }
    }

    /// How many bytes that content has with its whole body.
    pub(in crate::core::jobs::queue) fn full_len(&self) -> usize {
        match self {
            Self::Integer(_) => self.content().len(),
            Self::Content(content) => content.full_len(),
        }
    }

    /// When it was pushed, in milliseconds since 1970. An integer does not know that.
    pub(in crate::core::jobs::queue) fn push_time(&self) -> Option<u64> {
        match self {
            Self::Integer(_) => None,
            Self::Content(content) => Some(content.push_time()),
        }
    }

    /// Adds all of it.
    pub(in crate::core::jobs::queue) fn add_to(&self, digest: &mut Digest) {
        match self {
            Self::Integer(item) => digest.add(item.cast_unsigned()),
            Self::Content(content) => digest.add_bytes(content.bytes()),
        }
    }

    /// What it counts for towards the limits.
    pub(in crate::core::jobs::queue) fn size(&self) -> Size {
        match self {
            Self::Integer(_) => Size::INTEGER,
            Self::Content(content) => Size::of(content),
        }
    }

    /// The stub of its body, if that is long.
    pub(in crate::core::jobs::queue) fn stub(&self) -> Option<Stub> {
        match self {
            Self::Integer(_) => None,
            Self::Content(content) => content.stub(),
        }
    }
}
