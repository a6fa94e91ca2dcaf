//! Authentication, access control and the audit log.

pub(super) mod audit;
pub(super) mod denial;
pub(super) mod gate;
pub(super) mod identify;
pub(super) mod security;
mod signers;
