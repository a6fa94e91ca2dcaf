//! `ftqueue export`: a queue's jobs as lines of JSON, from a cluster or a backup.

mod backup;
mod order;
mod output;
mod purged;
mod removal;
mod stop;

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use clap::Args;

use self::backup::Backup;
use self::output::Output;
use self::purged::Purged;
use self::removal::Removal;
use self::stop::Stop;
use crate::cli::backup::whole_file::WholeFile;
use crate::cli::exit::Exit;
use crate::cli::flags::arguments::{ConnectionArguments, OutputArguments};
use crate::cli::output::paste::quoted_visibly;
use crate::cli::output::progress::Progress;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::caller::{Caller, interruptible};
use crate::cli::queues::common::json::since_1970;
use crate::cli::queues::common::output::{named, tell};
use crate::cli::queues::flags::filter::{FilterArguments, Simple, past};
use crate::cli::queues::flags::queue::queue_name;
use crate::cli::queues::lookup::names;
use crate::cli::queues::lookup::subscriptions::hint_at_events;
use crate::cli::queues::select::bulk::Bulk;
use crate::cli::queues::select::letters::Places;
use crate::client::{CallError, Filter, ItemState};
use crate::net::proto::change_jobs_request::Change;
use crate::net::proto::{self, FindItemsRequest};
use crate::server::api::offline;

/// The arguments of `export`.
#[derive(Args, Debug)]
#[command(after_help = "\
Prints one line for each job. Groups keep their order. `ftqueue import` reads such lines. Pause the queue first if its jobs \
must not run here as well. The output is complete only if the exit code is 0. A filter also finds the dead letters that `ftqueue peek` \
finds by it, except in a backup.

Only --remove changes anything. Once the file of --output is complete and on disk, it removes exactly the saved jobs, unless they have run, \
changed their state or got a signal since. It leaves running jobs and their groups alone. If --key finds jobs of several tasks, it needs --task.

Examples:
  ftqueue export mail > mail.jsonl
  ftqueue export mail --state dead --output dead.jsonl --remove
  ftqueue export hooks --group customer-42 | ftqueue import hooks --endpoints other:7001
  ftqueue export mail --backup nightly.backup --purged > lost.jsonl")]
pub(crate) struct ExportArguments {
    /// The queue's name
    #[arg(value_name = "NAME", value_parser = queue_name)]
    queue: String,

    /// Write this new file instead of standard output. It appears only when it is complete
    #[arg(long, value_name = "FILE")]
    output: Option<PathBuf>,

    /// Then remove the jobs that were saved
    #[arg(long, requires = "output", conflicts_with = "backup")]
    remove: bool,

    /// With --remove: also take failure handlers, and jobs with a parent, children, a checkpoint, a wait or signals. An import cannot restore those, and their descendants are removed with them, also in other queues
    #[arg(long, requires = "remove")]
    flow_jobs: bool,

    /// Read this backup file. That needs no cluster, except for --purged
    #[arg(long, value_name = "FILE")]
    backup: Option<PathBuf>,

    /// Only jobs that the cluster's job history shows as purged, or as deleted with their queue
    #[arg(long, requires = "backup")]
    purged: bool,

    /// Skip what was purged before then: a time ago, such as 90m, or a date
    #[arg(long, value_name = "TIME", value_parser = past, requires = "purged")]
    purged_since: Option<SystemTime>,

    /// Continue even if the job history has a gap or does not fit the backup. Jobs can then be missing, or run twice
    #[arg(long, requires = "purged")]
    inexact: bool,

    #[command(flatten)]
    connection: ConnectionArguments,
    #[command(flatten)]
    filter: FilterArguments,
}

/// Runs `export`.
pub(super) async fn run(arguments: ExportArguments) -> io::Result<Exit> {
    if let Some(why) = arguments.filter.contradiction() {
        tell(why);
        return Ok(Exit::Usage);
    }
    if arguments.remove && arguments.filter.state() == Some(ItemState::Leased) {
        tell("--remove leaves running jobs alone: cancel them first, and export them as dead");
        return Ok(Exit::Usage);
    }
    // An earlier run can have removed the jobs in it.
    if let Some(path) = arguments.output.as_ref().filter(|it| it.symlink_metadata().is_ok()) {
        tell(&format!(
            "{} exists, and an export never overwrites a file: give another --output",
            shown_path(path)
        ));
        return Ok(Exit::Usage);
    }
    // Standard output has only jobs, so errors are never JSON.
    let caller = Caller::new(&arguments.connection, OutputArguments { json: false });
    if arguments.remove && arguments.filter.key().is_some() {
        let bulk =
            Bulk::new(caller.clone(), (&arguments.queue, Change::Remove), &arguments.filter, &[]);
        match bulk.dry_run().await?.map(|dry| bulk.of_several_tasks(&dry)) {
            Ok(None) => {}
            Ok(Some(why)) => {
                tell(&why);
                return Ok(Exit::Usage);
            }
            Err(exit) => return Ok(exit),
        }
    }
    let mut output = Output::default();
    let mut removal = arguments.remove.then(|| Removal::new(arguments.flow_jobs));
    let exit = match save(&caller, &arguments, &mut output, removal.as_mut()).await {
        Ok(()) => Exit::Ok,
        // Other commands end with 0 if their reader has left. Here, 0 promises all jobs.
        Err(Stop::Output(error)) => {
            tell(&format!("export failed: {error}"));
            Exit::Unreachable
        }
        Err(Stop::Call(error)) => {
            names::failed(&caller, "export", &arguments.queue, &error).await?
        }
        Err(Stop::Because(exit, why)) => {
            tell(&format!("export failed: {why}"));
            exit
        }
    };
    output.report(&arguments.queue, exit == Exit::Ok);
    let Some((mut removal, path)) =
        removal.zip(arguments.output.as_ref()).filter(|_| exit == Exit::Ok)
    else {
        return Ok(exit);
    };
    let exit = interruptible(async {
        match removal.run(&caller.client).await {
            Ok(()) => Ok(Exit::Ok),
            Err(error) => caller.failed("export --remove", &error),
        }
    })
    .await?;
    removal.report(&shown_path(path), exit == Exit::Ok);
    Ok(exit)
}

fn shown_path(path: &Path) -> String {
    quoted_visibly(&path.to_string_lossy())
}

/// Writes all jobs. A file is then durable under its name.
async fn save(
    caller: &Caller,
    arguments: &ExportArguments,
    output: &mut Output,
    removal: Option<&mut Removal>,
) -> Result<(), Stop> {
    let file = arguments.output.as_deref().map(WholeFile::create).transpose()?;
    *output = Output::to(file.as_ref().map(WholeFile::writer).transpose()?);
    match &arguments.backup {
        None => from_cluster(caller, arguments, output, removal).await?,
        Some(backup) => from_backup(caller, arguments, backup, output).await?,
    }
    output.finish()?;
    if let Some(file) = file {
        file.sync()?;
        file.keep(false)?;
    }
    Ok(())
}

async fn from_cluster(
    caller: &Caller,
    arguments: &ExportArguments,
    output: &mut Output,
    mut removal: Option<&mut Removal>,
) -> Result<(), Stop> {
    let (name, filter) = (&arguments.queue, &arguments.filter);
    let queue = caller.client.get_queue(name).await?.answer;
    hint_at_events(caller, name, filter).await;
    let progress = arguments.progress(queue.ready + queue.leased + queue.delayed + queue.dead);
    let wanted = filter.for_items(&[]);
    from_queue(caller, (name, wanted.clone()), &progress, output, removal.as_deref_mut()).await?;
    if !filter.includes_letters() {
        output.note_dead_queue(queue.dead_queue());
        return Ok(());
    }
    let places = Places::beyond(caller, name, filter.state().is_some()).await?;
    for (place, wanted) in places.searches(&wanted) {
        output.finish()?;
        from_queue(caller, (&place.queue, wanted), &progress, output, removal.as_deref_mut())
            .await?;
    }
    Ok(())
}

async fn from_queue(
    caller: &Caller,
    (queue, filter): (&str, Filter),
    progress: &Progress,
    output: &mut Output,
    mut removal: Option<&mut Removal>,
) -> Result<(), Stop> {
    let last = last_id(caller, queue).await?;
    if let Some(removal) = &mut removal {
        removal.begin(&caller.client, queue).await?;
    }
    let mut request = FindItemsRequest {
        queue: queue.to_owned(),
        filter: Some(filter.0),
        // A removal needs one of its 1,000 ids for its mark.
        page_size: if removal.is_some() { 999 } else { 1_000 },
        with_places: true,
        ..FindItemsRequest::default()
    };
    loop {
        let mut page = caller.client.read(request.clone()).await?;
        let is_last = page.items.last().is_some_and(|item| item.id >= last);
        page.items.retain(|item| item.id <= last);
        add_checkpoints(caller, &mut page.items).await?;
        progress.advance(page.items.len());
        if let Some(removal) = &mut removal {
            let taken: Vec<bool> = page.items.iter().map(|item| removal.takes(item)).collect();
            (page.items, page.places) = (only(page.items, &taken), only(page.places, &taken));
            removal.note(&request, &page.items, page.next_lease);
        }
        output.write(page.items, &page.places, since_1970(SystemTime::now()), |_| false)?;
        request.page_token = page.next_page_token;
        if is_last || request.page_token.is_empty() {
            return Ok(());
        }
    }
}

fn only<T>(all: Vec<T>, taken: &[bool]) -> Vec<T> {
    all.into_iter().zip(taken).filter_map(|(one, is_taken)| is_taken.then_some(one)).collect()
}

/// A list of jobs lacks them.
async fn add_checkpoints(caller: &Caller, page: &mut [proto::Item]) -> Result<(), CallError> {
    for item in page.iter_mut().filter(|item| item.saved.is_some()) {
        let by = Some(proto::get_item_request::By::Id(item.id));
        let request = proto::GetItemRequest { queue: item.queue.clone(), by, ..Default::default() };
        match caller.client.read(request).await {
            // It has ended since it was listed.
            Err(error) if error.reason() == "ITEM_NOT_FOUND" => {}
            found => {
                let whole = found?.item.unwrap_or_default();
                (item.saved, item.body_lost) = (whole.saved, item.body_lost || whole.body_lost);
            }
        }
    }
    Ok(())
}

/// The highest id in a queue. Later jobs are left out, or an import into the same queue would feed the export for ever.
async fn last_id(caller: &Caller, queue: &str) -> Result<u64, CallError> {
    let mut request =
        FindItemsRequest { queue: queue.to_owned(), ids_only: true, ..FindItemsRequest::default() };
    let mut last = 0;
    loop {
        let page = caller.client.read(request.clone()).await?;
        last = page.ids.last().copied().unwrap_or(last);
        request.page_token = page.next_page_token;
        if request.page_token.is_empty() {
            return Ok(last);
        }
    }
}

async fn from_backup(
    caller: &Caller,
    arguments: &ExportArguments,
    file: &Path,
    output: &mut Output,
) -> Result<(), Stop> {
    let filter = offline::filter(arguments.filter.for_items(&[]).0)
        .map_err(|why| Stop::Because(Exit::Usage, why))?;
    let backup = Backup::read(file)?;
    let made = backup.header.unix_milliseconds;
    let queue = backup.queue(&arguments.queue).ok_or_else(|| {
        let why = format!("the backup of {} has no queue {}", utc(made), named(&arguments.queue));
        Stop::Because(Exit::Refused, why)
    })?;
    let mut purged = None;
    if arguments.purged {
        let since = arguments.purged_since.map_or(0, since_1970);
        let found = Purged::read(&caller.client, &queue, &backup.header, since).await?;
        let present = backup.count(&queue.name, |id| found.has(id));
        if let Some(doubt) = found.doubt(present) {
            let doubt = format!(
                "{doubt}. So the export can lack purged jobs, and have jobs that were done or cancelled"
            );
            if !arguments.inexact {
                return Err(Stop::Because(
                    Exit::Refused,
                    format!("{doubt}. --inexact accepts that"),
                ));
            }
            tell(&format!("warning: {doubt}"));
        }
        output.notes.extend(found.notes(present));
        purged = Some(found);
    } else {
        output.notes.push(format!("the backup is of {}: jobs can have run since then", utc(made)));
        output.note_dead_queue(queue.texts.as_ref().and_then(|it| it.dead_queue.as_deref()));
    }
    let progress = arguments.progress(queue.counts.iter().sum());
    for page in backup.find(&queue.name, &filter, |id| purged.as_ref().is_none_or(|it| it.has(id)))
    {
        let mut page = page?;
        let mut places = Vec::from_iter(page.iter().map(|item| backup.place(&queue.name, item.id)));
        if let Some(purged) = &purged {
            page.iter_mut().zip(&mut places).for_each(|(item, place)| purged.update(item, place));
        }
        progress.advance(page.len());
        output
            .write(page, &places, made, |id| purged.as_ref().is_some_and(|it| it.has_saved(id)))?;
    }
    Ok(())
}

impl ExportArguments {
    /// A bar for a queue with so many jobs. It would garble jobs that go to the terminal too.
    fn progress(&self, jobs: u64) -> Progress {
        let hidden = self.output.is_none() && io::stdout().is_terminal();
        match self.filter.simple() {
            Some(Simple::All) if !self.purged => Progress::of_jobs("exporting", jobs, hidden),
            _ => Progress::counting("exporting", hidden),
        }
    }
}
