//! Retries, cancels or removes the chosen jobs: counts them first, asks if needed, and shows the progress.

use std::io;

use clap::Args;
use serde_json::{Value, json};

use super::flows::counted;
use super::letters::{self, Letters, Places};
use super::{left_dead, owners};
use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::names;
use crate::client::{
    CallError, Change, Filter, FlowAction, FlowChange, ItemState, RetryMode, Selection, Target,
};
use crate::model::operation::work::limits::HANDLER;

const CHANGED: &str = "the others had changed since they were found, or were changed by a call whose response was lost";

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

/// Makes what a person is asked from the words for the jobs.
pub(crate) type Question = fn(&str) -> String;

/// One command's work on a queue.
pub(crate) struct Bulk<'a> {
    pub(crate) caller: Caller,
    pub(crate) queue: &'a str,
    change: Change,
    pub(crate) mode: Option<RetryMode>,
    /// Whether each job gets a `ChangeFlow`, which also counts its descendants.
    pub(crate) by_flows: bool,
    /// The dead letters that it takes too.
    pub(crate) letters: Letters,
    /// How many others the caller may not retry.
    barred: u64,
    /// What has changed so far.
    pub(crate) counts: FlowChange,
}

impl<'a> Bulk<'a> {
    pub(crate) fn new(queue: &'a QueueArguments, change: Change) -> Self {
        Self {
            caller: queue.caller(),
            queue: &queue.name,
            change,
            mode: None,
            by_flows: false,
            letters: Letters::new(),
            barred: 0,
            counts: FlowChange::default(),
        }
    }

    fn is_retry(&self) -> bool {
        matches!(self.change, Change::Retry | Change::RetryNow)
    }

    /// The command, what it is doing, and what it did. The last is also its key in JSON.
    fn words(&self) -> [&'static str; 3] {
        match self.change {
            Change::Retry | Change::RetryNow => ["retry", "retrying", "retried"],
            Change::Cancel => ["cancel", "cancelling", "cancelled"],
            Change::Remove => ["purge", "removing", "removed"],
        }
    }

    /// Cancels or removes the jobs of a filter. Without `--state` they are in one of `states`.
    pub(crate) async fn by_filter(
        &mut self,
        (filter, states): (&FilterArguments, &[ItemState]),
        consent: ConsentArguments,
        question: Option<Question>,
    ) -> io::Result<Exit> {
        // This changes nothing, so a signal may end the process.
        let own = match self.select(&filter.for_items(states)).await {
            Ok(own) => own,
            Err(error) => return self.failed(&error).await,
        };
        let count = own.ids().len() as u64 + letters::count(&self.letters);
        let states = filter.state().map_or_else(|| states.to_vec(), |state| vec![state]);
        match self.stopped((count, &jobs_in(count, &states)), consent, question)? {
            Some(exit) => Ok(exit),
            None => self.run(vec![own], count, CHANGED).await,
        }
    }

    /// Tells a person which jobs were found, or asks. Gives the exit code if the command must not go on.
    pub(crate) fn stopped(
        &self,
        (count, found): (u64, &str),
        consent: ConsentArguments,
        question: Option<Question>,
    ) -> io::Result<Option<Exit>> {
        let found = format!("{found} of {}", named(self.queue));
        if consent.dry_run {
            return self.report(&format!("found {found}"), json!({ "found": count })).map(Some);
        }
        if let Some(question) = question.filter(|_| count > 0 && !consent.yes) {
            return refused(&question(&found), &format!("nothing was {}", self.words()[2]));
        }
        self.caller.hint(&format!("found {found}"));
        Ok(None)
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
    async fn select(&self, filter: &Filter) -> Result<Selection, CallError> {
        let mut own = self.caller.client.select_jobs(self.queue, filter).await?;
        let found = own.ids().len();
        if self.change == Change::Cancel {
            letters::leave_out_handlers(&self.caller, (self.queue, self.queue), filter, &mut own)
                .await?;
        }
        if let count @ 1.. = (found - own.ids().len()) as u64 {
            tell(&format!(
                "this leaves out {}: to cancel those, add --task TASK{HANDLER}",
                counted(count, "failure handler", "failure handlers")
            ));
        }
        Ok(own)
    }

    /// Takes the dead letters that match a filter of dead jobs. They had one of the `ids`, which rise, if there are any.
    pub(crate) async fn find_letters(
        &mut self,
        dead: &Filter,
        ids: &[u64],
    ) -> Result<(), CallError> {
        if self.is_retry() {
            let mut places = Places::of(&self.caller, self.queue).await?;
            self.letters = places.select(&self.caller, dead, ids).await?;
            self.barred = places.barred;
        } else {
            self.letters = letters::of_queue(&self.caller, self.queue, (dead, ids)).await?;
        }
        Ok(())
    }

    /// Changes these jobs, and the letters. If the responses account for fewer than `total`, `why_not_all` is said.
    pub(crate) async fn run(
        &mut self,
        own: Vec<Selection>,
        total: u64,
        why_not_all: &str,
    ) -> io::Result<Exit> {
        let calls = async |bulk: &mut Self, bar: &Progress| {
            for selected in own {
                bulk.change(selected, bar).await?;
            }
            bulk.change_letters(bar).await
        };
        self.attempt(calls, total, why_not_all).await
    }

    /// The same for ids. The search for dead letters comes last, so that it neither delays nor prevents the stop of a running
    /// job, and finds none for which `ChangeFlow` has answered.
    pub(crate) async fn by_ids(&mut self, ids: &[u64], why_not_all: &str) -> io::Result<Exit> {
        let own = Selection::from_iter(ids.iter().copied());
        let total = own.ids().len() as u64;
        let calls = async |bulk: &mut Self, bar: &Progress| {
            let open = bulk.change(own, bar).await?;
            if !open.is_empty() {
                bulk.find_letters(&Filter::default(), &open).await?;
            }
            bulk.change_letters(bar).await
        };
        self.attempt(calls, total, why_not_all).await
    }

    /// The same for the jobs that the server chooses for a key.
    pub(crate) async fn by_key(&mut self, key: &str, why_none: &str) -> io::Result<Exit> {
        let call = async |bulk: &mut Self, _: &Progress| bulk.change_flow(Target::Key(key)).await;
        self.attempt(call, 1, why_none).await
    }

    /// Makes the calls until a signal comes, and reports.
    pub(crate) async fn attempt(
        &mut self,
        calls: impl AsyncFnOnce(&mut Self, &Progress) -> Result<(), CallError>,
        total: u64,
        why_not_all: &str,
    ) -> io::Result<Exit> {
        interruptible(async {
            let bar = self.bar(total);
            let result = calls(self, &bar).await;
            drop(bar);
            let is_short = result.is_ok() && self.explained() + self.barred < total;
            let exit = self.end(result).await?;
            if is_short {
                self.caller.hint(why_not_all);
            }
            Ok(exit)
        })
        .await
    }

    /// How many jobs the responses have accounted for.
    fn explained(&self) -> u64 {
        self.counts.jobs + self.counts.descendants + self.caller.client.skipped_retries()
    }

    /// Gives the ids that can still be those of dead letters.
    async fn change(&mut self, selected: Selection, bar: &Progress) -> Result<Vec<u64>, CallError> {
        let selected = self.mode.into_iter().fold(selected, Selection::retry_mode);
        let mut open = selected.ids().to_vec();
        if !self.by_flows {
            let (before, mut shown) = (self.counts.jobs, 0);
            let note = |(seen, changed): (u64, u64)| {
                self.counts.jobs = before + changed;
                bar.advance((seen - std::mem::replace(&mut shown, seen)) as usize);
            };
            let changed =
                self.caller.client.change_jobs(self.queue, self.change, &selected, note).await?;
            return Ok(if changed < open.len() as u64 { open } else { Vec::new() });
        }
        open.clear();
        // No job has the id 0, which stands for a skipped one.
        for &id in selected.ids().iter().filter(|id| **id > 0) {
            let before = self.explained();
            match self.change_flow(Target::Id(id)).await {
                Err(error) if error.reason() == "ITEM_NOT_FOUND" => {}
                result => result?,
            }
            open.extend((self.explained() == before).then_some(id));
            bar.advance(1);
        }
        Ok(open)
    }

    async fn change_flow(&mut self, job: Target<'_>) -> Result<(), CallError> {
        let action = match self.mode {
            _ if !self.is_retry() => FlowAction::Cancel,
            None => FlowAction::Retry,
            Some(RetryMode::Resume) => FlowAction::Resume,
            Some(RetryMode::Restart) => FlowAction::Restart,
        };
        let before = self.counts;
        let note = |more| self.counts = before + more;
        self.caller.client.change_flow(self.queue, job, action, note).await.map(drop)
    }

    pub(crate) async fn change_letters(&mut self, bar: &Progress) -> Result<(), CallError> {
        let is_retry = self.is_retry();
        let note = |more: u64| {
            self.counts.jobs += more;
            bar.advance(more as usize);
        };
        match is_retry {
            true => letters::retry(&self.caller, &self.letters, self.mode, note).await,
            false => letters::change(&self.caller, self.change, &self.letters, note).await,
        }
    }

    pub(crate) fn bar(&self, total: u64) -> Progress {
        Progress::of_jobs(self.words()[1], total, self.caller.json)
    }

    /// Says how many jobs were changed, and why the command ended early if it did.
    pub(crate) async fn end(&self, result: Result<(), CallError>) -> io::Result<Exit> {
        if let Err(error) = result {
            return self.failed(&error).await;
        }
        let FlowChange { jobs: changed, descendants, unreached, gone } = self.counts;
        let ([.., done], is_restart) = (self.words(), self.mode == Some(RetryMode::Restart));
        let below = |count| counted(count, "descendant", "descendants");
        let mut text = format!("{done} {} of {}", jobs(changed), named(self.queue));
        text += if is_restart { " from the start" } else { "" };
        let mut record = json!({ done: changed });
        if self.by_flows {
            text += if is_restart { ", and removed " } else { " and " };
            text += &below(descendants);
            record =
                json!({ done: changed, "descendants": descendants, "unreached": 0, "gone": gone });
        }
        let exit = self.report(&text, record)?;
        if is_restart && changed > 0 {
            self.caller
                .hint("any signals are gone too: send them again, with new idempotency keys");
        }
        if gone > 0 {
            self.caller.hint(&format!("a job that was removed cannot be retried, and this flow has {gone}: send the flow again, or use --from-start"));
        }
        if unreached > 0 {
            self.caller.hint(&format!("{} could not be {done}: you need the permission `manage` on all queues of the flow", below(unreached)));
        }
        Ok(exit)
    }

    fn report(&self, text: &str, mut record: Value) -> io::Result<Exit> {
        let unreached = self.counts.unreached + self.barred;
        if unreached == 0 {
            return left_dead::report(&self.caller, text, record);
        }
        record["unreached"] = unreached.into();
        left_dead::report(&self.caller, text, record).map(|_| Exit::Refused)
    }

    /// A call failed, perhaps after others had changed jobs.
    pub(crate) async fn failed(&self, error: &CallError) -> io::Result<Exit> {
        let [command, _, done] = self.words();
        let exit = names::failed(&self.caller, command, self.queue, error).await?;
        if let count @ 1.. = self.counts.jobs + self.counts.descendants {
            tell(&format!("  before   {done} {}", jobs(count)));
        }
        left_dead::tell_why(&self.caller);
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
