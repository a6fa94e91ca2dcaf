//! `ftqueue restore`: the data directory of a replica of a new cluster, from a backup.

use std::fs::File;
use std::io::{self, BufReader, IsTerminal as _, Read, Write as _};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use clap::Args;
use serde_json::json;

use crate::cli::backup::summary::Summary;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{OutputArguments, is_stream};
use crate::cli::output::paste::{quoted, typed};
use crate::cli::output::progress::Progress;
use crate::cli::serve::{cluster_name, unix_milliseconds};
use crate::core::jobs::queue::{Limits, Queues, Stored};
use crate::core::messages::entry::Replacement;
use crate::core::messages::wire::ClusterId;
use crate::core::replica::Snapshot;
use crate::core::storage::{self, BackupHeader, BackupReader, Owner, Restore};
use crate::model::types::{Level, MAX_REPLICAS, ReplicaId, Stub, ViewNumber};

/// How many bytes of bodies go into one file.
const BODY_FILE: u64 = 16 << 20;

/// The arguments of `restore`.
#[derive(Args, Debug)]
#[command(after_help = "\
Run it once for every replica of the new cluster, each with its own --id and directory, and all with the same backup and \
--cluster-name. Then start the replicas. No running server is needed. The directory is usable only once the whole \
backup was checked. `-` reads it from standard input.

The new cluster has the queues of the backup with their ids, labels and jobs. Sequences and queue ids continue from there. \
A request with an idempotency key that was answered before the backup gets the same response again and is not executed twice. Everything that was \
answered after the backup is missing.

Jobs that finished after the backup run again. So all queues begin paused: look at them, and then run \
`ftqueue resume --restored`. The attempts that ran during the backup do not count.

Choose a name that no cluster has had, nor an earlier restore of the same backup. The name keeps the new replicas apart from \
those of the old cluster if one of them still runs. Replicas of two clusters with the same name and key would join each other \
and lose data.

Run it as the user that will run the replica: only that user can read the directory. A backup has no settings, so start the \
replicas with the flags for the cluster key, TLS and callers again. If the old cluster had callers, a start without them is refused.

The first start needs all replicas, and compares their backups. If a majority was restored, the rest can have empty \
directories.

Exits with 6 if the backup is damaged, and with 3 if it cannot be read or DIR cannot be used.

Examples:
  ftqueue restore monday.backup --id 0 --data data/r0 --cluster-name after-monday
  ftqueue restore monday.backup --id 1 --data data/r1 --cluster-name after-monday
  ftqueue restore monday.backup --id 2 --data data/r2 --cluster-name after-monday
The same from a compressed backup:
  gunzip < monday.backup.gz | ftqueue restore - --id 0 --data data/r0 --cluster-name after-monday")]
pub(crate) struct RestoreArguments {
    /// The backup, or `-` for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// The data directory to create; an empty one may exist
    #[arg(long, env = "FTQUEUE_DATA", value_name = "DIR")]
    data: PathBuf,

    /// The replica whose directory it is: its number in the new cluster
    #[arg(long, env = "FTQUEUE_ID", value_parser = clap::value_parser!(u8).range(..MAX_REPLICAS as i64))]
    id: u8,

    /// The new cluster's name, which no cluster or earlier restore has had
    #[arg(long, env = "FTQUEUE_CLUSTER_NAME", value_name = "NAME", value_parser = cluster_name)]
    cluster_name: String,

    /// Allow the old cluster's name. Safe only if no old replica will ever run again: an old one would join the new cluster
    #[arg(long)]
    same_name: bool,

    #[command(flatten)]
    output: OutputArguments,
}

/// Why nothing was made.
struct NotMade {
    exit: Exit,
    why: String,
}

impl From<storage::Error> for NotMade {
    fn from(error: storage::Error) -> Self {
        let exit = match &error {
            storage::Error::Damaged { .. } => Exit::Damaged,
            _ => Exit::Unreachable,
        };
        Self { exit, why: error.to_string() }
    }
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) fn run(arguments: &RestoreArguments) -> io::Result<Exit> {
    let (made, mut out) = (make(arguments), io::stdout().lock());
    let RestoreArguments { data, id, cluster_name, output, .. } = arguments;
    match made {
        Ok((summary, paused)) if output.json => {
            let object = json!({
                "backup": summary.object(),
                "data": data.to_string_lossy(),
                "replica": id,
                "cluster": cluster_name,
                "paused_queues": paused,
            });
            writeln!(out, "{object}")?;
            Ok(Exit::Ok)
        }
        Ok((summary, paused)) => {
            let (directory, text) = (data.display(), summary.text());
            writeln!(
                out,
                "{text}\nrestored as replica {id} of cluster {cluster_name}, in {directory}"
            )?;
            writeln!(out, "paused   queues {paused}, until `ftqueue resume --restored`")?;
            // Replicas whose list has a gap wait to be added, and a replaced machine leaves one.
            writeln!(out, "ids      must count from 0 without a gap, here and in --cluster")?;
            writeln!(out, "keep     the cluster key, TLS and callers: add their flags again")?;
            let in_environment = std::env::var_os("FTQUEUE_CLUSTER").is_some();
            let next = if in_environment { settings_lines } else { serve_line };
            writeln!(out, "next     {}", next(arguments))?;
            Ok(Exit::Ok)
        }
        Err(NotMade { exit, why }) => {
            if output.json {
                writeln!(out, "{}", json!({ "error": why, "damaged": exit == Exit::Damaged }))?;
            } else {
                writeln!(io::stderr(), "error: {why}")?;
            }
            Ok(exit)
        }
    }
}

/// Also returns how many queues it has paused.
fn make(arguments: &RestoreArguments) -> Result<(Summary, usize), NotMade> {
    let RestoreArguments { file, data, id, cluster_name, same_name, output } = arguments;
    let progress = Progress::new("restoring", output.json);
    // First of all: no replica must take the directory for a new one after a failure.
    let mut restore = Restore::begin(data)?;
    let (backup, header) = open(file, &progress)?;
    if *cluster_name == header.cluster && !same_name {
        let why = format!(
            "the backup is of a cluster that is called {cluster_name}, too: give the new one another name, so that \
             the replicas of both keep apart (or see --same-name)"
        );
        return Err(NotMade { exit: Exit::Usage, why });
    }
    let guard = header.guard;
    let (summary, mut queues) =
        match read_all((backup, header), file, &progress, |bodies| restore.store(bodies)) {
            Ok(read) => read,
            Err(error) => {
                restore.abandon();
                return Err(error.into());
            }
        };
    let owner = Owner { cluster: cluster_name.clone(), replica: ReplicaId(*id) };
    let paused = queues.prepare_restored();
    queues.begin_cluster(1 + ClusterId::from_name(cluster_name).0 % 4_096);
    guard.map_or(Ok(()), |name| restore.guard(name))?;
    restore.finish(&owner, unix_milliseconds(), &replacement(queues, summary.check))?;
    Ok((summary, paused))
}

/// Reads a whole backup, all of which must be right; from standard input if it is `-`. Most long bodies are only checked.
///
/// # Errors
/// [`storage::Error::Damaged`], [`storage::Error::Failed`].
pub(in crate::cli) fn read(
    file: &Path,
    progress: &Progress,
) -> Result<(Summary, Queues), storage::Error> {
    read_all(open(file, progress)?, file, progress, |_| Ok(()))
}

type Opened = (BackupReader<Box<dyn Read>>, BackupHeader);

fn open(file: &Path, progress: &Progress) -> Result<Opened, storage::Error> {
    let failed = |doing, path: &Path, source| storage::Error::Failed {
        doing,
        path: path.to_owned(),
        source,
    };
    if !is_stream(file) {
        let opened = File::open(file).map_err(|source| failed("opening", file, source))?;
        progress.expect(opened.metadata().map_or(0, |about| about.len()));
        return BackupReader::begin(Box::new(BufReader::new(progress.reader(opened))), file);
    }
    let (stdin, path) = (io::stdin().lock(), Path::new("standard input"));
    if stdin.is_terminal() {
        return Err(failed("reading", path, io::Error::other("it is a terminal")));
    }
    BackupReader::begin(Box::new(progress.reader(stdin)), path)
}

/// Reads the state. Long bodies go to `store` whenever they would fill a file, so that they take little memory.
fn read_all(
    (mut backup, header): Opened,
    file: &Path,
    progress: &Progress,
    mut store: impl FnMut(&[(Stub, Bytes)]) -> Result<(), storage::Error>,
) -> Result<(Summary, Queues), storage::Error> {
    let (mut queues, mut stored) = (Queues::new(Limits::DEFAULT), Vec::new());
    while let Some(part) = backup.part()? {
        queues.read_part(&part).map_err(|malformed| backup.bad(malformed.0))?;
        if queues.bodies().loose_bytes() >= BODY_FILE {
            let bodies = queues.bodies().oldest_loose(u64::MAX, u64::MAX);
            store(&bodies)?;
            stored.extend(bodies.iter().map(|(stub, _)| *stub));
            queues.bodies_mut().drop_loose_beyond(0);
        }
    }
    queues.parts_end().map_err(|malformed| backup.bad(malformed.0))?;
    let told = (header.cluster_id, header.sequence, (header.queues, header.items));
    if (queues.cluster_id(), queues.sequence(), queues.counts()) != told {
        return Err(backup.bad("it is not what its header says"));
    }
    stored.sort_unstable();
    let stored = Stored::by(move |stub| stored.binary_search(&stub).is_ok());
    let lost = queues.without_bodies(&stored).count();
    if lost > 0 {
        let warning = format!(
            "{lost} jobs in this backup have no body, because no replica had it: they will become dead"
        );
        progress.suspend(|| writeln!(io::stderr(), "warning: {warning}")).ok();
    }
    let summary =
        Summary { file: file.to_owned(), header, bytes: backup.bytes(), check: backup.check() };
    Ok((summary, queues))
}

/// The log of a cluster that begins with these queues.
///
/// The first view's number is derived from the backup's checksum. Replicas assume that entries with the same number and view
/// are identical. With this view number, that happens only for logs from the same backup. A cluster that began empty numbers
/// its views from 1, so it has no such entry. Another release makes another state of the same backup.
fn replacement(queues: Queues, check: [u8; 16]) -> Replacement {
    let [one, two, three, four, ..] = check;
    let mark = u32::from_be_bytes([one ^ Level::HIGHEST.0, two, three, four]);
    Snapshot::beginning(queues.into(), ViewNumber::of_restore(mark)).make_replacement()
}

/// The next steps if the replicas get their settings from the environment, as in the compose file. Then only the cluster's
/// name changes.
fn settings_lines(arguments: &RestoreArguments) -> String {
    let name = &arguments.cluster_name;
    format!(
        "restore the other replicas, too; then set FTQUEUE_CLUSTER_NAME={name} for all, and start them. With Docker:\n\
         \x20        echo FTQUEUE_CLUSTER_NAME={name} >> cluster.env\n\
         \x20        docker compose --env-file cluster.env up -d"
    )
}

/// The command that starts the replica, except for what the backup cannot know.
fn serve_line(arguments: &RestoreArguments) -> String {
    let RestoreArguments { data, id, cluster_name, .. } = arguments;
    let program = std::env::current_exe().map_or_else(|_| "ftqueue".to_owned(), |it| typed(&it));
    let data = quoted(&data.to_string_lossy());
    format!(
        "{program} serve --id {id} --cluster-name {cluster_name} --data {data} --cluster 0=HOST:PORT,… \
         --listen HOST:PORT"
    )
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::core::storage::{BackupWriter, Error};
    use crate::model::operation::{IntegerOp, Operation, RequestName};

    fn queues() -> Queues {
        let mut queues = Queues::new(Limits::DEFAULT);
        let request = Some(RequestName { client: "me".into(), number: 1 });
        queues.apply(&Operation::new(IntegerOp::Create { label: -7 }, request));
        for item in [3, -4, i64::MAX] {
            let action = IntegerOp::Push { queue: 1, item };
            queues.apply(&Operation::new(action, None));
        }
        queues
    }

    fn backup(queues: &Queues, change: impl FnOnce(&mut BackupHeader)) -> Vec<u8> {
        let (count, items) = queues.counts();
        let mut header = BackupHeader {
            cluster: "old".to_owned(),
            cluster_id: 0,
            guard: None,
            replica: ReplicaId(2),
            unix_milliseconds: 7,
            sequence: queues.sequence(),
            queues: count,
            items,
        };
        change(&mut header);
        let mut bytes = Vec::new();
        let mut backup = BackupWriter::begin(&mut bytes, &header, Level::HIGHEST).unwrap();
        queues.encode(&mut |part| backup.part(part)).unwrap();
        backup.end().unwrap();
        bytes
    }

    fn read_bytes(bytes: &[u8]) -> Result<(Summary, Queues), Error> {
        let directory = tempfile::tempdir().unwrap();
        let file = directory.path().join("backup");
        fs::write(&file, bytes).unwrap();
        read(&file, &Progress::new("checking", true))
    }

    #[test]
    fn what_is_read_is_what_was_backed_up() {
        let (summary, read) = read_bytes(&backup(&queues(), |_| {})).unwrap();
        assert_eq!(read.digest(), queues().digest());
        assert_eq!((summary.header.sequence, summary.header.items), (4, 3));
    }

    #[test]
    fn a_file_with_any_byte_changed_or_cut_is_refused() {
        let good = backup(&queues(), |_| {});
        let refused = |bytes: &[u8], what: String| {
            let error = read_bytes(bytes).map(|_| ()).expect_err(&what);
            assert!(matches!(error, Error::Damaged { .. }), "{what}: {error}");
        };
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            refused(&bad, format!("byte {at}"));
            refused(&good[..at], format!("cut at {at}"));
        }
        refused(&[&good[..], b"x"].concat(), "one more".to_owned());
    }

    #[test]
    fn a_header_that_says_something_else_is_refused() {
        let changes: [fn(&mut BackupHeader); 3] = [
            |header| header.sequence += 1,
            |header| header.queues += 1,
            |header| header.items -= 1,
        ];
        for change in changes {
            let error = read_bytes(&backup(&queues(), change)).map(|_| ()).unwrap_err();
            assert!(error.to_string().ends_with("it is not what its header says"), "{error}");
        }
    }

    #[test]
    fn one_backup_is_one_beginning_and_another_is_another() {
        let check = |change: fn(&mut BackupHeader)| {
            let (summary, queues) = read_bytes(&backup(&queues(), change)).unwrap();
            replacement(queues, summary.check)
        };
        let (one, again) = (check(|_| {}), check(|_| {}));
        assert_eq!(one, again);
        let later = check(|header| header.unix_milliseconds += 1);
        assert_ne!(one.promised, later.promised);
        assert_eq!(one.boundaries.last().map(|last| last.view), Some(one.promised));
        assert!(one.promised.round >= 1 << 32);
    }

    #[test]
    fn a_paused_beginning_can_be_read_back() {
        let (_, mut paused) = read_bytes(&backup(&queues(), |_| {})).unwrap();
        assert_eq!(paused.prepare_restored(), 1);
        // The backup's level had no overrides.
        let (_, again) = read_bytes(&backup(&paused, |_| {})).unwrap();
        assert_eq!(again.digest(), paused.digest());
        assert!(again.summary("-7").unwrap().settings.paused);
    }
}
