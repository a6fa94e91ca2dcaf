//! Runs `ChangeJobs` for a command: counts the jobs first, asks if needed, and shows the progress.

use std::io;

use clap::Args;
use serde_json::json;

use super::outcome::{self, words};
use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::consent::refused;
use crate::cli::queues::common::output::{jobs, named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::client::{CallError, ItemState};
use crate::model::text::shown_apart;
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::{ChangeJobsRequest, ChangeJobsResponse, ItemFilter};

/// The most ids of one request.
const MOST_IDS: usize = 10_000;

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

/// One command's change of a queue's jobs.
pub(crate) struct Bulk<'a> {
    pub(crate) caller: Caller,
    pub(crate) request: ChangeJobsRequest,
    filter: &'a FilterArguments,
    /// The states of the filter, in words.
    pub(crate) kind: String,
}

impl<'a> Bulk<'a> {
    /// Without `--state`, the jobs are in one of `states`, or else in any that the change applies to.
    pub(crate) fn new(
        caller: Caller,
        (queue, change): (&str, Change),
        filter: &'a FilterArguments,
        states: &[ItemState],
    ) -> Self {
        let (queue, change, wanted) = (queue.to_owned(), change.into(), filter.for_items(states).0);
        let request = ChangeJobsRequest {
            queue,
            change,
            filter: Some(wanted).filter(|it| *it != ItemFilter::default()),
            ..Default::default()
        };
        let states = filter.state().map_or_else(|| states.to_vec(), |state| vec![state]);
        Self { caller, request, filter, kind: in_words(&states) }
    }

    /// Changes the jobs with these ids, and asks nothing.
    pub(crate) async fn by_ids(mut self, ids: &[u64]) -> io::Result<Exit> {
        for ids in ids.chunks(MOST_IDS) {
            (self.request.ids, self.request.filter) = (ids.to_vec(), None);
            match self.change(ids.len() as u64).await? {
                Exit::Ok => {}
                exit => return Ok(exit),
            }
        }
        Ok(Exit::Ok)
    }

    /// Changes the jobs of the filter. `question` gets the words for them and the dry run, and gives what a person must agree to.
    pub(crate) async fn by_filter(
        mut self,
        consent: ConsentArguments,
        question: impl FnOnce(&str, &ChangeJobsResponse) -> Option<String>,
    ) -> io::Result<Exit> {
        let dry = match self.dry_run().await? {
            Ok(dry) => dry,
            Err(exit) => return Ok(exit),
        };
        let found = format!(
            "{} of {}",
            jobs(dry.found).replacen(' ', &self.kind, 1),
            named(&self.request.queue)
        );
        if consent.dry_run {
            return outcome::report(
                &self.caller,
                &format!("found {found}"),
                json!({ "found": dry.found }),
                &dry,
            );
        }
        let (of_owners, is_move) =
            (self.of_several_tasks(&dry), self.request.change() == Change::Move);
        let names_flow = self.request.with_descendants && self.filter.task().is_none();
        if let Some(key) = self.filter.naming_key().filter(|_| names_flow && dry.found == 0) {
            tell(&format!(
                "{} has no job with the key {} that can be {}",
                named(&self.request.queue),
                shown_apart(key),
                words(&self.request)[2]
            ));
            return Ok(Exit::Refused);
        }
        if let Some(why) = of_owners.as_ref().filter(|_| is_move) {
            tell(why);
            return Ok(Exit::Usage);
        }
        let question = of_owners
            .map(|why| format!("{why} Go on for all of them?"))
            .or_else(|| question(&found, &dry));
        match question.filter(|_| !consent.yes) {
            Some(question)
                if let Some(exit) =
                    refused(&question, &format!("nothing was {}", words(&self.request)[2]))? =>
            {
                return Ok(exit);
            }
            None if !is_move
                && !self.filter.is_at_most_state()
                && self.filter.naming_key().is_none() =>
            {
                self.caller.hint(&format!("found {found}"))
            }
            _ => {}
        }
        self.request.page_token = dry.start_token;
        self.change(dry.found).await
    }

    /// Changes nothing, so a signal may end the process. Gives the exit code if it fails.
    pub(crate) async fn dry_run(&self) -> io::Result<Result<ChangeJobsResponse, Exit>> {
        if let Some(why) = self.filter.contradiction() {
            tell(why);
            return Ok(Err(Exit::Usage));
        }
        hint_at_events(&self.caller, &self.request.queue, self.filter).await;
        let request = ChangeJobsRequest { dry_run: true, ..self.request.clone() };
        match self.caller.client.change_in_bulk(request, |_| {}).await {
            Ok(dry) => Ok(Ok(dry)),
            Err(error) => self.failed(&error, 0).await.map(Err),
        }
    }

    /// Each task or topic has its own keys. So `--key` without `--task` can find jobs that have nothing to do with each other.
    pub(crate) fn of_several_tasks(&self, dry: &ChangeJobsResponse) -> Option<String> {
        let key = self
            .filter
            .key()
            .filter(|_| dry.key_owners.len() > 1 && self.filter.task().is_none())?;
        let mut owners = Vec::from_iter(
            dry.key_owners
                .iter()
                .map(|it| if it.is_empty() { "no task".to_owned() } else { shown_apart(it) }),
        );
        owners.sort();
        let (queue, key, owners) =
            (named(&self.request.queue), shown_apart(key), owners.join(" and "));
        Some(format!(
            "In {queue}, the key {key} has jobs of {owners}. Add --task to take those of one."
        ))
    }

    async fn change(&self, expected: u64) -> io::Result<Exit> {
        interruptible(async {
            let bar = Progress::of_jobs(words(&self.request)[1], expected, self.caller.json);
            let (show, mut before) = (bar.setter(), 0);
            let note = |page: &ChangeJobsResponse| {
                before = page.changed + page.descendants;
                show(page.found);
            };
            let result = self.caller.client.change_in_bulk(self.request.clone(), note).await;
            drop(bar);
            match result {
                Ok(done) => outcome::of_change(&self.caller, &self.request, &done),
                Err(error) => self.failed(&error, before).await,
            }
        })
        .await
    }

    /// A call failed, perhaps after others had changed so many jobs.
    async fn failed(&self, error: &CallError, before: u64) -> io::Result<Exit> {
        let (Self { caller, request, .. }, [command, _, done]) = (self, words(&self.request));
        let has_source = async || {
            caller.client.describe_queue(&request.queue).await.is_ok_and(|it| it.is_some())
        };
        let lacks_target = error.reason() == "QUEUE_NOT_FOUND"
            && !request.to_queue.is_empty()
            && has_source().await;
        let exit = names::failed(
            caller,
            command,
            if lacks_target { &request.to_queue } else { &request.queue },
            error,
        )
        .await?;
        if before > 0 {
            tell(&format!("  before   {done} {}", jobs(before)));
        }
        if lacks_target {
            caller.hint(&format!(
                "  missing  {}: `ftqueue set --create` creates it",
                named(&request.to_queue)
            ));
        } else if error.reason() == "QUEUE_AT_LIMIT" {
            caller.hint("  hint     the other jobs stay, and take no room in their target: repeat this once workers have made room");
        }
        Ok(exit)
    }
}

/// What stands between a number and `jobs`, such as ` dead or delayed `.
fn in_words(states: &[ItemState]) -> String {
    let states = Vec::from_iter(states.iter().map(|state| state.name()));
    if states.is_empty() { " ".to_owned() } else { format!(" {} ", states.join(" or ")) }
}

/// Such as `2 dead or delayed jobs`.
pub(crate) fn jobs_in(count: u64, states: &[ItemState]) -> String {
    jobs(count).replacen(' ', &in_words(states), 1)
}
