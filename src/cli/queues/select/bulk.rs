//! Retries, cancels or removes the jobs of a filter: counts them first, asks if needed, and shows the progress.

use std::io;

use clap::Args;
use serde_json::json;

use super::letters::{self, Letters};
use super::owners;
use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::names;
use crate::client::{CallError, Change, Filter, ItemState, Selection};
use crate::model::operation::work::limits::HANDLER;

/// Whether a command asks, and whether it acts.
#[derive(Args, Clone, Copy, Debug)]
pub(crate) struct ConsentArguments {
    /// Do not ask
    #[arg(long)]
    pub(crate) yes: bool,

    /// Only count the jobs that the filter finds
    #[arg(long)]
    pub(crate) dry_run: bool,
}

/// One command's work on a queue.
pub(crate) struct Bulk<'a> {
    pub(crate) caller: Caller,
    pub(crate) queue: &'a str,
    pub(crate) change: Change,
    /// The dead letters that it takes too.
    pub(crate) letters: Letters,
}

impl<'a> Bulk<'a> {
    pub(crate) fn new(queue: &'a QueueArguments, change: Change) -> Self {
        Self { caller: queue.caller(), queue: &queue.name, change, letters: Vec::new() }
    }

    /// The command, what it is doing, and what it did. The last is also its key in JSON.
    pub(crate) fn words(&self) -> [&'static str; 3] {
        match self.change {
            Change::Retry | Change::RetryNow => ["retry", "retrying", "retried"],
            Change::Cancel => ["cancel", "cancelling", "cancelled"],
            Change::Remove => ["purge", "removing", "removed"],
        }
    }

    /// Changes the jobs of a filter. Without `--state` they are in one of `states`. `question` makes what a person is asked
    /// from the words for those jobs.
    pub(crate) async fn by_filter(
        &self,
        (filter, states): (&FilterArguments, &[ItemState]),
        consent: ConsentArguments,
        question: Option<fn(&str) -> String>,
    ) -> io::Result<Exit> {
        if let Some(why) = filter.contradiction() {
            tell(why);
            return Ok(Exit::Usage);
        }
        // This changes nothing, so a signal may end the process.
        let selected = match self.select(&filter.for_items(states)).await {
            Ok(selected) => selected,
            Err(error) => return self.failed(0, &error).await,
        };
        let count = selected.ids().len() as u64 + letters::count(&self.letters);
        let states = filter.state().map_or_else(|| states.to_vec(), |state| vec![state]);
        let found = format!("{} of {}", jobs_in(count, &states), named(self.queue));
        if consent.dry_run {
            return self.caller.done(&format!("found {found}"), &json!({ "found": count }));
        }
        match question.filter(|_| count > 0 && !consent.yes) {
            Some(question) => {
                if let Some(exit) =
                    refused(&question(&found), &format!("nothing was {}", self.words()[2]))?
                {
                    return Ok(exit);
                }
            }
            None if self.caller.json => {}
            None => tell(&format!("found {found}")),
        }
        let moves = matches!(self.change, Change::Retry | Change::RetryNow);
        let retried = if moves { letters::count(&self.letters) } else { 0 };
        let why_not_all = match retried {
            0 if self.change == Change::RetryNow => {
                "the others wait for children or a signal, or had changed since they were found"
            }
            0 => {
                "the others had changed since they were found, or were changed by a call whose response was lost"
            }
            _ => {
                "the others had changed since they were found, their source is gone, or their group holds them back"
            }
        };
        self.run(&selected, count, why_not_all).await
    }

    /// As [`owners::refused`], for a change that would not ask otherwise.
    pub(crate) async fn refused_for_key(
        &self,
        chosen: (&FilterArguments, &[ItemState]),
        consent: ConsentArguments,
    ) -> io::Result<Option<Exit>> {
        let yes = Some(consent.yes || consent.dry_run);
        owners::refused(&self.caller, (self.words()[0], self.queue), chosen, yes).await
    }

    /// The jobs that this change takes for a filter.
    pub(crate) async fn select(&self, filter: &Filter) -> Result<Selection, CallError> {
        let client = &self.caller.client;
        let mut selected = client.select_jobs(self.queue, filter).await?;
        let found = selected.ids().len();
        if self.change != Change::Cancel || found == 0 || !filter.0.task.is_empty() {
            return Ok(selected);
        }
        // A handler has the body of its job, so the filter of an earlier cancel finds it too. Without it, nothing undoes that job.
        for task in client.get_queue(self.queue).await?.answer.on_failure() {
            let handlers = filter.clone().task(format!("{task}{HANDLER}"));
            selected.leave_out(&client.select_jobs(self.queue, &handlers).await?);
        }
        if let count @ 1.. = found - selected.ids().len() {
            let handlers = if count == 1 { "handler" } else { "handlers" };
            tell(&format!(
                "this leaves out {count} failure {handlers}: to cancel those, add --task TASK{HANDLER}"
            ));
        }
        Ok(selected)
    }

    /// Changes these jobs, and the letters. If fewer than `total` change, `why_not_all` is said.
    pub(crate) async fn run(
        &self,
        selected: &Selection,
        total: u64,
        why_not_all: &str,
    ) -> io::Result<Exit> {
        interruptible(async {
            let (changed, error) = self.apply(selected, total).await;
            let exit = self.end(changed, error).await?;
            let explained = changed + self.caller.client.skipped_retries();
            if exit == Exit::Ok && explained < total && !self.caller.json {
                tell(why_not_all);
            }
            Ok(exit)
        })
        .await
    }

    /// Gives how many of about `total` have changed, and why it ended early if it did.
    pub(crate) async fn apply(&self, selected: &Selection, total: u64) -> (u64, Option<CallError>) {
        let mut changed = 0;
        let bar = self.bar(total);
        let show = bar.setter();
        let note = |(seen, so_far)| {
            changed = so_far;
            show(seen);
        };
        let mut result =
            self.caller.client.change_jobs(self.queue, self.change, selected, note).await.map(drop);
        if result.is_ok() {
            let note = |more| {
                changed += more;
                show(changed);
            };
            result = match self.change {
                Change::Cancel | Change::Remove => {
                    letters::change(&self.caller, self.change, &self.letters, note).await
                }
                _ => letters::retry(&self.caller, &self.letters, note).await,
            };
        }
        (changed, result.err())
    }

    pub(crate) fn bar(&self, total: u64) -> Progress {
        Progress::of_jobs(self.words()[1], total, self.caller.json)
    }

    /// Says how many jobs were changed, and why the command ended early if it did.
    pub(crate) async fn end(&self, count: u64, error: Option<CallError>) -> io::Result<Exit> {
        if let Some(error) = error {
            return self.failed(count, &error).await;
        }
        let [.., done] = self.words();
        self.caller.done(
            &format!("{done} {} of {}", jobs(count), named(self.queue)),
            &json!({ done: count }),
        )
    }

    /// A call failed after others had changed so many jobs.
    pub(crate) async fn failed(&self, count: u64, error: &CallError) -> io::Result<Exit> {
        let [command, _, done] = self.words();
        let exit = names::failed(&self.caller, command, self.queue, error).await?;
        if count > 0 {
            tell(&format!("  before   {done} {}", jobs(count)));
        }
        if letters::is_at_limit(error) && letters::count(&self.letters) > 0 {
            self.caller.hint("  hint     the other dead letters stay, and take no room in their source: repeat this once workers have made room");
        }
        Ok(exit)
    }
}

/// Such as `2 dead or delayed items`.
pub(crate) fn jobs_in(count: u64, states: &[ItemState]) -> String {
    let states: Vec<_> = states.iter().map(|state| state.name()).collect();
    match states.is_empty() {
        true => jobs(count),
        false => jobs(count).replacen(' ', &format!(" {} ", states.join(" or ")), 1),
    }
}
