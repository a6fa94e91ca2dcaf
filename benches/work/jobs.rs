//! The load: each client pushes an item, receives one, acks it, and starts again.

use std::fmt;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::site::{CLIENTS, Caller, Site};

/// The length of an item's body, in bytes.
const BODY: usize = 100;

const WARM_UP: Duration = Duration::from_secs(1);
const MEASURED: Duration = Duration::from_secs(5);

/// What a load achieved.
pub(crate) struct Figures {
    /// How long each round took, the shortest first.
    rounds: Vec<Duration>,
}

/// Works on each of the queues in turn.
struct Worker {
    caller: Caller,
    queues: usize,
    next: usize,
}

impl Worker {
    async fn round(&mut self) {
        self.next = (self.next + 1) % self.queues;
        self.caller.push(self.next, 1, BODY).await;
        let leases = self.caller.receive(self.next, 1).await;
        self.caller.ack(leases).await;
    }
}

/// Runs the load on the first `queues` queues.
pub(crate) async fn run(site: &Site, queues: usize) -> Figures {
    let from = Instant::now() + WARM_UP;
    let mut running = JoinSet::new();
    for number in 0..CLIENTS {
        let mut client = Worker { caller: site.caller(), queues, next: number * 1_567 };
        running.spawn(async move {
            let mut rounds = Vec::new();
            while Instant::now() < from + MEASURED {
                let begun = Instant::now();
                client.round().await;
                if (from..from + MEASURED).contains(&Instant::now()) {
                    rounds.push(begun.elapsed());
                }
            }
            rounds
        });
    }
    let mut rounds = running.join_all().await.concat();
    rounds.sort_unstable();
    Figures { rounds }
}

/// The median, the 99th percentile and the longest of sorted times.
pub(crate) fn spread(times: &[Duration]) -> String {
    let [median, p99, longest] = [50, 99, 100].map(|share| times[(times.len() - 1) * share / 100]);
    format!("median {median:.1?}, p99 {p99:.1?}, longest {longest:.1?}")
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items = self.rounds.len() as f64 / MEASURED.as_secs_f64();
        write!(f, "{items:.0} items a second; a round: {}", spread(&self.rounds))
    }
}
