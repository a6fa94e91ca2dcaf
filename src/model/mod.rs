//! The vocabulary of all layers: operations, identifiers, and their bytes.

pub(crate) mod codec;
#[cfg(feature = "server")]
pub(crate) mod durations;
pub(crate) mod operation;
pub(crate) mod text;
pub(crate) mod types;
