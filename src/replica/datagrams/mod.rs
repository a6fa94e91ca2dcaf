//! Datagrams in and out.
//!
//! ```text
//! intake   opens a datagram, and passes each chunk to its handler
//! outbox   packs the chunks that leave together
//! upgrade  which version is spoken while replicas are upgraded one by one
//! rivals   keeps out a second replica with the same id
//! ```

mod intake;
pub(super) mod outbox;
pub(super) mod rivals;
pub(super) mod upgrade;
