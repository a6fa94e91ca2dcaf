//! `ftqueue backup --from`: a backup from the directories of stopped replicas (docs/operations/crash-loops.md).

mod bodies;
mod choice;
mod compare;
mod directory;
mod report;
#[cfg(test)]
mod tests;

use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::json;

use self::bodies::write_bodies;
use self::directory::Directory;
use self::report::Report;
use super::check::NotMade;
use super::stream::{pass_written, standard_output};
use super::summary::Summary;
use super::whole_file::WholeFile;
use super::{BackupArguments, must_be_free, object, summary_output};
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::is_stream;
use crate::cli::serve::unix_milliseconds;
use crate::cli::stop::signals::Signals;
use crate::core::jobs::queue::Stored;
use crate::core::panics::Place;
use crate::core::storage::{BackupHeader, BackupWriter, guard_of};
use crate::model::text::shown;
use crate::model::types::Seq;

/// Which directories are read, and what is left out.
#[derive(Args, Clone, Debug, Default)]
pub(super) struct StoppedArguments {
    /// Read the data directories of stopped replicas instead of calling a replica. Name at least a majority
    #[arg(long, value_name = "DIR", num_args = 1.., conflicts_with = "keep")]
    pub(super) from: Vec<PathBuf>,

    /// With --from: leave out this operation of the log, and all after it. A replica logs it when a bug stops it
    #[arg(long, value_name = "ENTRY[:OP]", requires = "from")]
    before: Option<Place>,

    /// With --from: leave out this queue, with its jobs and schedules. Can be repeated
    #[arg(long, value_name = "QUEUE", requires = "from")]
    without_queue: Vec<String>,
}

/// Runs the command.
///
/// # Errors
/// When its output cannot be written.
pub(super) async fn run(arguments: BackupArguments) -> io::Result<Exit> {
    let BackupArguments { file, force, stopped, output, .. } = arguments;
    let mut signals = Signals::new()?;
    let made = tokio::select! {
        made = back_up(stopped, &file, force) => made,
        _ = signals.next() => Err(NotMade::Here("interrupted".to_owned())),
    };
    let mut out = summary_output(&file);
    match &made {
        Ok((summary, report)) if output.json => {
            writeln!(out, "{}", report.added_to(summary.object()))?
        }
        Ok((summary, report)) => {
            writeln!(out, "{}\n{}", summary.text(), report.text())?;
            report.warnings.iter().try_for_each(|it| writeln!(io::stderr(), "warning: {it}"))?;
        }
        Err(not_made) if output.json => {
            let failure = json!({ "file": file.to_string_lossy(), "error": object(not_made) });
            writeln!(out, "{failure}")?;
        }
        Err(NotMade::Here(why) | NotMade::Damaged(why)) => {
            // The exit code reports the failure even if this write fails.
            writeln!(io::stderr(), "backup failed: {}: {why}", file.display()).unwrap_or_default();
        }
        Err(NotMade::Call(_)) => unreachable!("no replica is called"),
    }
    Ok(made.map_or_else(|not_made| not_made.exit(), |_| Exit::Ok))
}

async fn back_up(
    arguments: StoppedArguments,
    file: &Path,
    force: bool,
) -> Result<(Summary, Report), NotMade> {
    let make = move |out: &mut dyn Write| write(&arguments, out);
    if is_stream(file) {
        return pass_written(make, standard_output()?).await;
    }
    must_be_free(file, force)?;
    let unfinished = WholeFile::create(file)?;
    let (summary, report) = pass_written(make, unfinished.writer()?).await?;
    unfinished.keep(force)?;
    Ok((Summary { file: file.to_owned(), ..summary }, report))
}

fn write(arguments: &StoppedArguments, out: &mut dyn Write) -> Result<Report, NotMade> {
    let asked = arguments.before.unwrap_or_else(|| Place::first_of(Seq(u64::MAX)));
    let all = arguments.from.iter().map(|path| Directory::open(path, asked));
    let all = all.collect::<Result<Vec<_>, _>>()?;
    let greatest = choice::greatest(&all).map_err(NotMade::Here)?;
    let mut report = judge(&all, greatest, arguments.before);
    let cut = asked.min(Place::first_of(report.last.next()));
    let source = choice::source(&all, greatest, cut).map_err(NotMade::Here)?;
    compare::compare((&all, greatest), source, cut, &mut report)?;

    let files = Vec::from_iter(all.iter().map(|it| it.files.clone()));
    let stored = Stored::by(move |stub| files.iter().any(|it| it.has(stub)));
    let mut state = source.trusted_state_before(cut, stored, &mut report.warnings)?;
    for name in &arguments.without_queue {
        let unknown = || NotMade::Here(format!("there is no queue {} before {cut}", shown(name)));
        report.queues.push((name.clone(), state.leave_out(name).ok_or_else(unknown)?));
    }

    let (queues, items) = state.counts();
    let header = BackupHeader {
        cluster: source.owner.cluster.clone(),
        cluster_id: state.cluster_id(),
        replica: source.owner.replica,
        unix_milliseconds: unix_milliseconds(),
        sequence: state.sequence(),
        queues,
        items,
        guard: guard_of(&source.locked.folder())?,
    };
    let mut backup =
        BackupWriter::begin(BufWriter::with_capacity(64 << 10, out), &header, state.level())?;
    state.encode(&mut |part| backup.part(part))?;
    report.bodies = write_bodies(state, (&all, greatest), cut, &mut backup)?;
    backup.end()?;
    if report.bodies > 0 {
        report.warnings.push(format!(
            "these directories lack {} of the long bodies, whose jobs will become dead: add the other directories",
            report.bodies
        ));
    }
    Ok(report)
}

/// What the logs alone say about the backup.
fn judge(all: &[Directory], greatest: &Directory, before: Option<Place>) -> Report {
    let (log, mut warnings) = (&greatest.outline, Vec::new());
    let has_majority = choice::has_majority(all, greatest, &mut warnings);
    let (_, last) = log.end();
    let cut = before.filter(|cut| cut.entry <= last);
    if cut != before {
        warnings.push(format!("--before has no effect: the logs end with entry {}", last.0));
    }
    if let Some(cut) = cut
        && let Some(ahead) = all.iter().find(|it| it.outline.delivered_through >= cut.entry)
    {
        warnings.push(format!(
            "{} has delivered entry {}, so calls that are left out may have been answered",
            ahead.name(),
            ahead.outline.delivered_through.0
        ));
    }
    let calls = cut.is_none_or(|cut| log.snapshot_through < cut.entry).then_some(log.calls_cut);
    Report {
        cut,
        last,
        calls,
        queues: Vec::new(),
        bodies: 0,
        compared: Vec::new(),
        has_majority,
        warnings,
    }
}
