//! What a replica sends, logs and is told. The protocol, the jobs and storage all speak in these.

pub(crate) mod entry;
pub(crate) mod event;
pub(crate) mod wire;
