//! What survives a restart: whose directory it is, which of the replica's lives it has seen, and the log.
//!
//! ```text
//! directory    the folder, for one process at a time
//! incarnation  which life this is
//! disk         what is asked of a disk               error        why storage cannot be used
//! names        what the log's files are called
//! version      which format all files here have      foreign      folders of another one
//! segment      the bytes of the log's files
//! scan         reading them; torn tails and damage       rules   what records may follow each other
//! log          appending to them                     buffered     reading a long file
//! snapshot     what they come to, in their place     compact      making one
//! lost         a disk that cannot be trusted        accept_loss  what is left of it, on an operator's word
//! copy         what another replica's storage holds      remains    reading what is left of a damaged log
//! bodies       long bodies, in files of their own
//! backup       a state in a file of its own            restore  a directory that begins with one
//! ```
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod accept_loss;
mod backup;
mod bodies;
mod buffered;
mod compact;
mod copy;
mod directory;
mod disk;
mod error;
mod foreign;
mod incarnation;
mod log;
mod lost;
mod names;
mod remains;
mod restore;
mod rules;
mod scan;
mod segment;
mod snapshot;
mod version;

pub use accept_loss::{Found, Loss, find_loss};
pub(crate) use backup::{BackupHeader, BackupReader, BackupWriter};
pub(crate) use bodies::BODIES;
pub use bodies::{BodyFiles, Hold, SpillLimits, Spilling, Tidying};
pub use compact::make_snapshot;
pub(crate) use copy::COPY;
pub use copy::{Piece, keep_piece, read_copy, read_piece};
pub(crate) use directory::DataDirectory;
pub use disk::Disk;
pub use disk::Folder;
pub use error::Error;
pub(crate) use incarnation::Owner;
pub use log::{Append, Recovered, SEGMENT_LENGTH, Storage};
pub(crate) use log::{SEGMENTS_PER_SNAPSHOT, runs_ahead};
pub use lost::remove_set_aside;
pub(crate) use lost::{count_set_aside, distrust};
pub use names::DISTRUSTED;
pub(crate) use names::{SERVED_WITH_CALLERS, SERVED_WITH_CLIENT_CA};
pub(crate) use restore::Restore;
pub(crate) use scan::{Scan, scan};
pub use snapshot::Made;
