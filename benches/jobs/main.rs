//! What options of items and riding acks cost or gain, and what growth costs. benches/README.md has the method.

mod cases;
mod compare;
mod flows;
mod growth;
mod options;
mod pauses;
mod rig;
mod sqs;
#[path = "../support/mod.rs"]
mod support;

use std::sync::atomic::Ordering;
use std::time::Instant;

use clap::{Parser, ValueEnum};

use crate::options::{Case, Options};

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let (options, begun) = (Options::parse(), Instant::now());
    if let Some(endpoints) = &options.work_for {
        return flows::work(endpoints, options.parallel, std::future::pending()).await;
    }
    let chosen = if options.cases.is_empty() { Case::value_variants() } else { &options.cases };
    for case in chosen {
        match (case, &options.other) {
            (Case::Plain, Some(other)) => cases::plain(&options, other).await,
            (Case::Plain, None) => println!("plain jobs: not measured, since --other is not given"),
            (Case::Riding, _) => cases::riding(&options).await,
            (Case::Delayed, _) => cases::delayed(&options).await,
            (Case::Groups, _) => cases::groups(&options).await,
            (Case::Keys, _) => cases::keys(&options).await,
            (Case::Sqs, _) => cases::sqs(&options).await,
            (Case::Hashes, _) => cases::hashes(&options).await,
            (Case::Tasks, _) => cases::tasks(&options).await,
            (Case::Children, _) => flows::children(&options).await,
            (Case::Flow, _) => flows::through_kills(&options).await,
            (Case::Items, _) => growth::items().await,
            (Case::Queues, _) => growth::queues().await,
            (Case::Leases, _) => growth::leases().await,
            (Case::Parked, _) => growth::parked().await,
            (Case::Drain, _) => growth::drain(&options).await,
            (Case::Pauses, _) => pauses::pauses(&options).await,
            (Case::Cascade, _) => pauses::cascade(&options).await,
        }
    }
    let repeated = support::backlog::calls::REPEATED.load(Ordering::Relaxed);
    println!("the run took {:.0?}; {repeated} calls were refused and repeated", begun.elapsed());
}
