//! Workers that each have their own connection and their own long poll, and a steady load for them.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use ftqueue::testing::proto::{NewItem, PushRequest, ReceiveRequest};
use tokio::task::JoinSet;
use tokio::time::{interval, sleep};

use crate::support::backlog::calls::seconds;
use crate::support::connection::{Connection, Dialer};
use crate::support::figures::{Figures, ms};
use crate::support::tool::until;

const QUEUE: &str = "fleet.jobs";

#[derive(Default)]
struct Seen {
    /// For each job, the time from its send until a worker had it, in ms.
    times: Figures,
    /// Calls and connections that have failed.
    refusals: usize,
}

pub(crate) struct Workers {
    dialer: Dialer,
    /// How long a receive waits, in seconds.
    wait: i64,
    /// A job's body is the time from then until its send, in nanoseconds.
    epoch: Instant,
    seen: Arc<Mutex<Seen>>,
    running: JoinSet<()>,
}

impl Workers {
    pub(crate) fn new(dialer: Dialer, wait: i64) -> Self {
        Self { dialer, wait, epoch: Instant::now(), seen: Arc::default(), running: JoinSet::new() }
    }

    pub(crate) async fn grow_to(&mut self, count: usize) {
        for number in self.running.len()..count {
            let Ok(connection) = self.dialer.open().await else {
                self.seen.lock().unwrap().refusals += 1;
                continue;
            };
            self.running.spawn(work(
                connection,
                number,
                self.wait,
                self.epoch,
                Arc::clone(&self.seen),
            ));
        }
    }

    /// Sends single jobs at even intervals, and gives their times once the workers have had them all.
    pub(crate) async fn serve(&self, sender: &Connection, rate: u32, seconds: u32) -> Figures {
        let (mut due, mut pushes) = (interval(Duration::from_secs(1) / rate), JoinSet::new());
        for _ in 0..rate * seconds {
            due.tick().await;
            let body = format!("{:0100}", self.epoch.elapsed().as_nanos());
            let items = vec![NewItem { body: body.into(), ..NewItem::default() }];
            let push = PushRequest { queue: QUEUE.to_owned(), items, ..PushRequest::default() };
            let mut queues = sender.queues();
            pushes.spawn(async move { queues.push(push).await.is_ok() });
        }
        let answers = pushes.join_all().await;
        let sent = answers.iter().filter(|is_ok| **is_ok).count();
        until("all jobs arrive", || self.seen.lock().unwrap().times.0.len() >= sent).await;
        let mut seen = self.seen.lock().unwrap();
        seen.refusals += answers.len() - sent;
        std::mem::take(&mut seen.times)
    }

    pub(crate) fn refusals(&self) -> usize {
        self.seen.lock().unwrap().refusals
    }
}

/// Takes one job at a time, and acks it in the next receive.
async fn work(
    connection: Connection,
    number: usize,
    wait: i64,
    epoch: Instant,
    seen: Arc<Mutex<Seen>>,
) {
    let (mut queues, mut acks) = (connection.queues(), Vec::new());
    while !connection.is_closed() {
        let receive = ReceiveRequest {
            queues: vec![QUEUE.to_owned()],
            wait: seconds(wait),
            acks: acks.clone(),
            worker: format!("worker-{number}"),
            ..ReceiveRequest::default()
        };
        let Ok(answer) = queues.receive(receive).await else {
            seen.lock().unwrap().refusals += 1;
            sleep(Duration::from_secs(1)).await;
            continue;
        };
        acks.clear();
        for job in answer.into_inner().items {
            let sent: u64 = str::from_utf8(&job.body).unwrap().parse().unwrap();
            seen.lock().unwrap().times.add(ms(epoch.elapsed() - Duration::from_nanos(sent)));
            acks.push(job.lease);
        }
    }
}
