//! What is wrong with single queues. `ftqueue status`, `ftqueue queues` and the console only print these findings.
//!
//! ```text
//! rank       the one order of all findings
//! backlog    why ready jobs do not move
//! failures   jobs that fail, stall or are dead
//! schedules  schedules that send no jobs
//! losses     purges and deletions
//! ```
//!
//! Advice has commands that people paste. So names that callers choose stand only in headlines, or go through `argument`.

mod backlog;
mod failures;
mod losses;
mod rank;
mod schedules;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

pub(crate) use self::losses::{fresh_losses, removal};
use self::rank::Harm;
pub(crate) use self::rank::{FRESH_MS, as_list, gravest_first};
pub(crate) use self::schedules::Blocked;
use super::finding::Severity;
use super::words::argument;
use crate::net::proto::{QueueFinding, QueueStatus};
use crate::server::monitor::diagnosis::words::in_sentence;

/// What is known of a queue, as far as the caller may see it.
pub(crate) struct Subject<'a> {
    pub status: &'a QueueStatus,
    /// The names of the settings that are overridden.
    pub overrides: BTreeSet<&'static str>,
    /// Whether it would be paused without its overrides.
    pub is_paused_beneath: bool,
    /// How many of its jobs have died of a failure within [`FRESH_MS`].
    pub died_lately: u64,
    pub schedules: &'a [Blocked],
}

/// A finding before it has its queue and its rank.
struct Draft {
    severity: Severity,
    kind: String,
    note: String,
    headline: String,
    advice: String,
    item_id: u64,
    schedule: String,
    /// None for that of the whole queue.
    harm: Option<Harm>,
}

impl Draft {
    /// A warning.
    fn new(kind: &str, note: &str, headline: String, advice: impl Into<String>) -> Self {
        Self {
            severity: Severity::Warning,
            kind: kind.to_owned(),
            note: note.to_owned(),
            headline,
            advice: advice.into(),
            item_id: 0,
            schedule: String::new(),
            harm: None,
        }
    }

    /// Otherwise it is a note.
    fn warns_if(self, is_grave: bool) -> Self {
        Self { severity: if is_grave { Severity::Warning } else { Severity::Note }, ..self }
    }

    fn harming(self, harm: Harm) -> Self {
        Self { harm: Some(harm), ..self }
    }

    fn about(self, queue: &str, harm: Harm) -> QueueFinding {
        let Self { severity, kind, note, headline, advice, item_id, schedule, .. } = self;
        QueueFinding {
            severity: severity.word().to_owned(),
            kind,
            headline,
            advice,
            queue: queue.to_owned(),
            note,
            rank: rank::of(severity, self.harm.unwrap_or(harm)),
            item_id,
            schedule,
        }
    }
}

impl Subject<'_> {
    /// Most have the same harm, so a stable sort keeps causes before their effects.
    pub(crate) fn findings(&self) -> Vec<QueueFinding> {
        let drafts = [
            backlog::at_limit(self),
            // Failing jobs come back, so they are the cause of a backlog.
            failures::failing(self),
            backlog::hindrance(self),
            failures::stalled(self),
            backlog::blocked_group(self),
        ];
        let schedules = self.schedules.iter().filter_map(|it| it.draft(self));
        let drafts = drafts.into_iter().flatten().chain(schedules).chain(failures::dead(self));
        let harm = Harm::Ongoing(self.jobs_harmed());
        drafts.map(|draft| draft.about(&self.status.name, harm)).collect()
    }

    fn jobs_harmed(&self) -> u64 {
        let queue = self.status;
        if queue.paused {
            return self.fresh_deaths();
        }
        let suspended = queue.waiting_parents + queue.waiting_for_signals;
        let come_back = match failures::keeps_failing(queue) || queue.stall.is_some() {
            true => {
                queue.delayed.saturating_sub(suspended) + (60.0 * queue.failed_per_second) as u64
            }
            false => 0,
        };
        queue.ready + come_back + self.fresh_deaths()
    }

    fn dead(&self) -> u64 {
        self.status.dead + self.status.dead_letters
    }

    /// Those that were retried or removed since no longer count.
    fn fresh_deaths(&self) -> u64 {
        self.died_lately.min(self.dead())
    }

    /// For a headline.
    fn name(&self) -> String {
        in_sentence(&self.status.name)
    }

    /// For a command.
    fn argument(&self) -> &str {
        argument(&self.status.name)
    }
}
