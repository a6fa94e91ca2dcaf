//! What the page says of the comparisons of the replicas' states.

use std::fmt;

use super::queues::whole;
use super::writer::Families;
use crate::server::monitor::has_differed;
use crate::server::runtime::Report;

pub(super) fn of_comparisons(report: &Report, families: &mut Families<'_>) -> fmt::Result {
    families.gauge(
        "states_differ",
        "Whether the states of the replicas differ, and no majority agrees: 1 or 0",
        whole(u64::from(report.service.comparison.no_majority)),
    )?;
    families.gauge(
        "state_differed",
        "Whether this replica's state has differed from that of a majority since its start: 1 or 0",
        whole(u64::from(has_differed(report, report.id))),
    )
}
