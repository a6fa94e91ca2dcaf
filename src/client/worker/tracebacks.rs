//! Sends the tracebacks of failed attempts to the job history. It is best effort, and no job waits for it.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until};

use crate::client::Client;
use crate::model::operation::work::job_event::traceback_digest;
use crate::model::operation::work::limits::{
    MAX_TRACEBACK_BYTES, MAX_TRACEBACK_LEASES, MAX_TRACEBACKS,
};
use crate::net::proto::{AddTracebacksRequest, Traceback};

/// How many bytes of text can wait, and how many leases.
const WAITING: (usize, usize) = (256 << 10, 10_000);
/// The least time between the beginnings of two calls for a queue.
const EVERY: Duration = Duration::from_secs(1);
/// How long a text that was sent goes as its digest, and how many are remembered for each queue.
const KNOWN: (Duration, usize) = (Duration::from_secs(600), 1_000);
/// How long a worker that ends waits for the last calls.
pub(super) const FLUSH: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Tracebacks {
    waiting: Mutex<Waiting>,
    changed: Notify,
}

#[derive(Default)]
struct Waiting {
    /// The worker's queues that have had a failure. They take turns.
    queues: VecDeque<Queue>,
    bytes: usize,
    leases: usize,
    is_closed: bool,
}

struct Queue {
    name: String,
    /// Oldest first. Each has its text and its digest.
    entries: VecDeque<Traceback>,
    /// When the cluster got each text.
    known: HashMap<Vec<u8>, Instant>,
    next_call: Instant,
}

impl Tracebacks {
    /// Drops the traceback if too much waits.
    pub(super) fn add(&self, queue: &str, lease: u64, text: String) {
        let digest = traceback_digest(&text).to_vec();
        self.waiting().add(queue, Traceback { leases: vec![lease], text, digest });
        self.changed.notify_one();
    }

    /// No more will come. [`Self::send`] makes its last calls without pauses, and ends.
    pub(super) fn close(&self) {
        self.waiting().is_closed = true;
        self.changed.notify_one();
    }

    /// Makes the calls, one at a time.
    pub(super) async fn send(&self, client: Client) {
        // Other calls already report a cluster that cannot be reached.
        let client = Client { unreached: None, ..client };
        while let Some(request) = self.next_request().await {
            let texts = request.tracebacks.iter().filter(|it| !it.text.is_empty());
            let digests = Vec::from_iter(texts.map(|it| traceback_digest(&it.text).to_vec()));
            let name = request.queue.clone();
            if client.call(request).await.result.is_ok_and(|it| it.sequence > 0) {
                self.waiting().queue(&name).remember(digests);
            }
        }
    }

    async fn next_request(&self) -> Option<AddTracebacksRequest> {
        loop {
            let due = {
                let mut waiting = self.waiting();
                match waiting.take() {
                    None if !waiting.is_closed => waiting.due(),
                    request => return request,
                }
            };
            tokio::select! {
                () = self.changed.notified() => {}
                () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {}
            }
        }
    }

    fn waiting(&self) -> MutexGuard<'_, Waiting> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Waiting {
    fn queue(&mut self, name: &str) -> &mut Queue {
        let place = self.queues.iter().position(|it| it.name == name).unwrap_or_else(|| {
            let (entries, known) = Default::default();
            let queue = Queue { name: name.to_owned(), entries, known, next_call: Instant::now() };
            self.queues.push_back(queue);
            self.queues.len() - 1
        });
        &mut self.queues[place]
    }

    fn add(&mut self, queue: &str, new: Traceback) {
        let (bytes, leases) = (self.bytes + new.text.len(), self.leases + new.leases.len());
        if leases > WAITING.1 {
            return;
        }
        let entries = &mut self.queue(queue).entries;
        match entries.iter_mut().find(|it| it.digest == new.digest) {
            Some(equal) => equal.leases.extend(new.leases),
            None if bytes > WAITING.0 => return,
            None => {
                entries.push_back(new);
                self.bytes = bytes;
            }
        }
        self.leases = leases;
    }

    /// When the next call can begin. None if nothing waits.
    fn due(&self) -> Option<Instant> {
        self.queues.iter().filter(|it| !it.entries.is_empty()).map(|it| it.next_call).min()
    }

    /// As much as a call can have, of the first queue whose time has come.
    fn take(&mut self) -> Option<AddTracebacksRequest> {
        let now = Instant::now();
        let soon = if self.is_closed { now + EVERY } else { now };
        let is_due = |it: &Queue| !it.entries.is_empty() && it.next_call <= soon;
        let mut queue = self.queues.remove(self.queues.iter().position(is_due)?)?;
        queue.next_call = now + EVERY;
        queue.known.retain(|_, since| now - *since < KNOWN.0);
        let (mut tracebacks, mut bytes, mut leases) = (Vec::new(), 0, 0);
        while tracebacks.len() < MAX_TRACEBACKS
            && leases < MAX_TRACEBACK_LEASES
            && let Some(first) = queue.entries.front_mut()
        {
            let mut entry = match queue.known.contains_key(&first.digest) {
                true => Traceback { digest: first.digest.clone(), ..Traceback::default() },
                false => Traceback { text: first.text.clone(), ..Traceback::default() },
            };
            if bytes + entry.text.len() > MAX_TRACEBACK_BYTES {
                break;
            }
            let count = first.leases.len().min(MAX_TRACEBACK_LEASES - leases);
            entry.leases = first.leases.drain(..count).collect();
            (bytes, leases) = (bytes + entry.text.len(), leases + count);
            tracebacks.push(entry);
            if first.leases.is_empty() {
                self.bytes -= first.text.len();
                queue.entries.pop_front();
            }
        }
        self.leases -= leases;
        let request = AddTracebacksRequest { queue: queue.name.clone(), tracebacks };
        self.queues.push_back(queue);
        Some(request)
    }
}

impl Queue {
    fn remember(&mut self, digests: Vec<Vec<u8>>) {
        // Texts that never repeat must not keep the place of one that does.
        if self.known.len() + digests.len() > KNOWN.1 {
            self.known.clear();
        }
        self.known.extend(digests.into_iter().map(|digest| (digest, Instant::now())));
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    /// The queue of the next call, and for each entry the length of its text and the number of its leases.
    async fn next(all: &Tracebacks) -> (String, Vec<(usize, usize)>) {
        let AddTracebacksRequest { queue, tracebacks } = all.next_request().await.unwrap();
        assert!(tracebacks.iter().all(|it| it.text.is_empty() != it.digest.is_empty()));
        (queue, tracebacks.iter().map(|it| (it.text.len(), it.leases.len())).collect())
    }

    #[tokio::test(start_paused = true)]
    async fn equal_texts_share_an_entry_and_go_as_a_digest_for_ten_minutes() {
        let (all, begun) = (Tracebacks::default(), Instant::now());
        (0..1_200).for_each(|lease| all.add("a", lease, "same".into()));
        all.add("b", 1, "same".into());
        assert_eq!(next(&all).await, ("a".into(), vec![(4, 1_000)]));
        all.waiting().queue("a").remember(vec![traceback_digest("same").to_vec()]);
        assert_eq!(next(&all).await, ("b".into(), vec![(4, 1)]));
        assert_eq!(begun.elapsed(), Duration::ZERO);
        assert_eq!(next(&all).await, ("a".into(), vec![(0, 200)]));
        assert_eq!(begun.elapsed(), EVERY);
        advance(KNOWN.0).await;
        all.add("a", 1, "same".into());
        assert_eq!(next(&all).await, ("a".into(), vec![(4, 1)]));
    }

    #[tokio::test(start_paused = true)]
    async fn what_waits_is_bounded_and_leaves_without_pauses_at_the_end() {
        let (all, begun) = (Tracebacks::default(), Instant::now());
        (0..100).for_each(|lease| all.add("a", lease, format!("{lease:16000}")));
        (0..20_000).for_each(|lease| all.add("b", lease, format!("{}", lease % 150)));
        all.close();
        let (mut bytes, mut leases) = (0, 0);
        while let Some(AddTracebacksRequest { tracebacks, .. }) = all.next_request().await {
            let texts: usize = tracebacks.iter().map(|it| it.text.len()).sum();
            let count: usize = tracebacks.iter().map(|it| it.leases.len()).sum();
            assert!(texts <= MAX_TRACEBACK_BYTES && count <= MAX_TRACEBACK_LEASES);
            (bytes, leases) = (bytes + texts, leases + count);
        }
        assert_eq!((bytes / 16_000, leases, begun.elapsed()), (16, 10_000, Duration::ZERO));
        let waiting = all.waiting();
        assert_eq!((waiting.bytes, waiting.leases), (0, 0));
    }
}
