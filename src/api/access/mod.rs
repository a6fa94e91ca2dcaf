//! Who calls, whether they are let in, and the record of it.

pub(super) mod audit;
pub(super) mod denial;
pub(super) mod gate;
pub(super) mod identify;
pub(super) mod security;
