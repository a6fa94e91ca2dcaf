//! The load for any queue service: each client pushes items, receives as many, acks them, and starts again.

use std::fmt;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

/// How many clients work at the same time.
pub(crate) const CLIENTS: usize = 64;
/// The length of an item's body, in bytes.
pub(crate) const BODY: usize = 100;

const WARM_UP: Duration = Duration::from_secs(1);
const MEASURED: Duration = Duration::from_secs(5);

/// A client of some queue service.
pub(crate) trait Client: Send + 'static {
    /// Pushes so many items durably, receives as many, and acks them.
    fn round(&mut self, items: usize) -> impl Future<Output = ()> + Send;
}

/// What a load achieved.
pub(crate) struct Figures {
    batch: usize,
    /// How long each round took, the shortest first.
    rounds: Vec<Duration>,
}

/// Lets the clients work, with `batch` items in each round.
pub(crate) async fn run(clients: Vec<impl Client>, batch: usize) -> Figures {
    let from = Instant::now() + WARM_UP;
    let mut running = JoinSet::new();
    for mut client in clients {
        running.spawn(async move {
            let mut rounds = Vec::new();
            while Instant::now() < from + MEASURED {
                let begun = Instant::now();
                // At the end, a broker can hold this client's items for clients that have stopped.
                let limit = from + MEASURED + WARM_UP;
                tokio::time::timeout_at(limit.into(), client.round(batch)).await.ok();
                if (from..from + MEASURED).contains(&Instant::now()) {
                    rounds.push(begun.elapsed());
                }
            }
            rounds
        });
    }
    let mut rounds = running.join_all().await.concat();
    rounds.sort_unstable();
    Figures { batch, rounds }
}

/// The median, the 99th percentile and the longest of sorted times.
pub(crate) fn spread(times: &[Duration]) -> String {
    let [median, p99, longest] = [50, 99, 100].map(|share| times[(times.len() - 1) * share / 100]);
    format!("median {median:.1?}, p99 {p99:.1?}, longest {longest:.1?}")
}

impl fmt::Display for Figures {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let items = (self.rounds.len() * self.batch) as f64 / MEASURED.as_secs_f64();
        write!(f, "{items:.0} items a second; a round: {}", spread(&self.rounds))
    }
}
