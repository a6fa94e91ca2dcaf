//! `ftqueue events`: what happened to a queue's items, from the journals of all replicas.

mod lines;
pub(super) use std::collections::BTreeSet;
use std::io;
use std::time::Duration;

use clap::Args;
use clap::builder::PossibleValuesParser;
use tokio::time::sleep;

use self::lines::Printer;
use crate::cli::exit::Exit;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::Caller;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::filter::FilterArguments;
use crate::cli::queues::flags::queue::QueueArguments;
use crate::cli::queues::lookup::merge::{Merged, merge};
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::lookup::{actions, names};
use crate::cli::stop::signals::Signals;
use crate::client::CallError;
use crate::model::operation::work::OTHER_TASKS;
use crate::model::operation::work::job_event::EventKind;
use crate::net::proto::{JournalGap, ListEventsRequest};

/// The most events of a page.
const PAGE: usize = 1_000;
/// How often `--follow` looks.
const LOOK: Duration = Duration::from_millis(300);
/// How long it waits for the traceback of a new failure. A worker sends those of a queue once a second.
const FOR_TRACEBACK: Duration = Duration::from_millis(1_500);

/// The arguments of `events`.
#[derive(Args, Debug)]
#[command(after_help = "\
Lists the last events that match, oldest first. It also knows jobs that are finished. Each replica keeps a job history, by default \
for a day. This merges those of all --endpoints, and says what none of them has.

Here --since and --before are about the event's time, and --state is the state in which it left its job. --header finds only \
pushes, and only at replicas that run with --journal-bodies.

Examples:
  ftqueue events hooks --group customer-42 --since 2h
  ftqueue events hooks --id 17
  ftqueue events hooks --kind failed --tracebacks --follow
  ftqueue events hooks --kind dead --limit 10000 --json | jq -r .key")]
#[command(mut_arg("cause", |it| it.hide(true)), mut_arg("source", |it| it.hide(true)))]
#[command(mut_arg("body", |it| it.hide(true)))]
pub(crate) struct EventsArguments {
    #[command(flatten)]
    queue: QueueArguments,

    /// Only events of the job with this id
    #[arg(long = "id", value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    item_id: Option<u64>,

    /// Only events of this kind
    #[arg(long, value_name = "KIND", value_parser = PossibleValuesParser::new(EventKind::NAMED.map(|(_, name)| name)))]
    kind: Option<String>,

    /// Show the tracebacks of failed attempts; the default with --id
    #[arg(long, overrides_with = "no_tracebacks")]
    tracebacks: bool,

    /// Show no tracebacks, even with --id
    #[arg(long)]
    no_tracebacks: bool,

    /// Events of the last deleted queue that had this name
    #[arg(long, conflicts_with = "follow")]
    deleted: bool,

    /// Max events to list; with --follow, this limits only past events
    #[arg(long, value_name = "N", default_value_t = 100)]
    limit: usize,

    /// Keep printing events as they happen, until Ctrl-C
    #[arg(long, short, conflicts_with = "before")]
    follow: bool,

    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `events`.
pub(crate) async fn run(arguments: EventsArguments) -> io::Result<Exit> {
    let unfit = arguments.filter.unfit_for_events();
    if let Some(why) = unfit.or_else(|| arguments.filter.contradiction()) {
        tell(why);
        return Ok(Exit::Usage);
    }
    let request = ListEventsRequest {
        queue: arguments.queue.name.clone(),
        id: arguments.item_id.unwrap_or(0),
        kind: arguments.kind.clone().unwrap_or_default(),
        with_tracebacks: arguments.tracebacks
            || arguments.item_id.is_some() && !arguments.no_tracebacks,
        ..arguments.filter.for_events()
    };
    let (caller, mut signals) = (arguments.queue.caller(), Signals::new()?);
    hint_at_events(&caller, &request.queue, &arguments.filter).await;
    let mut reader =
        Reader { printer: Printer::new(caller.json), caller, request, told: BTreeSet::new() };
    let read = async {
        if arguments.deleted
            && let Some(exit) = reader.find_deleted().await?
        {
            return Ok(exit);
        }
        reader.run(arguments.limit, arguments.follow).await
    };
    tokio::select! {
        exit = read => exit,
        _ = signals.next() => Ok(Exit::Ok),
    }
}

struct Reader {
    caller: Caller,
    request: ListEventsRequest,
    printer: Printer,
    /// Where the gaps end that were told.
    told: BTreeSet<String>,
}

impl Reader {
    /// Turns to the last deleted queue with the name. Gives the exit code if there is none.
    async fn find_deleted(&mut self) -> io::Result<Option<Exit>> {
        match actions::deletions(&self.caller.client, &self.request.queue).await.as_deref() {
            Ok([last, ..]) => self.request.queue_id = last.queue_id,
            Ok([]) => {
                tell(&format!(
                    "the timeline has no deletion of {} that you may see: only who deleted a queue, or can read all queues, sees its past",
                    named(&self.request.queue)
                ));
                return Ok(Some(Exit::Refused));
            }
            Err(error) => return self.failed(error).await.map(Some),
        }
        Ok(None)
    }

    async fn run(&mut self, limit: usize, follows: bool) -> io::Result<Exit> {
        let past = match self.past(limit).await {
            Ok(past) => past,
            Err(error) => return self.failed(&error).await,
        };
        if !past.enabled {
            tell(
                "no replica that answered keeps a job history: see --journal-keep in `ftqueue serve --help`",
            );
            return Ok(Exit::Refused);
        }
        past.events.iter().rev().try_for_each(|event| self.printer.print(event))?;
        let oldest =
            past.events.last().filter(|_| past.next.is_some()).map(|it| it.position.clone());
        if !follows && oldest.is_some() {
            tell(&format!("there can be earlier events than these {limit}: see --limit"));
        } else if !follows && past.events.is_empty() && !self.caller.json {
            tell(&format!("the job history has no such events of {}", named(&self.request.queue)));
        }
        if !self.request.headers.is_empty() && !past.has_bodies {
            tell("the job history has no headers: replicas keep them only with --journal-bodies");
        }
        if self.has_other_tasks().await {
            tell(&format!(
                "events of this task can be missing, because some have no name: see --task '{OTHER_TASKS}', or --id"
            ));
        }
        let from = oldest.or_else(|| (limit == 0).then(|| past.end.clone()));
        self.tell_gaps(&past.gaps, &from.unwrap_or_default());
        if follows { self.follow(past.end).await } else { Ok(Exit::Ok) }
    }

    /// Whether a task is asked for, and the rest of the filter finds events that lack their task's name. A hint is worth only
    /// one page.
    async fn has_other_tasks(&self) -> bool {
        if matches!(&*self.request.task, "" | OTHER_TASKS) {
            return false;
        }
        let request = ListEventsRequest {
            task: OTHER_TASKS.to_owned(),
            page_size: 1,
            with_tracebacks: false,
            ..self.request.clone()
        };
        let answers = self.caller.client.read_everywhere(request).await;
        answers.is_ok_and(|all| all.iter().any(|it| !it.events.is_empty()))
    }

    /// The last events, newest first, with the gaps and the end as the first page had them.
    async fn past(&self, limit: usize) -> Result<Merged, CallError> {
        let mut all = self.page(false, "", limit).await?;
        while let Some(token) = all.next.as_ref().filter(|_| all.events.len() < limit) {
            let page = self.page(false, token, limit - all.events.len()).await?;
            all.events.extend(page.events);
            // A replica finds damage only where it reads.
            all.gaps.extend(page.gaps);
            all.next = page.next;
        }
        if all.events.len() > limit {
            all.events.truncate(limit);
            all.next.get_or_insert_default();
        }
        Ok(all)
    }

    /// Outlasts replicas that fail. Ends if the queue is deleted, or the caller is refused.
    async fn follow(&mut self, mut from: String) -> io::Result<Exit> {
        loop {
            match self.news(&from).await {
                Ok(page) => {
                    self.tell_gaps(&page.gaps, &from);
                    page.events.iter().try_for_each(|event| self.printer.print(event))?;
                    if let Some(next) = page.next {
                        from = next;
                        continue;
                    }
                    from = from.max(page.end);
                }
                Err(error) if error.is_temporary() => {}
                Err(error) => return self.failed(&error).await,
            }
            sleep(LOOK).await;
        }
    }

    /// The next events from a position on. A traceback comes after its failure, so the newest failures are read twice.
    async fn news(&self, from: &str) -> Result<Merged, CallError> {
        let page = self.page(true, from, PAGE).await?;
        let lacks = page.events.iter().any(|it| it.kind == "failed" && it.traceback.is_empty());
        if !(self.request.with_tracebacks && lacks && page.next.is_none()) {
            return Ok(page);
        }
        sleep(FOR_TRACEBACK).await;
        let mut again = self.page(true, from, PAGE).await?;
        again.events.retain(|event| event.position < page.end);
        again.next = again.next.filter(|next| *next < page.end);
        again.end = again.end.min(page.end);
        Ok(again)
    }

    async fn page(
        &self,
        oldest_first: bool,
        token: &str,
        most: usize,
    ) -> Result<Merged, CallError> {
        let (page_token, page_size) = (token.to_owned(), most.clamp(1, PAGE) as u32);
        let request =
            ListEventsRequest { oldest_first, page_token, page_size, ..self.request.clone() };
        Ok(merge(self.caller.client.read_everywhere(request).await?, oldest_first))
    }

    /// Tells each gap once, if it ends after this position and lies within the times of the filter.
    fn tell_gaps(&mut self, gaps: &[JournalGap], from: &str) {
        let ListEventsRequest { since_time_ms: since, before_time_ms: before, .. } = self.request;
        for gap in gaps.iter().filter(|gap| *gap.end_position > *from) {
            let is_asked = gap.end_time_ms >= since && (before == 0 || gap.start_time_ms < before);
            if is_asked && self.told.insert(gap.end_position.clone()) {
                let end = utc(gap.end_time_ms);
                tell(&match gap.start_time_ms {
                    0 => format!("the job history reaches back to {end}"),
                    start => format!(
                        "events from {} to {end} can be missing: no replica that answered has them",
                        utc(start)
                    ),
                });
            }
        }
    }

    async fn failed(&self, error: &CallError) -> io::Result<Exit> {
        names::failed(&self.caller, "events", &self.request.queue, error).await
    }
}
