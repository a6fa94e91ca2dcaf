//! The load: each client pushes an item, receives one, acks it, and starts again.

use std::fmt;
use std::time::{Duration, Instant};

use tokio::task::JoinSet;

use crate::site::Worker;

/// How many clients work at the same time.
pub(crate) const CLIENTS: usize = 64;
/// The length of an item's body, in bytes.
pub(crate) const BODY: usize = 100;

const WARM_UP: Duration = Duration::from_secs(1);
const MEASURED: Duration = Duration::from_secs(5);

/// What a load achieved.
pub(crate) struct Figures {
    /// How long each round took, the shortest first.
    rounds: Vec<Duration>,
}

/// Lets the clients work.
pub(crate) async fn run(clients: Vec<Worker>) -> Figures {
    let from = Instant::now() + WARM_UP;
    let mut running = JoinSet::new();
    for mut client in clients {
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
