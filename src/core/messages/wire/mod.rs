//! Datagrams: a header and chunks, packed to the largest datagram and sealed under the cluster key.
//!
//! ```text
//! chunk     the kinds of chunks
//! transfer  the fields of chunks about data that is longer than a datagram
//! limits    size limits
//! encode    chunks to bytes          decode    untrusted bytes to chunks
//! datagram  pack: chunks to sealed datagrams; open: the reverse
//! seal      encryption, authentication, replay protection
//! notice    datagrams to and from replicas whose ordinary ones are not accepted
//! path      notices that probe a path, and carry datagrams that are too long for it
//! dropped   why a datagram was dropped
//! ```
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod chunk;
mod limits;
mod transfer;

mod datagram;
mod decode;
mod encode;

mod dropped;
mod notice;
mod path;
mod seal;

pub use chunk::{Attained, Chunk, Header, Heard, Known, LogEnd, MessageRange, SeqRange};
pub use datagram::{Datagram, open, pack};
pub use dropped::{Dropped, Rival};
pub use limits::{
    MAX_ASKED, MAX_BOUNDARIES, MAX_CHUNKS, MAX_NAMES, MAX_NUMBER, MAX_PAYLOAD, MAX_RANGES,
    MAX_TRANSFER, MIN_FRAGMENT, MIN_MAX_DATAGRAM, fragment_size, max_payload,
};
pub use notice::{NOTICE_LEN, Notice, NoticeFrom, is_notice, open_notice, seal_notice};
pub use path::{MAX_RUN, MIN_PATH, Part, PathNotice, ProbeId, split};
pub use seal::{ClusterId, ClusterKey, MAX_DATAGRAM, Opened, Opener, Sealer};
pub use transfer::{
    Capacity, Cause, CopyPosition, Fragment, FragmentNack, SpaceReport, Subject, Transfer, block_of,
};

#[cfg(test)]
mod tests;
