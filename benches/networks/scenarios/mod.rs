//! What can be measured. Each scenario starts its own servers, and prints a Markdown table.

mod copies;
mod latency;
mod ordinary;
mod overload;
mod rates;
mod small;
mod table;
mod upgrade;

use crate::error::Result;
use crate::network::Zones;
use crate::options::{Options, Scenario};

pub(crate) async fn run(scenario: Scenario, options: &Options, zones: &Zones) -> Result {
    match scenario {
        Scenario::Table => table::measure(options, zones).await,
        Scenario::Latency => latency::measure(options, zones).await,
        Scenario::Ordinary => ordinary::measure(options, zones).await,
        Scenario::Loss => rates::loss(options, zones).await,
        Scenario::Small => small::alone(options).await,
        Scenario::Pauses => small::pauses(options).await,
        Scenario::Beside => small::beside_large(options, zones).await,
        Scenario::Copy => copies::idle(options, zones).await,
        Scenario::Rejoin => copies::under_load(options, zones).await,
        Scenario::Links => rates::links(options, zones).await,
        Scenario::Overload => overload::measure(options, zones).await,
        Scenario::Upgrade => upgrade::measure(options).await,
        Scenario::Cell => rates::cells(options, zones).await,
    }
}
