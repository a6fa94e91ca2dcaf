//! How an incarnation starts: from what its storage holds, or with a lost disk.

use tracing::{debug, error, info, warn};

use super::NotStarted;
use super::shared::Shared;
use crate::core::config::Config;
use crate::core::messages::entry::{DiskState, Record, Replay as _};
use crate::core::replica::{Recovery, Replica};
use crate::core::storage::{Disk as _, Error, Folder, Storage, remove_set_aside};
use crate::model::types::Instant;

/// From this size on, in bytes, reading the log can take long enough to deserve a log message.
const LARGE: u64 = 256 << 20;

/// Opens storage and replays it into a replica. If `distrusted` is set or the log is damaged, the log is set aside, and the
/// replica starts with a lost disk. A single replica fails instead, since it has no peer to recover from.
///
/// # Errors
/// [`Error::Damaged`] for a single replica;
/// [`Error::Foreign`], [`Error::Failed`].
pub(super) fn begin(
    shared: &Shared,
    (owner, segment_length): (u64, u64),
    distrusted: Option<Error>,
    config: &Config,
    new_replica: impl Fn() -> Replica,
) -> Result<(Replica, Storage<Folder>), NotStarted> {
    let (directory, alone) = (shared.directory.as_path(), config.replicas == 1);
    let folder = Folder::new(directory);
    let names = folder.list().unwrap_or_default();
    let bytes: u64 = names.iter().filter_map(|name| folder.length(name).ok()).sum();
    match bytes >= LARGE {
        true => info!(bytes, "reading a large log: this may take some seconds"),
        false => debug!(bytes, "reading the log"),
    }
    let mut replica = new_replica();
    let opened = match distrusted {
        Some(damage) => Err(damage),
        None => {
            let mut reader = shared.spilling_start(Recovery::new(&mut replica, shared.stored()));
            let opened = Storage::open(Folder::new(directory), owner, segment_length, &mut reader);
            let (recovery, has_bodies) = reader.finish();
            recovery.finish();
            opened.and_then(|opened| has_bodies.map(|()| opened))
        }
    };
    // The cluster may have grown since --cluster was written.
    let alone = alone && replica.report(Instant::default()).configuration.slots.len() <= 1;
    match opened {
        // A machine that is added to a cluster begins with a lost disk.
        Ok((_, recovered))
            if alone && !replica.is_joining() && recovered.disk == DiskState::Lost =>
        {
            Err(Error::Damaged {
                path: directory.to_owned(),
                detail: "what was on the disk was lost".to_owned(),
            }
            .into())
        }
        Ok((storage, recovered)) => {
            check_count(replica.first_replicas(), config.replicas);
            if matches!(recovered.disk, DiskState::Sound | DiskState::Accepted) {
                let removed = remove_set_aside(&mut Folder::new(directory));
                removed.unwrap_or_else(|error| warn!(%error, "cannot remove data that was set aside: remove it by hand"));
            }
            debug!(
                records = recovered.records,
                cut_bytes = recovered.cut,
                delivered = %replica.delivered_through(),
                entries = %replica.ordered_through(),
                "log read"
            );
            Ok((replica, storage))
        }
        Err(damage @ Error::Damaged { .. }) if !alone => {
            error!(%damage, "local data cannot be trusted: it is set aside, and recovered from the other replicas");
            replica = new_replica();
            // The body files stay, and spare most of the copy. The replica checks them before it has recovered.
            Recovery::new(&mut replica, shared.stored()).record(Record::Lost);
            let storage = Storage::begin_lost(Folder::new(directory), owner, segment_length)?;
            Ok((replica, storage))
        }
        Err(error) => Err(error.into()),
    }
}

/// `--cluster` cannot change who votes. Another number is no error: the list may have changed while this replica was down.
fn check_count(first: Option<usize>, listed: usize) {
    if let Some(first) = first.filter(|first| *first != listed) {
        warn!(
            "the data directory is of a cluster of {first} replicas, and --cluster names {listed}: only `ftqueue replicas \
             set` changes their number, and that needs a majority of the {first}"
        );
    }
}
