//! What survives a restart: the directory's owner, the replica's last incarnation, and the log.
//!
//! ```text
//! directory    the folder, locked by one process        incarnation  the number of this start
//! disk         the interface to a disk                  error        why storage cannot be used
//! names        the names of the log's files             segment      the bytes of the log's files
//! version      the format of all files                  foreign      folders of another format or owner
//! scan         reading the log; torn tails and damage   rules        which records can follow each other
//! log          appending to the log                     buffered     reading a long file
//! snapshot     the file that replaces old segments      compact      making a snapshot
//! lost         a disk that cannot be trusted            accept_loss  continuing with what is left of it
//! copy         a copy of another replica's storage      remains      reading what is left of a damaged log
//! bodies       long bodies, in separate files           quota        a limit on the length of all files
//! backup       a state in a single file                 restore      a directory that begins with a backup
//! differed     the files of an outvoted state           removal      freeing large files in steps
//! ```
#![deny(clippy::unwrap_used, clippy::indexing_slicing, clippy::cast_possible_truncation)]

mod accept_loss;
mod backup;
mod bodies;
mod buffered;
mod compact;
mod copy;
pub(crate) mod differed;
mod directory;
mod disk;
mod error;
mod foreign;
mod incarnation;
mod init;
mod log;
mod lost;
mod names;
mod quota;
mod remains;
mod removal;
mod restore;
mod rules;
mod scan;
mod segment;
mod snapshot;
mod version;

pub use accept_loss::{Found, Loss, find_loss};
pub(crate) use backup::{BackupHeader, BackupReader, BackupWriter, guard_of};
pub(crate) use bodies::BODIES;
pub use bodies::{BodyFiles, Hold, SpillLimits, Spilling, Tidying};
pub use compact::{Cut, make_snapshot};
pub(crate) use copy::COPY;
pub use copy::{Piece, keep_piece, read_copy, read_piece};
pub(crate) use directory::DataDirectory;
pub use disk::Disk;
pub use disk::Folder;
pub use error::Error;
pub(crate) use foreign::has_newest_format;
pub(crate) use incarnation::Owner;
pub(crate) use init::{allow_new_cluster, forbid_new_cluster, is_new_cluster_allowed};
pub use log::{Append, Recovered, SEGMENT_LENGTH, Storage};
pub(crate) use log::{SEGMENTS_PER_SNAPSHOT, runs_ahead};
pub use lost::remove_set_aside;
pub(crate) use lost::{count_set_aside, distrust};
pub use names::DISTRUSTED;
pub(crate) use names::{SERVED_WITH_CALLERS, SERVED_WITH_CLIENT_CA};
pub(crate) use quota::Quota;
pub(crate) use removal::Removal;
pub(crate) use restore::Restore;
pub(crate) use scan::{Scan, scan};
pub use snapshot::Made;
