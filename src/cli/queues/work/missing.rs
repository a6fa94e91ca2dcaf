//! The exit codes 126 and 127: a shell could not start some program. Either the job or the worker's command is to blame.

use std::collections::{BTreeSet, HashMap};
use std::ffi::OsString;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use crate::client::Job;
use crate::model::text::shown;

/// How many different jobs of a queue must end so in a row, until the command is to blame.
const STREAK: usize = 3;
/// The shortest and the longest snooze of a job that waits for the command's repair.
const SNOOZES: (Duration, Duration) = (Duration::from_secs(10), Duration::from_secs(600));
/// After this time attempts count again, because the jobs may be to blame after all.
const LONGEST_STREAK: Duration = Duration::from_secs(24 * 3_600);
/// How shells end their complaint.
const COMPLAINTS: [&str; 4] =
    ["not found", "command not found", "No such file or directory", "Permission denied"];

/// Says why, if no part of the job has run: the command is `sh -c 'PROGRAM ARGUMENTS'`, and the shell complains of that program.
pub(super) fn never_began(command: &[OsString], said: &str) -> Option<String> {
    let [shell, flag, script, ..] = command else { return None };
    let (shell, script) = (shell.to_str()?, script.to_str()?.trim());
    let is_simple = !script.contains([';', '&', '|', '(', '`', '\n']);
    if !shell.ends_with("sh") || flag != "-c" || !is_simple || said.contains('\n') {
        return None;
    }
    let program = script.split_whitespace().find(|word| *word != "exec")?;
    // A job's data must not decide which program that is.
    let is_literal = !program.contains(['$', '"', '\'']);
    let complaint = COMPLAINTS.iter().find(|it| said.ends_with(&format!(": {program}: {it}")))?;
    // A script that did start begins its complaints with its own name.
    (is_literal && !said.starts_with(&format!("{program}:")))
        .then(|| format!("{} cannot be started: {complaint}", shown(program)))
}

/// For each queue, the jobs that have exited with 126 or 127 since one ended in another way, and when the first did.
#[derive(Default)]
pub(super) struct Streaks(Mutex<HashMap<String, (BTreeSet<u64>, Instant)>>);

impl Streaks {
    /// Notes the end of a job. If the command is to blame, gives how long the job should wait.
    pub(super) fn note(&self, item: &Job, lacks_program: bool) -> Option<Duration> {
        let mut streaks = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if !lacks_program {
            streaks.remove(&item.queue);
            return None;
        }
        let (streak, since) =
            streaks.entry(item.queue.clone()).or_insert_with(|| (BTreeSet::new(), Instant::now()));
        if streak.len() < STREAK {
            streak.insert(item.id);
        }
        snooze_after(since.elapsed()).filter(|_| streak.len() == STREAK)
    }
}

fn snooze_after(streak: Duration) -> Option<Duration> {
    (streak < LONGEST_STREAK).then(|| streak.clamp(SNOOZES.0, SNOOZES.1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_does_not_snooze_for_ever() {
        let runs = std::iter::successors(Some(Duration::ZERO), |at| Some(*at + snooze_after(*at)?));
        assert!((100..200).contains(&runs.take(200).count()));
    }

    #[test]
    fn only_a_missing_first_and_only_program_shows_that_nothing_ran() {
        for (script, said, expected) in [
            ("convertt \"$1\"", "sh: 1: convertt: not found", true),
            ("exec ./job", "bash: line 1: ./job: Permission denied", true),
            ("./job", "./job: 2: convertt: not found", false),
            ("./job", "./job: 2: ./job: not found", false),
            ("convertt $(charge)", "sh: 1: convertt: not found", false),
            ("convertt; charge; exit 127", "sh: 1: convertt: not found", false),
            ("$1", "sh: 1: $1: not found", false),
            ("exit 127", "", false),
        ] {
            let command = ["sh", "-c", script].map(OsString::from);
            assert_eq!(never_began(&command, said).is_some(), expected, "{script}");
        }
    }
}
