//! An ordinary day: few senders, idle workers, and perhaps one slow node.

use std::array;
use std::ops::Range;
use std::path::Path;
use std::rc::Rc;
use std::time::{Duration, Instant};

use rustix::process::Signal;
use tokio::time::{interval, sleep};

use crate::cluster::Cluster;
use crate::error::Result;
use crate::grpc::FtQueue;
use crate::load::{Load, Mix, Queue};
use crate::metronome::Metronome;
use crate::network::{FAR, NODES, Network, Zones};
use crate::options::{Day, Options, Pushes};
use crate::process::{Process, Usage};
use crate::rabbitmq::RabbitMq;
use crate::support::figures::{Figures, heading, row};

const WARM_UP: Duration = Duration::from_secs(1);
/// A paused node stands still for so long in each period, as under a CPU limit in Kubernetes.
const PAUSE: Duration = Duration::from_millis(40);
const PERIOD: Duration = Duration::from_millis(100);

enum Service<'a> {
    FtQueue(&'a Path),
    RabbitMq(RabbitMq<'a>),
}

/// One load at one rate.
#[derive(Clone, Copy)]
struct Case<'a> {
    options: &'a Options,
    zones: &'a Zones,
    day: Day,
    rate: usize,
}

/// The figures of a row, with one value for each round.
#[derive(Default)]
struct Row {
    /// The median and the p99, in ms.
    send: [Figures; 2],
    to_worker: [Figures; 2],
    cost: Figures,
    view_changes: u64,
    /// Those before the measurement, while the servers adapted to a slow node.
    early_view_changes: u64,
}

/// A stretch of a round that is measured.
struct Window {
    time: Range<Instant>,
    processor_seconds: f64,
    views: Range<u64>,
}

pub(super) async fn measure(options: &Options, zones: &Zones) -> Result {
    zones.emulate(Network::Zones);
    let mut services = vec![("FTQueue", Service::FtQueue(&options.new))];
    services.extend(options.old.as_deref().map(|old| ("FTQueue, old", Service::FtQueue(old))));
    if options.rabbitmq.is_some() {
        let broker = RabbitMq::start(options, Network::Zones).await?;
        services.push(("RabbitMQ", Service::RabbitMq(broker)));
    }
    heading(
        "load | jobs/s | service | send: median, ms | p99 | to worker: median, ms | p99 \
         | both p99s / healthy | servers' processor time for a job, ms | view changes",
    );
    for day in options.days() {
        for &rate in &options.rates {
            let case = Case { options, zones, day, rate };
            let mut rows: Vec<[Row; 2]> = services.iter().map(|_| Default::default()).collect();
            // The services take turns, so that a slow minute of the machine hits all.
            for _ in 0..options.rounds {
                for ((name, service), rows) in services.iter().zip(&mut rows) {
                    let ended = case.round(service, rows).await;
                    ended.map_err(|error| format!("{day:?}, {name}: {error}"))?;
                }
            }
            services.iter().zip(&rows).for_each(|((name, _), rows)| case.print(name, rows));
        }
    }
    println!("\nEach job was finished once, with the right body.");
    Ok(())
}

impl Case<'_> {
    /// How node [`FAR`] is slow in the second part of a round, if there is one.
    fn trouble(self) -> Option<&'static str> {
        match self.day {
            Day::Paused => Some("node 2 pauses"),
            Day::Far => Some("node 2 is 20 ms away"),
            _ => None,
        }
    }

    fn mix(self) -> Mix {
        let (senders, workers, worker_nodes) = match self.day {
            Day::One => (1, 1, NODES),
            Day::Idle12 => (1, 12, NODES),
            Day::Idle60 => (1, 60, NODES),
            Day::Each => (NODES, 12, NODES),
            Day::Paused | Day::Far => (FAR, 12, FAR),
        };
        let usual = Mix::new(self.options, self.options.sizes[0], Pushes::Single);
        // At a fixed rate, a send does not wait for the one before it.
        let producers = if self.rate == 0 { senders } else { usual.producers };
        Mix { producers, producer_nodes: senders, workers, worker_nodes, ..usual }
    }

    async fn round(self, service: &Service<'_>, rows: &mut [Row; 2]) -> Result {
        match service {
            // New replicas have no memory of an earlier round's slow node.
            Service::FtQueue(program) => {
                let cluster = Cluster::start(self.options, program, Network::Zones).await?;
                let load = FtQueue::load(&cluster, self.mix()).await?;
                self.run(load, array::from_fn(|id| cluster.process(id)), Some(&cluster), rows).await
            }
            Service::RabbitMq(broker) => {
                let load = broker.load(self.mix()).await?;
                self.run(load, array::from_fn(|id| &broker.nodes[id]), None, rows).await
            }
        }
    }

    async fn run(
        self,
        mut load: Load<impl Queue>,
        nodes: [&Process; NODES],
        cluster: Option<&Cluster<'_>>,
        rows: &mut [Row; 2],
    ) -> Result {
        let view = async || if let Some(cluster) = cluster { cluster.view().await } else { Ok(0) };
        let used = || nodes.iter().map(|it| Ok(Usage::of(it.id())?.seconds())).sum::<Result<f64>>();
        let window_after = async |warm_up| -> Result<Window> {
            sleep(warm_up).await;
            let (first_view, before, begun) = (view().await?, used()?, Instant::now());
            sleep(self.options.time_or(5.0)).await;
            let (time, processor_seconds) = (begun..Instant::now(), used()? - before);
            Ok(Window { time, processor_seconds, views: first_view..view().await? })
        };

        let metronome = (self.rate > 0).then(|| Metronome::start(self.rate as f64));
        let metronome = metronome.transpose()?.map(Rc::new);
        match &metronome {
            Some(metronome) => load.start_paced(metronome),
            None => load.start(),
        }
        let mut windows = vec![window_after(WARM_UP).await?];
        if self.trouble().is_some() {
            if self.day == Day::Far {
                self.zones.emulate(Network::Far);
            }
            let slow = tokio::select! {
                slow = window_after(self.options.settle) => slow,
                failed = pause_regularly(nodes[FAR]), if self.day == Day::Paused => failed,
            };
            nodes[FAR].signal(Signal::CONT)?;
            self.zones.emulate(Network::Zones);
            windows.push(slow?);
            rows[1].early_view_changes += windows[1].views.start - windows[0].views.end;
        }
        metronome.inspect(|it| it.stop());
        load.drain().await?;

        for (window, row) in windows.into_iter().zip(rows) {
            let (send, to_worker) = load.ledger.times(window.time)?;
            for (cells, times) in [(&mut row.send, &send), (&mut row.to_worker, &to_worker)] {
                cells[0].add(times.median());
                cells[1].add(times.percentile(99.0));
            }
            row.cost.add(window.processor_seconds * 1e3 / send.0.len() as f64);
            row.view_changes += window.views.end - window.views.start;
        }
        Ok(())
    }

    fn print(self, service: &str, [healthy, slow]: &[Row; 2]) {
        let rate = if self.rate == 0 { "unpaced".to_owned() } else { self.rate.to_string() };
        let print = |load: &str, it: &Row, ratios: &str, views: String| {
            let Row { send, to_worker: worker, cost, .. } = it;
            let (median, p99) = (&send[0], &send[1]);
            row(&[
                &load, &rate, &service, median, p99, &worker[0], &worker[1], &ratios, cost, &views,
            ]);
        };
        let Mix { producer_nodes, workers, .. } = self.mix();
        let load = format!("senders: {producer_nodes}, workers: {workers}");
        print(&load, healthy, "", healthy.view_changes.to_string());
        if let Some(trouble) = self.trouble() {
            let send = slow.send[1].over(&healthy.send[1]);
            let to_worker = slow.to_worker[1].over(&healthy.to_worker[1]);
            let views = format!("{}, then {}", slow.early_view_changes, slow.view_changes);
            print(&format!("the same, {trouble}"), slow, &format!("{send}; {to_worker}"), views);
        }
    }
}

/// Returns only if a signal fails.
async fn pause_regularly<T>(node: &Process) -> Result<T> {
    let mut periods = interval(PERIOD);
    loop {
        let begun = periods.tick().await;
        node.signal(Signal::STOP)?;
        tokio::time::sleep_until(begun + PAUSE).await;
        node.signal(Signal::CONT)?;
    }
}
