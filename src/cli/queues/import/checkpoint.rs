//! How far an import has come. The cluster keeps that as the only job of a queue of its own.
//!
//! For each batch, the import receives that job. One commit then acks it, and pushes the batch and the next checkpoint. So the
//! checkpoint is exact, whatever workers have taken since. Its lease also fences: once a later run has received the checkpoint,
//! a commit of an earlier run that is still in flight is refused. Request names would not do, because replicas forget them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use twox_hash::XxHash3_64;

use super::entry::Entry;
use super::origins::Origins;
use super::stop::Stop;
use crate::cli::queues::common::output::named;
use crate::client::{Change, Client, Commit, Filter, NewJob, QueueUpdate, ReceiveOptions, Release};
use crate::model::operation::work::limits::MAX_NAME;

/// The queue is deleted this long after its last import.
const KEPT: Duration = Duration::from_secs(30 * 24 * 3_600);
/// It is short, so that a run need not wait for one that was killed. A lease that has ended counts until the next hand-out.
const LEASE: Duration = Duration::from_secs(1);
/// The annotation that marks a queue of checkpoints. Its value is the queue that gets the jobs.
const MARK: &str = "ftqueue.import";
/// How often a batch is sent if other runs take the checkpoint only to look at it.
const TRIES: usize = 5;
/// How often a run asks for the checkpoint, about once a second.
const LOOKS: usize = 30;

/// A place in an input.
#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(super) struct Position {
    /// How many jobs come before it.
    pub(super) jobs: u64,
    /// The hash of the first one, and that of them all.
    pub(super) first: u64,
    pub(super) hash: u64,
}

impl Position {
    pub(super) fn after(self, entry: &Entry) -> Self {
        let hash = XxHash3_64::oneshot_with_seed(self.hash, &entry.hash.to_le_bytes());
        Self {
            jobs: self.jobs + 1,
            first: if self.jobs == 0 { entry.hash } else { self.first },
            hash,
        }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(super) struct Checkpoint {
    /// Of the last import without `--dead`, and of the last one with it. They take different jobs of an input.
    pub(super) live: Mark,
    pub(super) dead: Mark,
}

#[derive(Clone, Copy, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
pub(super) struct Mark {
    pub(super) position: Position,
    /// Whether the input may go on after it.
    pub(super) is_open: bool,
    /// When the run began that came so far, in milliseconds since 1970.
    pub(super) time_ms: u64,
    pub(super) origins: Origins,
}

/// The usual queue for the checkpoint of imports into `target`.
pub(super) fn queue_for(target: &str) -> String {
    let name = format!("ftqueue.imports.{target}");
    if name.len() <= MAX_NAME {
        return name;
    }
    format!(
        "{}{:016x}",
        &name[..name.floor_char_boundary(MAX_NAME - 16)],
        XxHash3_64::oneshot(name.as_bytes())
    )
}

/// The queue with a checkpoint.
pub(super) struct Store {
    client: Client,
    queue: String,
    /// As this run has read or written it last.
    pub(super) last: Checkpoint,
}

impl Store {
    /// Creates the queue if needed, and reads the checkpoint.
    pub(super) async fn open(client: &Client, queue: &str, target: &str) -> Result<Self, Stop> {
        let found = match client.get_queue(queue).await {
            Err(error) if error.reason() == "QUEUE_NOT_FOUND" => {
                let update = QueueUpdate::default()
                    .max_attempts(0)
                    .max_idle(KEPT)
                    .key_window(Duration::from_secs(3_600));
                client.update_queue(queue, update.annotation(MARK, target)).await?.answer
            }
            found => found?.answer,
        };
        if found.annotations().get(MARK).is_none_or(|its| its != target) {
            let why =
                format!("the queue {} has another use: give --checkpoint a new name", named(queue));
            return Err(Stop::Refused(why));
        }
        if found.ready + found.leased + found.delayed + found.dead == 0 {
            // Of two runs that begin together, the key lets only one push.
            client.send_jobs(queue, [job(&Checkpoint::default()).key("first")]).await?;
        }
        let mut store =
            Self { client: client.clone(), queue: queue.to_owned(), last: Checkpoint::default() };
        let lease;
        (lease, store.last) = store.receive().await?;
        store.release(lease).await;
        Ok(store)
    }

    /// Commits jobs together with the next checkpoint. Gives their ids, and then that of the checkpoint.
    pub(super) async fn commit(
        &mut self,
        jobs: &Commit,
        next: &Checkpoint,
    ) -> Result<Vec<u64>, Stop> {
        // That of a finished import is delayed, so that no alert takes it for a backlog.
        let mut delay =
            if next.live.is_open || next.dead.is_open { Duration::ZERO } else { 12 * KEPT };
        for _ in 0..TRIES {
            let (lease, stored) = self.receive().await?;
            if stored != self.last {
                self.release(lease).await;
                break;
            }
            match self
                .client
                .commit(jobs.clone().ack(lease).send(&self.queue, [job(next).delay(delay)]))
                .await
            {
                Ok(ids) => {
                    self.last = *next;
                    return Ok(ids.answer);
                }
                Err(error) if error.reason() == "LEASE_LOST" => {}
                Err(error) if error.reason() == "CLOCKS_DIFFER" && !delay.is_zero() => {
                    delay = Duration::ZERO
                }
                Err(error) => {
                    // The import may go on with other jobs.
                    if !error.is_temporary() {
                        self.release(lease).await;
                    }
                    return Err(error.into());
                }
            }
        }
        Err(Stop::Refused("another import into this queue is running: wait for its end".into()))
    }

    async fn receive(&self) -> Result<(u64, Checkpoint), Stop> {
        for tried in 0..LOOKS {
            let wait = if tried == 0 { Duration::ZERO } else { LEASE };
            let options =
                ReceiveOptions::default().lease(LEASE).wait(wait).worker("ftqueue import");
            if let Some(job) =
                self.client.receive_jobs(&[&self.queue], options).await?.answer.jobs.pop()
            {
                let Ok(checkpoint) = serde_json::from_slice(&job.body) else { break };
                return Ok((job.lease, checkpoint));
            }
            let resting = self.client.select_jobs(&self.queue, &Filter::default()).await?;
            self.client.change_jobs(&self.queue, Change::RetryNow, &resting, drop).await?;
        }
        let why = format!(
            "{} gives no checkpoint: resume that queue, or delete it to import from the start",
            named(&self.queue)
        );
        Err(Stop::Refused(why))
    }

    /// If this fails, the lease ends by itself.
    async fn release(&self, lease: u64) {
        self.client.release(&[lease], Release::untried()).await.ok();
    }
}

fn job(checkpoint: &Checkpoint) -> NewJob {
    NewJob::new(serde_json::to_vec(checkpoint).expect("numbers are JSON"))
}
