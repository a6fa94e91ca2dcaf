//! `ftqueue recover`: lets an operator accept the loss of data on a disk.

use std::io::{self, Write as _};
use std::path::PathBuf;

use clap::Args;
use serde_json::{Value, json};

use crate::cli::exit::Exit;
use crate::cli::flags::arguments::OutputArguments;
use crate::cli::serve::{cluster_name, unix_milliseconds};
use crate::core::jobs::queue::Stored;
use crate::core::messages::entry::{DiskState, Salvage as _};
use crate::core::replica::Snapshot;
use crate::core::storage::{self, BODIES, BodyFiles, DataDirectory, Folder, Found, Owner};
use crate::model::types::{Incarnation, MAX_SLOTS, ReplicaId};

/// The arguments of `recover`.
#[derive(Args, Debug)]
#[command(after_help = "\
Do not run this while a majority of the replicas still has its disks: start them all, and the others recover by themselves. \
This command is for a cluster of one that exits with 6, and for a cluster in which `ftqueue status` says that nothing can be \
recovered from the other replicas.

The replica continues with what can be read from DIR. Everything else that was on this disk is lost permanently, unless \
another replica has it. Some answered requests may be executed again when clients retry them.

  1. Try everything to get the disks back, of any replica. One that is merely down has lost nothing: start it.
  2. Copy all data directories to a safe place.
  3. Start all replicas. Give an empty directory to those whose directory is gone. \
Wait until `ftqueue status -v` shows `recovering` \
for each lost disk. If no replica has a sound disk, those with an empty directory stay `new`: continue without them.
  4. Stop the replicas that are `recovering`. Leave the others running: they keep their data.
  5. See with --dry-run how far each stopped directory can be read. This changes nothing.
  6. Run this command with --accept-loss for one of them: the one with the highest view, and among equal views the one with \
the highest entry. If another replica's disk is sound, do this even if nothing can be read: the data on the sound disk is kept.
  7. Start all replicas, and wait a minute. If still none serves, stop the next best replica that is `recovering`, accept the \
loss for it too, and start it again. Do not do this for more replicas than needed. The others recover by themselves.

If no replica has a sound disk and nothing can be read from any directory, restore a backup. Only if there is none, empty all \
directories: this starts a new cluster without any data.

A replica that was down meanwhile may have calls that the others lost. It cannot take part with them: `ftqueue status` says \
that it has operations that the others lack. Stop it, copy its directory to a safe place, empty the directory, and start the \
replica while the others serve.

If the file `incarnation` is missing or damaged, say with --id and --cluster-name which replica and cluster the directory \
belongs to. The file is then written again. If the log is sound, nothing is lost.

docs/operations/lost-disks.md has the same steps with examples. Exits with 1 if the disk is not lost, and with 3 if DIR cannot be used.

Examples:
  ftqueue recover --dry-run --data /var/lib/ftqueue
  ftqueue recover --accept-loss --data /var/lib/ftqueue")]
pub(crate) struct RecoverArguments {
    /// Accept that everything that cannot be read is lost permanently
    #[arg(long, required_unless_present = "dry_run")]
    accept_loss: bool,

    /// Show how far the directory can be read, and change nothing
    #[arg(long, conflicts_with = "accept_loss")]
    dry_run: bool,

    /// The data directory of a replica that is stopped
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    data: PathBuf,

    /// The replica that the directory belongs to, if the directory does not say so
    #[arg(long, env = "FTQUEUE_ID", value_parser = clap::value_parser!(u8).range(..MAX_SLOTS as i64))]
    id: Option<u8>,

    /// The cluster that the directory belongs to, if the directory does not say so
    #[arg(long, env = "FTQUEUE_CLUSTER_NAME", value_name = "NAME", value_parser = cluster_name)]
    cluster_name: Option<String>,

    #[command(flatten)]
    output: OutputArguments,
}

/// The result of a recovery.
enum Recovered {
    /// This much can be read. Nothing was changed.
    Readable { held: Box<Snapshot> },
    /// The log is intact, but the file that names its owner is not. Nothing was changed.
    OwnerUnwritten,
    /// The loss was accepted: from now on only what could be read counts.
    Accepted { held: Box<Snapshot> },
    /// The log is intact. The file that names its owner was not, and has been rewritten.
    OwnerWritten,
    /// There is nothing to do.
    NotLost(DiskState),
}

/// Why a recovery failed.
enum Failure {
    Storage(storage::Error),
    /// Nothing says whose directory it is.
    Ownerless(storage::Error),
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) fn run(arguments: &RecoverArguments) -> io::Result<Exit> {
    let mut out = io::stdout().lock();
    let told = recover(arguments).map(|(owner, recovered)| tell(&owner, &recovered));
    let (exit, why) = match told {
        Ok(Ok((text, object))) => {
            writeln!(out, "{}", if arguments.output.json { object.to_string() } else { text })?;
            return Ok(Exit::Ok);
        }
        Ok(Err(why)) => (Exit::Refused, why.to_owned()),
        Err(Failure::Storage(error)) => (Exit::Unreachable, error.to_string()),
        Err(Failure::Ownerless(error)) => (
            Exit::Unreachable,
            format!("{error}; say with --id and --cluster-name whose directory it is"),
        ),
    };
    if arguments.output.json {
        writeln!(out, "{}", json!({ "error": why }))?;
    } else {
        writeln!(io::stderr(), "error: {why}")?;
    }
    Ok(exit)
}

/// The result, for people and for machines; or why there is nothing to do.
fn tell(owner: &Owner, recovered: &Recovered) -> Result<(String, Value), &'static str> {
    let Owner { cluster, replica } = owner;
    let whose = format!("replica {} of cluster {cluster}", replica.0);
    let reach = |held: &Snapshot| {
        let (view, last) = held.end();
        let (delivered, sequence) = (held.delivered_through(), held.state().queues().sequence());
        let object = json!({
            "replica": replica.0,
            "cluster": cluster,
            "last": last.0,
            "view": view.to_string(),
            "delivered": delivered.0,
            "sequence": sequence,
        });
        let text = format!(
            "view {view}, entry {} (delivered through entry {}, sequence {sequence})",
            last.0, delivered.0
        );
        (text, object)
    };
    let sound = json!({ "replica": replica.0, "cluster": cluster, "lost": false });
    match recovered {
        Recovered::Readable { held } => {
            let (reach, object) = reach(held);
            let text = format!("{whose} can be read up to {reach}\nnothing was changed");
            Ok((text, object))
        }
        Recovered::Accepted { held } => {
            let (reach, object) = reach(held);
            let text = format!(
                "{whose} continues from {reach}\n\
                 start it now. What came later is lost, unless another replica has it"
            );
            Ok((text, object))
        }
        Recovered::OwnerUnwritten => {
            let text = format!(
                "the log of {whose} is sound, so nothing would be lost: --accept-loss only writes the file `incarnation` \
                 again\nnothing was changed"
            );
            Ok((text, sound))
        }
        Recovered::OwnerWritten => {
            let text = format!(
                "the log is sound, and nothing is lost: the file `incarnation` says again that the directory belongs to \
                 {whose}\nstart it now: it has everything that it had"
            );
            Ok((text, sound))
        }
        Recovered::NotLost(DiskState::Empty | DiskState::New) => Err(
            "the disk is new, so nothing is known to be lost. If its cluster has answered calls before, accept the loss \
             for a replica that is `recovering` first; see 'ftqueue recover --help'",
        ),
        Recovered::NotLost(_) => Err("the disk is sound: nothing is lost"),
    }
}

fn recover(arguments: &RecoverArguments) -> Result<(Owner, Recovered), Failure> {
    if !arguments.data.is_dir() {
        let (path, source) = (arguments.data.clone(), io::ErrorKind::NotFound.into());
        return Err(storage::Error::Unusable { path, source }.into());
    }
    let directory = DataDirectory::open(&arguments.data)?;
    let RecoverArguments { id, cluster_name, dry_run, .. } = arguments;
    let told = id.zip(cluster_name.clone());
    let (owner, last, found) = match (directory.owner_and_last_incarnation(), told) {
        (Ok((owner, last)), _) => {
            let replica = id.map_or(owner.replica, ReplicaId);
            let cluster = cluster_name.clone().unwrap_or_else(|| owner.cluster.clone());
            let taken_for = Owner { cluster, replica };
            if taken_for != owner {
                return Err(directory.of_another(&owner, &taken_for).into());
            }
            (owner, last, true)
        }
        (Err(storage::Error::Damaged { .. }), Some((id, cluster))) => {
            (Owner { cluster, replica: ReplicaId(id) }, Incarnation(0), false)
        }
        (Err(error @ storage::Error::Damaged { .. }), None) => {
            return Err(Failure::Ownerless(error));
        }
        (Err(error), _) => return Err(error.into()),
    };
    // The bodies that have a file would not fit the memory beside the rest.
    let mut folder = Folder::inside(directory.path(), BODIES);
    let files = BodyFiles::open(&mut folder)?;
    if !*dry_run {
        // The log may have a body that is damaged in its file.
        files.begin_check();
        let failed = |source| storage::Error::Failed {
            doing: "reading",
            path: directory.path().join(BODIES),
            source,
        };
        while files.check_next(&folder).map_err(failed)? {}
    }
    let stored = Stored::by(move |stub| files.has(stub));
    let empty = || Snapshot::default().beside(stored.clone());
    let loss = match directory.find_loss(owner.hash(), empty)? {
        Found::Lost(loss) => Some(loss),
        Found::NotLost(DiskState::Sound | DiskState::Accepted) if !found => None,
        Found::NotLost(state) => return Ok((owner, Recovered::NotLost(state))),
    };
    if *dry_run {
        let readable = loss.map(|loss| Recovered::Readable { held: Box::new(loss.into_held()) });
        return Ok((owner, readable.unwrap_or(Recovered::OwnerUnwritten)));
    }
    // With an earlier generation, the next start would mistake the disk for another machine's.
    let generation = match &loss {
        _ if found => last.generation(),
        Some(loss) => loss.held().generation_of(owner.replica),
        None => {
            let mut held = empty();
            storage::scan(&Folder::new(directory.path()), Some(owner.hash()), &mut held)?;
            held.generation_of(owner.replica)
        }
    };
    let last = last.max(Incarnation::first_of(generation));
    // This comes first: a start does not trust the contents of a directory without an owner.
    let incarnation = directory.begin_incarnation(&owner, last, unix_milliseconds())?;
    let recovered = match loss {
        Some(loss) => Recovered::Accepted { held: Box::new(loss.accept(incarnation)?) },
        None => Recovered::OwnerWritten,
    };
    Ok((owner, recovered))
}

impl From<storage::Error> for Failure {
    fn from(error: storage::Error) -> Self {
        Self::Storage(error)
    }
}
