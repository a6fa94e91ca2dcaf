//! Connections and HTTP/2: what happens before a call reaches its service.

pub(super) mod compression;
pub(super) mod connections;
pub(super) mod descriptors;
pub(super) mod origin;
mod pace;
pub(super) mod refusals;
