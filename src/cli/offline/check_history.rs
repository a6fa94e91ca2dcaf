//! `ftqueue check-history`: checks a recorded call history for linearizability.

use std::fs::File;
use std::io::{self, BufReader, Write as _};
use std::path::{Path, PathBuf};

use clap::Args;
use serde::Serialize;

use crate::cli::complain;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::is_stream;
use crate::cli::history::{Call, Class, Findings, Outcome, patterns, read, witness};

/// The arguments of `check-history`.
#[derive(Args, Debug)]
#[command(after_help = "\
Two checks are made. The witness check replays the calls in the order of their sequences and \
compares every response, and the order with real time. The pattern check trusts no sequence: it looks \
for items that nobody pushed, that came twice or in the wrong order, and for queues that cannot have \
been empty; it needs items that are distinct within their queue. Only the seven calls of integer queues \
can be checked.

Exits with 0 only if nothing is lost, duplicated, unexpected, reordered or stale. docs/reference/histories.md has \
the form of the file and what each word means.

Examples:
  ftqueue bench --history history.jsonl && ftqueue check-history history.jsonl
  my-client | ftqueue check-history -")]
pub(crate) struct CheckHistoryArguments {
    /// The history, one call per line; `-` for standard input
    #[arg(value_name = "FILE")]
    file: PathBuf,

    /// Others called too, and their calls are not in the file: check only sequences and real time
    #[arg(long)]
    partial: bool,

    /// Print one JSON object
    #[arg(long)]
    json: bool,
}

/// The result of all checks.
#[derive(Serialize)]
struct Verdict<'a> {
    calls: usize,
    /// Of those, how many were executed, were not executed, or have an unknown outcome.
    executed: usize,
    not_executed: usize,
    unknown: usize,
    checks: Vec<CheckVerdict<'a>>,
}

/// What one check found.
#[derive(Serialize)]
struct CheckVerdict<'a> {
    check: &'static str,
    lost: usize,
    duplicated: usize,
    unexpected: usize,
    reordered: usize,
    stale: usize,
    /// Calls that were left out.
    unchecked: usize,
    findings: Vec<FindingRecord<'a>>,
}

#[derive(Serialize)]
struct FindingRecord<'a> {
    class: &'static str,
    /// The calls that show it, by line.
    lines: Vec<usize>,
    what: &'a str,
}

/// Runs the command.
///
/// # Errors
/// When the output cannot be written.
pub(crate) fn run(arguments: &CheckHistoryArguments) -> io::Result<Exit> {
    let history = match open_and_read(&arguments.file) {
        Ok(history) => history,
        Err(why) => {
            complain(&format!("{}: {why}", arguments.file.display()));
            return Ok(Exit::Usage);
        }
    };
    if history.is_empty() {
        complain(&format!("{}: no calls, so there is nothing to say", arguments.file.display()));
        return Ok(Exit::Usage);
    }
    let mut checks = vec![("witness", witness(&history, arguments.partial))];
    if !arguments.partial {
        checks.push(("patterns", patterns(&history)));
    }
    let right = checks.iter().all(|(_, findings)| findings.is_empty());
    let verdict = Verdict::new(&history, &checks);
    let text =
        if arguments.json { serde_json::to_string(&verdict)? } else { verdict.text(&checks) };
    writeln!(io::stdout(), "{text}")?;
    Ok(if right { Exit::Ok } else { Exit::Refused })
}

fn open_and_read(file: &Path) -> Result<Vec<Call>, String> {
    if is_stream(file) {
        return read(io::stdin().lock());
    }
    read(BufReader::new(File::open(file).map_err(|error| error.to_string())?))
}

impl<'a> Verdict<'a> {
    fn new(history: &[Call], checks: &'a [(&'static str, Findings)]) -> Self {
        let count = |outcome| history.iter().filter(|call| call.outcome == outcome).count();
        let (not_executed, unknown) = (count(Outcome::NotExecuted), count(Outcome::Unknown));
        Self {
            calls: history.len(),
            executed: history.len() - not_executed - unknown,
            not_executed,
            unknown,
            checks: checks.iter().map(|(name, findings)| verdict(name, findings)).collect(),
        }
    }

    fn text(&self, checks: &[(&'static str, Findings)]) -> String {
        let mut lines = vec![format!(
            "{} calls: {} executed, {} not executed, {} unknown",
            self.calls, self.executed, self.not_executed, self.unknown
        )];
        for (check, (_, findings)) in self.checks.iter().zip(checks) {
            let left_out = match check.unchecked {
                0 => String::new(),
                count => format!("; {count} calls are left out"),
            };
            lines.push(format!("{}: {findings}{left_out}", check.check));
            for finding in &check.findings {
                let places: Vec<String> = finding.lines.iter().map(usize::to_string).collect();
                let places = match places.len() {
                    0 => String::new(),
                    _ => format!(" (lines {})", places.join(", ")),
                };
                lines.push(format!("  {}: {}{places}", finding.class, finding.what));
            }
        }
        lines.join("\n")
    }
}

fn verdict<'a>(check: &'static str, findings: &'a Findings) -> CheckVerdict<'a> {
    CheckVerdict {
        check,
        lost: findings.count(Class::Lost),
        duplicated: findings.count(Class::Duplicated),
        unexpected: findings.count(Class::Unexpected),
        reordered: findings.count(Class::Reordered),
        stale: findings.count(Class::Stale),
        unchecked: findings.unchecked,
        findings: findings
            .each()
            .map(|finding| FindingRecord {
                class: finding.class.name(),
                lines: finding.calls.iter().map(|index| index + 1).collect(),
                what: &finding.what,
            })
            .collect(),
    }
}
