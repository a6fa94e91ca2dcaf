//! What can happen many times a second. The first call of a caller on a topic is logged at once. The next ones are summed up, in
//! one line for each interval.

use std::collections::{BTreeMap, HashMap};
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use tracing::{info, warn};

use super::TARGET;
use super::lockout::Lockout;
use crate::model::operation::QueueId;
use crate::model::text::beginning;
use crate::net::tasks;
use crate::server::api::access::denial::Denial;

/// The least time between two lines of one caller and topic.
const INTERVAL: Duration = Duration::from_secs(10);
const INTERVAL_OF_REFUSALS: Duration = Duration::from_secs(1);
/// Beyond so many topics, a caller's sums name no queue. Each caller has its own, so none can blur the lines of another.
const MOST_TOPICS: usize = 1_000;
/// How many characters are logged of a method's name, which the caller chooses.
const MAX_CALL: usize = 32;

/// A caller's name, if it is known. Unknown callers count as one, so they cannot make the table grow.
type Who = Option<String>;

/// What calls have in common that share a line.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) enum Topic {
    /// They were refused for this reason.
    Refused(&'static str),
    /// This method was requested for this queue.
    Requested(&'static str, Option<String>),
    /// They have read jobs of the queue with this name or id.
    Read(Option<String>, Option<QueueId>),
}

impl Topic {
    fn without_queue(self) -> Self {
        match self {
            Self::Refused(_) => self,
            Self::Requested(call, _) => Self::Requested(call, None),
            Self::Read(..) => Self::Read(None, None),
        }
    }
}

/// The first of `count` calls, and the jobs of all.
pub(super) struct Sum {
    address: SocketAddr,
    call: String,
    why: Option<String>,
    count: u64,
    jobs: u64,
}

impl Sum {
    /// Before anything is counted.
    pub(super) fn new(address: SocketAddr, call: &str) -> Self {
        Self { address, call: beginning(call.as_bytes(), MAX_CALL), why: None, count: 0, jobs: 0 }
    }
}

#[derive(Default)]
struct Sums {
    /// Since the start, by reason.
    refusals: BTreeMap<&'static str, u64>,
    lockout: Option<Lockout>,
    /// The topics that had a line within their interval, and their next line.
    recent: HashMap<Who, HashMap<Topic, Option<Sum>>>,
}

impl Sums {
    /// Counts a call. Gives its line if that is due at once. An interval then begins.
    fn add(
        &mut self,
        caller: Who,
        mut topic: Topic,
        jobs: u64,
        first: impl FnOnce() -> Sum,
    ) -> Option<(Topic, Sum)> {
        let topics = self.recent.entry(caller).or_default();
        if topics.len() >= MOST_TOPICS && !topics.contains_key(&topic) {
            topic = topic.without_queue();
        }
        if let Some(next) = topics.get_mut(&topic) {
            let sum = next.get_or_insert_with(first);
            (sum.count, sum.jobs) = (sum.count + 1, sum.jobs + jobs);
            return None;
        }
        topics.insert(topic.clone(), None);
        Some((topic, Sum { count: 1, jobs, ..first() }))
    }

    /// An interval has ended. Gives its line, or forgets a topic that had no call.
    fn end_interval(&mut self, caller: &Who, topic: &Topic) -> Option<Sum> {
        let topics = self.recent.get_mut(caller)?;
        let sum = topics.get_mut(topic)?.take();
        if sum.is_none() {
            topics.remove(topic);
        }
        if topics.is_empty() {
            self.recent.remove(caller);
        }
        sum
    }
}

/// Logs and sums up calls. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct Audit(Arc<Mutex<Sums>>);

impl Audit {
    /// Logs a refusal at once, or with the next line of its caller and reason.
    pub(in crate::server::api) fn refused(&self, address: SocketAddr, call: &str, denial: &Denial) {
        let mut sums = self.lock();
        *sums.refusals.entry(denial.reason()).or_default() += 1;
        // Libraries try calls that they can do without, and anybody can call without credentials.
        if denial.reason().ends_with("_INVALID") {
            sums.lockout =
                Some(Lockout::after(sums.lockout.take(), denial.reason(), Instant::now()));
        }
        drop(sums);
        let first = || Sum { why: Some(denial.to_string()), ..Sum::new(address, call) };
        self.add(denial.caller(), Topic::Refused(denial.reason()), 0, first);
    }

    /// The same for any call, which has read so many jobs.
    pub(super) fn add(
        &self,
        caller: Option<&str>,
        topic: Topic,
        jobs: u64,
        first: impl FnOnce() -> Sum,
    ) {
        let due = self.lock().add(caller.map(str::to_owned), topic, jobs, first);
        if let Some((topic, sum)) = due {
            log(caller, &topic, &sum);
            tasks::spawn(self.clone().log_further(caller.map(str::to_owned), topic));
        }
    }

    async fn log_further(self, caller: Who, topic: Topic) {
        let is_refusal = matches!(topic, Topic::Refused(_));
        loop {
            tokio::time::sleep(if is_refusal { INTERVAL_OF_REFUSALS } else { INTERVAL }).await;
            let Some(sum) = self.lock().end_interval(&caller, &topic) else { return };
            log(caller.as_deref(), &topic, &sum);
        }
    }

    /// Logs all sums that wait. A replica that stops would lose them.
    pub(crate) fn flush(&self) {
        let mut sums = self.lock();
        for (caller, topics) in &mut sums.recent {
            for (topic, next) in topics {
                if let Some(sum) = next.take() {
                    log(caller.as_deref(), topic, &sum);
                }
            }
        }
    }

    /// How many calls were refused since the start, by reason.
    pub(crate) fn totals(&self) -> BTreeMap<&'static str, u64> {
        self.lock().refusals.clone()
    }

    /// For `status`, while credentials keep being refused.
    pub(in crate::server::api) fn warning(&self) -> Option<String> {
        self.lock().lockout.as_ref()?.warning(Instant::now())
    }

    fn lock(&self) -> MutexGuard<'_, Sums> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn log(caller: Option<&str>, topic: &Topic, Sum { address, call, why, count, jobs }: &Sum) {
    // Strings are logged in quotes, so a queue's name cannot pass for another field.
    match topic {
        Topic::Refused(reason) => {
            warn!(target: TARGET, caller, %address, call, reason, count, why, "audit: refused");
        }
        Topic::Requested(_, queue) => {
            // The line of a single call is like that of any other method.
            let count = (*count > 1).then_some(*count);
            info!(target: TARGET, caller, %address, call, queue, count, "audit: requested");
        }
        Topic::Read(queue, queue_id) => {
            info!(target: TARGET, caller, %address, call, queue, queue_id, count, jobs, "audit: read");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_of_many_queues_keep_their_count_in_bounded_memory() {
        let mut sums = Sums::default();
        let mut read = |caller: &str, queue: usize| {
            let first = || Sum::new(([127, 0, 0, 1], 1).into(), "GetItem");
            sums.add(Some(caller.to_owned()), Topic::Read(Some(queue.to_string()), None), 2, first)
        };
        let queues = 3 * MOST_TOPICS;
        let firsts = Vec::from_iter((0..4 * queues).filter_map(|at| read("wide", at % queues)));
        assert_eq!(firsts.len(), MOST_TOPICS + 1);
        let (other, _) = read("other", 7).unwrap();
        assert_eq!(other, Topic::Read(Some("7".to_owned()), None));

        let (wide, mut counted) = (Some("wide".to_owned()), (0, 0));
        for (topic, first) in firsts {
            let next = sums.end_interval(&wide, &topic).unwrap();
            counted.0 += first.count + next.count;
            counted.1 += first.jobs + next.jobs;
            assert!(sums.end_interval(&wide, &topic).is_none());
        }
        assert_eq!(counted, (4 * queues as u64, 8 * queues as u64));
        assert!(sums.end_interval(&Some("other".to_owned()), &other).is_none());
        assert!(sums.recent.is_empty());
    }
}
