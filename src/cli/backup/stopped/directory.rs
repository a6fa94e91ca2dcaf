//! The data directory of one stopped replica. Nothing here writes to it.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Display, Path};

use bytes::Bytes;

use crate::cli::backup::check::NotMade;
use crate::core::jobs::queue::{Queues, Stored};
use crate::core::panics::Place;
use crate::core::replica::StoppedLog;
use crate::core::storage::{
    BODIES, BodyFiles, DISTRUSTED, DataDirectory, Error, Folder, Owner, runs_ahead, scan,
};
use crate::model::types::{Member, Stub};

/// A directory on which no replica can start while this exists.
pub(super) struct Directory {
    pub(super) locked: DataDirectory,
    pub(super) owner: Owner,
    /// The last incarnation that ran on it.
    pub(super) member: Member,
    pub(super) outline: StoppedLog,
    pub(super) files: BodyFiles,
    /// Why it can lack entries that its replica has acked.
    pub(super) doubt: Option<&'static str>,
}

impl Directory {
    /// Locks it, and checks its log.
    pub(super) fn open(path: &Path, cut: Place) -> Result<Self, NotMade> {
        let locked = DataDirectory::open_to_read(path).map_err(refusal)?;
        let (owner, incarnation) = locked.owner_and_last_incarnation().map_err(refusal)?;
        let mut outline = StoppedLog::outline(cut);
        read(&locked, &owner, &mut outline)?;
        let files = BodyFiles::open_to_read(&Folder::inside(path, BODIES)).map_err(refusal)?;
        let doubt = if !outline.is_sound() || path.join(DISTRUSTED).try_exists()? {
            Some("its disk was new or lost, and has not recovered")
        } else {
            runs_ahead(&locked.folder())?.then_some("it crashed with --durability async")
        };
        let member = Member { id: owner.replica, incarnation };
        Ok(Self { locked, owner, member, outline, files, doubt })
    }

    /// Its path, for messages.
    pub(super) fn name(&self) -> Display<'_> {
        self.locked.path().display()
    }

    /// Executes its log up to `cut`. The state holds the bodies that are not `stored`.
    pub(super) fn state_before(&self, cut: Place, stored: Stored) -> Result<Queues, NotMade> {
        Ok(self.execute(cut, stored)?.state().queues().fork())
    }

    /// The same for the state of a backup, which must not be known to be wrong.
    pub(super) fn trusted_state_before(
        &self,
        cut: Place,
        stored: Stored,
        warnings: &mut Vec<String>,
    ) -> Result<Queues, NotMade> {
        let (log, name) = (self.execute(cut, stored)?, self.name());
        if log.is_outvoted(self.member.id) {
            let why = "its state differs from that of a majority: name it last, or leave it out";
            return Err(NotMade::Here(format!("{name}: {why}")));
        }
        if log.state().is_disputed() {
            warnings.push(format!("the states of the replicas differ, and no majority agrees: that of {name} may be wrong"));
        }
        Ok(log.state().queues().fork())
    }

    /// The log, executed up to `cut`.
    pub(super) fn execute(&self, cut: Place, stored: Stored) -> Result<StoppedLog, NotMade> {
        let mut log = StoppedLog::executing(cut, stored);
        let ended = catch_unwind(AssertUnwindSafe(|| read(&self.locked, &self.owner, &mut log)));
        let why = match (ended, log.stuck_at) {
            (Ok(result), None) => return result.map(|()| log),
            (Ok(_), Some(at)) => {
                format!("this version cannot read operation {at}: use that of the replicas")
            }
            (Err(_), Some(at)) => {
                format!("a bug stops operation {at}: leave it out with --before {at}")
            }
            (Err(_), None) => "a bug stops the reading of its files: try without it".to_owned(),
        };
        Err(NotMade::Here(format!("{}: {why}", self.name())))
    }

    /// Reads bodies from its files. None for each that is absent or damaged.
    pub(super) fn bodies(&self, stubs: &[Stub]) -> Result<Vec<Option<Bytes>>, NotMade> {
        Ok(self.files.read(&Folder::inside(self.locked.path(), BODIES), stubs)?)
    }
}

fn read(locked: &DataDirectory, owner: &Owner, log: &mut StoppedLog) -> Result<(), NotMade> {
    scan(&locked.folder(), Some(owner.hash()), log).map_err(refusal)?;
    log.finish();
    Ok(())
}

fn refusal(error: Error) -> NotMade {
    match error {
        Error::Locked { .. } => NotMade::Here(format!("{error}: stop its replica first")),
        Error::Damaged { .. } => NotMade::Damaged(format!("{error}; try without that directory")),
        _ => NotMade::Here(error.to_string()),
    }
}
