//! Two loads that take turns, so that a machine whose speed drifts treats both alike.

use std::mem::take;
use std::time::{Duration, Instant};

use ftqueue::testing::proto::NewItem;
use tokio::task::JoinSet;

use crate::options::Options;
use crate::rig::{Caller, Rig, leases, plain_item};
use crate::sqs::SqsCaller;
use crate::support::figures::{Figures, ms};

/// Each client pushes a batch, receives one, acks it, and starts again.
#[derive(Clone, Copy)]
pub(crate) struct Cycle {
    pub(crate) clients: usize,
    pub(crate) batch: usize,
    /// How many queues each client uses in turn.
    pub(crate) queues: usize,
    /// Whether acks ride on the next receive.
    pub(crate) rides: bool,
    pub(crate) item: fn(&Caller) -> NewItem,
    /// The queue, if the clients speak SQS. They then ignore `queues`, `rides` and `item`.
    pub(crate) sqs: Option<&'static str>,
}

impl Cycle {
    pub(crate) const SINGLE: Self =
        Self { clients: 64, batch: 1, queues: 1, rides: false, item: |_| plain_item(), sqs: None };

    /// Finished jobs a second, and how long each cycle through gRPC took, in ms.
    pub(crate) async fn run(self, rig: &Rig, time: Duration) -> (f64, Figures) {
        let mut sqs_callers = Vec::new();
        for queue in std::iter::repeat_n(self.sqs, self.clients).flatten() {
            sqs_callers.push(rig.sqs_caller(queue).await);
        }
        let (begun, mut running) = (Instant::now(), JoinSet::new());
        for client in 0..self.clients {
            match sqs_callers.pop() {
                Some(caller) => running.spawn(self.work_by_sqs(caller, begun + time)),
                None => running.spawn(self.work(rig.caller(), client, begun + time)),
            };
        }
        let (jobs, times): (Vec<_>, Vec<_>) = running.join_all().await.into_iter().unzip();
        (jobs.iter().sum::<usize>() as f64 / begun.elapsed().as_secs_f64(), Figures(times.concat()))
    }

    async fn work_by_sqs(self, mut caller: SqsCaller, end: Instant) -> (usize, Vec<f64>) {
        let mut jobs = 0;
        while Instant::now() < end {
            jobs += caller.pass(self.batch).await;
        }
        (jobs, Vec::new())
    }

    async fn work(self, mut caller: Caller, client: usize, end: Instant) -> (usize, Vec<f64>) {
        let (mut jobs, mut done, mut times) = (0, Vec::new(), Vec::new());
        while Instant::now() < end {
            let begun = Instant::now();
            // The clients begin far apart.
            caller.queue = (client * 1_567 + times.len()) % self.queues;
            caller.push(vec![(self.item)(&caller); self.batch]).await;
            done = leases(&caller.receive(self.batch, done).await);
            jobs += done.len();
            if !self.rides {
                caller.ack(take(&mut done)).await;
            }
            times.push(ms(begun.elapsed()));
        }
        if !done.is_empty() {
            caller.ack(done).await;
        }
        (jobs, times)
    }
}

/// Prints the median speed of each side, and the median and the range of the rounds' ratios of the first to the second.
pub(crate) async fn compare(
    options: &Options,
    what: &str,
    target: &str,
    sides: [(&Rig, Cycle); 2],
) {
    for (rig, load) in sides {
        load.run(rig, options.time / 2).await;
    }
    take_turns(options, what, target, async |side| {
        sides[side].1.run(sides[side].0, options.time).await.0
    })
    .await;
}

/// The same for any two sides. `speed` measures side 0 or 1, in jobs a second.
pub(crate) async fn take_turns(
    options: &Options,
    what: &str,
    target: &str,
    speed: impl AsyncFn(usize) -> f64,
) {
    let mut speeds = [Vec::new(), Vec::new()];
    for round in 0..options.rounds {
        for side in if round % 2 == 0 { [0, 1] } else { [1, 0] } {
            speeds[side].push(speed(side).await);
        }
    }
    let ratios = speeds[0].iter().zip(&speeds[1]).map(|(one, other)| one / other).collect();
    let (ratio, [one, other]) = (Figures(ratios), speeds.map(|speeds| Figures(speeds).median()));
    println!("{what}: ratio {ratio}, target {target}; {one:.0} against {other:.0} jobs a second");
}
