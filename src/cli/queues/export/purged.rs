//! Which jobs of a backup the journals show as purged, or as deleted with their queue.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::time::{Duration, Instant};

use super::stop::Stop;
use crate::cli::exit::Exit;
use crate::cli::output::progress::Progress;
use crate::cli::output::utc::utc;
use crate::cli::queues::common::output::jobs;
use crate::cli::queues::lookup::actions::deletions;
use crate::cli::queues::lookup::merge::{Merged, merge};
use crate::client::Client;
use crate::core::storage::BackupHeader;
use crate::model::operation::work::QueueSummary;
use crate::model::operation::work::job_event::EXPORT;
use crate::model::text::shown_apart;
use crate::net::proto::{
    GetOverviewRequest, GroupPlace, Item, JobEvent, ListEventsRequest, item::State,
};

/// Removals within so many milliseconds pass for one purge.
const ONE_PURGE: u64 = 10_000;

/// A bit for each id, in words by id / 64. The ids of a queue follow each other.
#[derive(Default)]
struct Ids(BTreeMap<u64, u64>);

impl Ids {
    fn insert(&mut self, id: u64) {
        *self.0.entry(id / 64).or_default() |= 1 << (id % 64);
    }

    fn contains(&self, id: u64) -> bool {
        self.0.get(&(id / 64)).is_some_and(|word| word & (1 << (id % 64)) != 0)
    }
}

/// What was removed from one queue.
#[derive(Default)]
pub(super) struct Purged {
    purged: Ids,
    /// A deletion has no event for each job. It took the jobs in this range that had not `left` before.
    deleted: Range<u64>,
    left: Ids,
    /// How many jobs both took after the backup.
    count: u64,
    /// How many `export --remove` took after the backup. They may have run elsewhere.
    exported: u64,
    /// When the first and the last job were purged after the backup.
    span: Option<(u64, u64)>,
    /// When the last purge before the backup was.
    earlier: Option<u64>,
    /// From when to when events after the backup can be missing.
    gap: Option<(u64, u64)>,
    /// The names of the backup's cluster and of the one that answered, if they differ.
    clusters: Option<[String; 2]>,
    /// For those that died or were retried after the backup: the sequence of the last such event, whether it left them dead,
    /// and their error if they did not fail. An import tells by that which jobs must not run.
    fates: HashMap<u64, (u64, bool, Option<&'static str>)>,
    /// Those that died after the backup, and so lost their places in their groups.
    died: Ids,
    /// Those that saved a checkpoint, started children or began to wait after the backup.
    saved: Ids,
}

impl Purged {
    /// Asks all replicas about a queue of a backup. Purges before `since` do not count, in milliseconds since 1970.
    pub(super) async fn read(
        client: &Client,
        queue: &QueueSummary,
        backup: &BackupHeader,
        since: u64,
    ) -> Result<Self, Stop> {
        let (name, mut found) = (queue.name.to_string(), Self::default());
        // This brings one replica up to date, and its journal with it.
        let present = client.describe_queue(&name).await?;
        let cluster =
            client.read(GetOverviewRequest { prefix: name.clone(), limit: 1 }).await?.cluster;
        found.clusters = (cluster != backup.cluster).then(|| [backup.cluster.clone(), cluster]);
        let deletion =
            deletions(client, &name).await?.into_iter().find(|it| it.queue_id == queue.id);
        if deletion.is_none() && present.is_none_or(|it| it.id != queue.id) {
            let why = "this cluster does not have the backup's queue, and shows no deletion of it to this caller. \
                Check --endpoints, ask as the caller that deleted it or as an admin, or leave out --purged";
            return Err(Stop::Because(Exit::Refused, why.to_owned()));
        }
        let request = ListEventsRequest {
            queue: name,
            queue_id: queue.id,
            page_size: 1_000,
            ..ListEventsRequest::default()
        };
        let mut kinds = vec!["removed"];
        if let Some(deletion) = deletion.filter(|it| it.time_ms >= since) {
            (found.deleted, found.count) = (deletion.first_id..deletion.next_id, deletion.count);
            if deletion.count < deletion.next_id.saturating_sub(deletion.first_id) {
                kinds.extend(["done", "moved", "replaced"]);
            }
        }
        // These come last, when it is known which jobs matter.
        kinds.extend(["dead", "cancelled", "expired", "retried", "saved"]);
        let progress = Progress::counting("reading the job history", false);
        for kind in kinds {
            let mut next = Some(String::new());
            while let Some(page_token) = next {
                let request =
                    ListEventsRequest { kind: kind.to_owned(), page_token, ..request.clone() };
                let page = events(client, request).await?;
                for gap in page.gaps.iter().filter(|gap| gap.end_time_ms > backup.unix_milliseconds)
                {
                    let start = gap.start_time_ms.max(backup.unix_milliseconds);
                    let (from, to) = found.gap.unwrap_or((start, 0));
                    found.gap = Some((from.min(start), to.max(gap.end_time_ms)));
                }
                progress.advance(page.events.len());
                page.events.iter().for_each(|event| found.add(event, backup.sequence, since));
                next = page
                    .next
                    .filter(|_| page.events.last().is_none_or(|it| it.sequence >= backup.sequence));
            }
        }
        Ok(found)
    }

    fn add(&mut self, event: &JobEvent, backup_sequence: u64, since: u64) {
        // `keep_dead` and an export remove jobs too, and say so as the error.
        self.exported += u64::from(
            event.kind == "removed" && event.error == EXPORT && event.sequence > backup_sequence,
        );
        let is_purge = event.kind == "removed" && event.error.is_empty() && event.time_ms >= since;
        if is_purge && event.sequence <= backup_sequence {
            self.earlier.get_or_insert(event.time_ms);
        } else if is_purge {
            self.purged.insert(event.id);
            self.count += 1;
            let (first, last) = self.span.unwrap_or((u64::MAX, 0));
            self.span = Some((first.min(event.time_ms), last.max(event.time_ms)));
        } else if event.kind == "saved" {
            if event.sequence > backup_sequence && self.has(event.id) {
                self.saved.insert(event.id);
            }
        } else if event.state.is_empty() && self.deleted.contains(&event.id) {
            self.left.insert(event.id);
        } else if event.sequence >= backup_sequence && !event.state.is_empty() && self.has(event.id)
        {
            let fate = self.fates.entry(event.id).or_default();
            let error = ["cancelled", "expired"].into_iter().find(|it| *it == event.kind);
            *fate = (*fate).max((event.sequence, event.state == "dead", error));
            if event.state == "dead" {
                self.died.insert(event.id);
            }
        }
    }

    /// Makes a job of the backup dead or alive, as it was when it was removed.
    pub(super) fn update(&self, item: &mut Item, place: &mut GroupPlace) {
        match self.fates.get(&item.id) {
            Some((_, true, error)) => {
                item.set_state(State::Dead);
                error.inspect(|it| (*it).clone_into(&mut item.last_error));
            }
            Some((turn, false, _))
                if item.state() == State::Dead || self.died.contains(item.id) =>
            {
                item.set_state(State::Ready);
                item.expire_time = None;
                if !item.group.is_empty() {
                    // Its retry put it behind all jobs of the backup, except those that are not due.
                    *place = GroupPlace { behind: u64::MAX - 1, turn: *turn };
                }
            }
            _ => {}
        }
    }

    /// Why the choice of jobs can be wrong, if the backup has so many of them.
    pub(super) fn doubt(&self, present: u64) -> Option<String> {
        let clusters = self.clusters.as_ref().map(|[its, this]| {
            format!(
                "the backup is of the cluster {}, but this is {}",
                shown_apart(its),
                shown_apart(this)
            )
        });
        let gap = self.gap.map(|(from, to)| {
            format!("the job history lacks events from {} to {}", utc(from), utc(to))
        });
        let surplus = (present > self.count).then(|| {
            format!("the job history does not show what became of {}", jobs(present - self.count))
        });
        clusters.or(gap).or(surplus)
    }

    pub(super) fn has(&self, id: u64) -> bool {
        self.purged.contains(id) || self.deleted.contains(&id) && !self.left.contains(id)
    }

    pub(super) fn has_saved(&self, id: u64) -> bool {
        self.saved.contains(id)
    }

    /// What a person must know, if the backup has so many of these jobs.
    pub(super) fn notes(&self, present: u64) -> impl Iterator<Item = String> {
        let shows = format!(
            "the job history shows {} as purged or deleted since the backup",
            jobs(self.count)
        );
        let count = match self.count.saturating_sub(present) {
            0 if self.count == 0 || self.doubt(present).is_some() => shows,
            0 => format!("{shows}, and the backup has them all"),
            lacking => {
                format!(
                    "{shows}. The backup lacks {lacking} of them, which were sent or moved here after it was made. \
                     `ftqueue events` shows their ids and keys. A moved job can be in the backup under its earlier queue and id"
                )
            }
        };
        let earlier = self.earlier.map(|time| {
            format!("the purge of {} was before this backup: its jobs need an older one", utc(time))
        });
        let several = self.span.filter(|(first, last)| last - first > ONE_PURGE).map(|(first, last)| {
            format!(
                "this has all purges from {} to {}: to leave out the earlier ones, add --purged-since",
                utc(first),
                utc(last)
            )
        });
        let exported = (self.exported > 0).then(|| {
            format!(
                "this leaves out {} that `export --remove` saved to a file",
                jobs(self.exported)
            )
        });
        [count].into_iter().chain(exported).chain(several).chain(earlier)
    }
}

/// One page of all journals. That of a replica which lags ends early, and shows no gap there.
async fn events(client: &Client, request: ListEventsRequest) -> Result<Merged, Stop> {
    let begun = Instant::now();
    let mut answers = client.read_everywhere(request.clone()).await?;
    // During a change of view, no replica serves.
    while !answers.iter().any(|it| it.serving) && begun.elapsed() < client.timeout() {
        tokio::time::sleep(Duration::from_millis(100)).await;
        answers = client.read_everywhere(request.clone()).await?;
    }
    if answers.iter().any(|it| it.enabled && it.serving) {
        return Ok(merge(answers, false));
    }
    let (exit, why) = match answers.iter().any(|it| it.enabled) {
        true => (
            Exit::Unreachable,
            "only replicas that are not up to date gave their job history: try again",
        ),
        false => (
            Exit::Refused,
            "--purged needs the job history, and no replica that answered keeps one",
        ),
    };
    Err(Stop::Because(exit, why.to_owned()))
}
