//! Datagrams in and out.
//!
//! ```text
//! intake   opens a datagram, and passes each chunk to its handler
//! outbox   packs the chunks that leave together
//! upgrade  which version is spoken while replicas are upgraded one by one
//! rekey    takes a new cluster key
//! rivals   keeps out a second replica with the same id
//! ```

mod intake;
pub(super) mod outbox;
mod rekey;
pub(super) mod rivals;
pub(super) mod upgrade;
