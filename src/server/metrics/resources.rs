//! What the page says of shares: what can run short, and who holds it.

use std::fmt;

use super::queues::{label, whole};
use super::writer::Families;
use crate::net::proto::{Holding, Resource};

/// Stands for a holder that the caller may not know. No prefix and no caller has a slash.
const HIDDEN: &str = "n/a";

pub(super) fn of_resources(resources: &[Resource], families: &mut Families<'_>) -> fmt::Result {
    let each = || resources.iter().map(|it| ([("resource", it.name.as_str())], it));
    families.gauges(
        "resource_used",
        "What all hold of something that can run short. Prefixes hold memory, disk, queues, schedules, jobs and subscriptions, in \
         the whole cluster. Callers hold connections, calls, waits and streams, at this replica",
        each().map(|(labels, it)| (labels, whole(it.used))),
    )?;
    families.gauges(
        "resource_limit",
        "What a lone holder can have. From there on, the one that holds the most is refused first",
        each().filter(|(_, it)| it.limit > 0).map(|(labels, it)| (labels, whole(it.limit))),
    )?;
    families.counters(
        "resource_refused",
        "Calls that this replica refused, and connections that it closed, for a caller's share or quota",
        each().filter(|(_, it)| it.of_callers).map(|(labels, it)| (labels, it.refused)),
    )?;
    let mut holders: Vec<(&str, String, &Holding)> = Vec::new();
    for resource in resources {
        for it in &resource.holders {
            let holder = label(if it.hidden { HIDDEN } else { it.holder.as_str() });
            holders.push((resource.name.as_str(), holder, it));
        }
    }
    let each = || {
        holders.iter().map(|(resource, holder, it)| {
            ([("resource", *resource), ("holder", holder.as_str())], *it)
        })
    };
    families.gauges(
        "resource_held",
        "What a prefix or a caller holds: the 20 that hold the most of each resource, and those with quotas",
        each().map(|(labels, it)| (labels, whole(it.held))),
    )?;
    families.gauges(
        "resource_quota",
        "The quota of a prefix or a caller; absent if it has none",
        each().filter(|(_, it)| it.quota > 0).map(|(labels, it)| (labels, whole(it.quota))),
    )
}
