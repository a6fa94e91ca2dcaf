//! How a replica that is behind catches up, like a learner in etcd. It fetches entries that others still have in
//! memory, and copies their storage if they do not.
//!
//! ```text
//! learner  what is still lacking
//! learn    ask a member how far it has delivered            INQUIRY, SUMMARY
//! fetch    ask for entries, and send them                   FETCH, ENTRY
//! copy     ask for a snapshot and the log after it          COPYREQUEST
//! copying  the pieces that have arrived
//! givers   which replica to ask first
//! lend     send such pieces                                 COPY
//! ```

mod copy;
pub(super) mod copying;
mod fetch;
pub(super) mod givers;
mod learn;
pub(super) mod learner;
pub(super) mod lend;
