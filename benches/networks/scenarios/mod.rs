//! What can be measured. Each scenario starts its own servers, and prints a Markdown table.

mod copies;
mod overload;
mod rates;
mod small;
mod table;
mod upgrade;

use clap::ValueEnum;

use crate::Result;
use crate::network::Zones;
use crate::options::Options;

#[derive(Clone, Copy, Debug, ValueEnum)]
pub(crate) enum Scenario {
    /// Finished jobs a second, beside RabbitMQ
    Table,
    /// Jobs of 20 kB with 1 % loss, against loopback
    Loss,
    /// Small calls, old against new
    Small,
    /// The pause when a replica is killed or hangs, old against new
    Pauses,
    /// Small calls while one client pushes 1 MiB without a pause
    Beside,
    /// The copy to an emptied replica, old against new
    Copy,
    /// An emptied replica's return under full load
    Rejoin,
    /// Slow links, alone and shared with a TCP transfer
    Links,
    /// Thousands of large pushes at once
    Overload,
    /// A rolling upgrade from old to new under load
    Upgrade,
    /// FTQueue's part of the table, with the processor time of each process
    Cell,
}

impl Scenario {
    pub(crate) async fn run(self, options: &Options, zones: &Zones) -> Result {
        match self {
            Self::Table => table::measure(options, zones).await,
            Self::Loss => rates::loss(options, zones).await,
            Self::Small => small::alone(options).await,
            Self::Pauses => small::pauses(options).await,
            Self::Beside => small::beside_large(options, zones).await,
            Self::Copy => copies::idle(options, zones).await,
            Self::Rejoin => copies::under_load(options, zones).await,
            Self::Links => rates::links(options, zones).await,
            Self::Overload => overload::measure(options, zones).await,
            Self::Upgrade => upgrade::measure(options).await,
            Self::Cell => rates::cells(options, zones).await,
        }
    }
}
