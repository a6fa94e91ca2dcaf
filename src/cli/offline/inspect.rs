//! `ftqueue inspect`: what a replica's files hold, without changing them.

use std::io::{self, Write};
use std::path::PathBuf;

use clap::Args;
use serde_json::json;

use super::restore;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::is_stream;
use crate::cli::output::progress::Progress;
use crate::core::messages::entry::{Body, Entry, Record};
use crate::core::storage::{Error, Folder, Scan, count_set_aside, runs_ahead, scan};
use crate::model::types::{ViewNumber, in_words};

/// The arguments of `inspect`.
#[derive(Args, Debug)]
#[command(after_help = "\
Reads the log of a replica, which may be running, or a whole backup, and checks it. Changes nothing. Exits with 6 if it \
is damaged, and with 3 if it is missing or cannot be read.

Examples:
  ftqueue inspect /var/lib/ftqueue
  ftqueue inspect /var/lib/ftqueue --entries
  ftqueue inspect monday.backup
  gunzip < monday.backup.gz | ftqueue inspect -")]
pub(crate) struct InspectArguments {
    /// The replica's data directory, or a backup; `-` reads a backup from standard input
    #[arg(value_name = "DIR|BACKUP")]
    path: PathBuf,

    /// Print every record of the log, one per line, in the order in which they were written
    #[arg(long)]
    entries: bool,

    /// Print one JSON object
    #[arg(long, conflicts_with = "entries")]
    json: bool,
}

/// How many times a log is read if its files disappear during the read.
const MAX_READS: u32 = 5;

/// Why the inspection failed: the exit code, and a message for people.
type Refused = (Exit, String);

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(crate) fn run(arguments: &InspectArguments) -> io::Result<Exit> {
    let InspectArguments { path, json, .. } = arguments;
    let mut out = io::BufWriter::new(io::stdout().lock());
    let inspected = match is_stream(path) || path.is_file() {
        true => inspect_backup(arguments),
        false => inspect_log(arguments, &mut out)?,
    };
    let (exit, error) = match inspected {
        Ok(told) => {
            writeln!(out, "{told}")?;
            out.flush()?;
            return Ok(Exit::Ok);
        }
        Err(refused) => refused,
    };
    if *json {
        let damaged = exit == Exit::Damaged;
        writeln!(out, "{}", json!({ "error": error, "damaged": damaged }))?;
    }
    out.flush()?;
    if !json {
        writeln!(io::stderr(), "error: {error}")?;
    }
    Ok(exit)
}

fn refused(error: &Error) -> Refused {
    let exit = match error {
        Error::Damaged { .. } => Exit::Damaged,
        _ => Exit::Unreachable,
    };
    (exit, error.to_string())
}

/// Reads a whole backup, and says what it is.
fn inspect_backup(arguments: &InspectArguments) -> Result<String, Refused> {
    if arguments.entries {
        let why = "a backup has no records: --entries is for a data directory";
        return Err((Exit::Usage, why.to_owned()));
    }
    let progress = Progress::new("checking", arguments.json);
    let (summary, _) =
        restore::read(&arguments.path, &progress).map_err(|error| refused(&error))?;
    Ok(if arguments.json { summary.object().to_string() } else { summary.text() })
}

/// Reads a replica's log. Its records are printed on the way, if they were asked for.
fn inspect_log(
    arguments: &InspectArguments,
    out: &mut impl Write,
) -> io::Result<Result<String, Refused>> {
    let mut failed = None;
    let mut print = |record: Record| {
        if arguments.entries && failed.is_none() {
            failed = writeln!(out, "{}", line(&record)).err();
        }
    };
    let folder = Folder::new(&arguments.path);
    let mut scanned = scan(&folder, None, &mut print);
    for _ in 0..MAX_READS {
        // A running replica deletes files when a snapshot replaces them, possibly after they were listed here.
        let gone = matches!(&scanned, Err(Error::Failed { source, .. }) if source.kind() == io::ErrorKind::NotFound);
        if !gone || arguments.entries {
            break;
        }
        scanned = scan(&folder, None, &mut print);
    }
    if let Some(error) = failed {
        return Err(error);
    }
    let scan = match scanned {
        Ok(scan) if scan.is_empty() => {
            let path = arguments.path.display();
            return Ok(Err((Exit::Unreachable, format!("there is no log of a replica in {path}"))));
        }
        Ok(scan) => scan,
        Err(error) => return Ok(Err(refused(&error))),
    };
    let (ahead, set_aside) = (runs_ahead(&folder)?, count_set_aside(&folder)?);
    Ok(Ok(match arguments.json {
        true => object(&scan, ahead, set_aside).to_string(),
        false => describe(&scan, ahead, set_aside),
    }))
}

fn line(record: &Record) -> String {
    match record {
        Record::Append(entry) => format!("append {}", entry_line(entry)),
        Record::Drop { after } => format!("drop after {after}"),
        Record::Promise(view) => format!("promise {view}"),
        Record::Delivered(through) => format!("delivered through {through}"),
        Record::Fence(member) => {
            format!("fence {} below {}", member.id, member.incarnation)
        }
        Record::New(disk) => format!("new disk {:016x}", disk.0),
        Record::Formatted(disks) => {
            let disks: Vec<_> = disks.iter().map(|disk| format!("{:016x}", disk.0)).collect();
            format!("formatted with disks {}", disks.join(" "))
        }
        Record::Lost => "lost".to_owned(),
        Record::Recovered => "recovered".to_owned(),
        Record::Accepted => "accepted".to_owned(),
    }
}

fn entry_line(entry: &Entry) -> String {
    let Entry { seq, view, body } = entry;
    match body {
        Body::Message { name, payload } => {
            format!("{seq} of {view}: {name}, {} bytes", payload.len())
        }
        Body::View(members, quorum) => {
            let members: Vec<_> =
                members.iter().map(|one| format!("{}.{}", one.id, one.incarnation)).collect();
            let voters = quorum.map(|quorum| {
                format!("; voters: {}", in_words(&quorum.voters.iter().collect::<Vec<_>>()))
            });
            format!(
                "{seq} of {view}: the view of {}{}",
                members.join(" "),
                voters.unwrap_or_default()
            )
        }
    }
}

fn describe(scan: &Scan, ahead: bool, set_aside: usize) -> String {
    let view = |view: Option<ViewNumber>| match view {
        Some(view) => view.to_string(),
        None => "none".to_owned(),
    };
    let snapshot = match scan.snapshot {
        Some(snapshot) => {
            format!("of {} bytes, before segment {}", snapshot.bytes, snapshot.segment)
        }
        None => "none".to_owned(),
    };
    let bytes: u64 = scan.segments.iter().map(|(_, length)| length).sum();
    let mut lines = vec![
        format!("snapshot   {snapshot}"),
        format!("segments   {} of {bytes} bytes in all", scan.segments.len()),
        format!("records    {} in {} batches", scan.records, scan.batches),
        format!("last entry {} of view {}", scan.rules.last, view(scan.rules.last_view())),
        format!("delivered  through {}", scan.rules.delivered),
        format!("promised   {}", view(scan.rules.promised)),
        format!("disk       {}", scan.rules.disk.name()),
    ];
    if scan.torn > 0 {
        let torn = scan.torn;
        lines.push(format!("torn tail  {torn} bytes, which the next start cuts off"));
    }
    if set_aside > 0 {
        lines.push(format!(
            "set aside  {set_aside} files of what was there before the disk was lost, which do not count here; when the replica \
             is stopped, `ftqueue recover --dry-run` says how far they can be read"
        ));
    }
    if ahead {
        lines.push(
            "async      acks run ahead of the disk: if the replica has ended, it was not in order, and its disk \
             counts as lost"
                .to_owned(),
        );
    }
    lines.join("\n")
}

fn object(scan: &Scan, ahead: bool, set_aside: usize) -> serde_json::Value {
    let segment = |(number, length): &(u64, u64)| json!({ "number": number, "bytes": length });
    json!({
        "snapshot": scan.snapshot.map(|snapshot| {
            json!({ "bytes": snapshot.bytes, "before_segment": snapshot.segment })
        }),
        "segments": scan.segments.iter().map(segment).collect::<Vec<_>>(),
        "batches": scan.batches,
        "records": scan.records,
        "last": scan.rules.last.0,
        "last_view": scan.rules.last_view().map(|view| view.to_string()),
        "delivered": scan.rules.delivered.0,
        "promised": scan.rules.promised.map(|view| view.to_string()),
        "torn_bytes": scan.torn,
        "disk": scan.rules.disk.name(),
        "acks_ahead_of_disk": ahead,
        "files_set_aside": set_aside,
    })
}
