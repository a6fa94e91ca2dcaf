//! A row for each holder, and a column for each resource.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use comfy_table::Table;

use crate::cli::queues::common::output::{named, table};
use crate::net::proto::{Holding, Resource};
use crate::server::monitor::diagnosis::{amount, nearly_full};

const OF_PREFIXES: [&str; 6] = ["memory", "disk", "jobs", "queues", "schedules", "subscriptions"];
const OF_CALLERS: [&str; 4] = ["connections", "calls", "waits", "streams"];
/// In place of an amount that is zero or not known.
const NOTHING: &str = "-";

/// One holder, or a total.
struct Row {
    name: String,
    cells: Vec<String>,
    /// The largest part that it holds of any limit, in billionths.
    part: u128,
    is_near_quota: bool,
}

pub(super) fn of_prefixes(resources: &[Resource], most: usize) -> Table {
    let header = [&["prefix"][..], &OF_PREFIXES[..]].concat();
    let mut table = table(&header, 1..header.len());
    let columns = columns(resources, &OF_PREFIXES);
    for Row { name, cells, .. } in holders(&columns, most).into_iter().chain(totals(&columns)) {
        table.add_row([vec![name], cells].concat());
    }
    table
}

pub(super) fn of_callers(replicas: &BTreeMap<u32, &[Resource]>, most: usize) -> Table {
    let header = [&["caller", "replica"][..], &OF_CALLERS[..]].concat();
    let mut table = table(&header, 1..header.len());
    let (mut callers, mut sums) = (Vec::<(u32, Row)>::new(), Vec::<(u32, Row)>::new());
    for (&replica, resources) in replicas {
        let columns = columns(resources, &OF_CALLERS);
        callers.extend(holders(&columns, most).into_iter().map(|row| (replica, row)));
        sums.extend(totals(&columns).into_iter().map(|row| (replica, row)));
    }
    callers.sort_by_key(|(_, row)| Reverse(row.part));
    for (replica, Row { name, cells, .. }) in callers.into_iter().chain(sums) {
        table.add_row([vec![name, replica.to_string()], cells].concat());
    }
    table
}

/// The resources with these names, in their order.
fn columns(resources: &[Resource], names: &[&str]) -> Vec<Resource> {
    let find = |name: &&str| resources.iter().find(|it| it.name == *name).cloned();
    names.iter().map(|name| find(name).unwrap_or_default()).collect()
}

/// The `most` largest holders, and then the others that are near their quotas.
fn holders(columns: &[Resource], most: usize) -> Vec<Row> {
    let mut rows = BTreeMap::<(bool, &str), Row>::new();
    for (column, resource) in columns.iter().enumerate() {
        for it in &resource.holders {
            let row = rows.entry((it.hidden, it.holder.as_str())).or_insert_with(|| Row {
                name: name(it),
                cells: vec![NOTHING.to_owned(); columns.len()],
                part: 0,
                is_near_quota: false,
            });
            row.cells[column] = cell(resource, it.held, it.quota);
            let part = (u128::from(it.held) * 1_000_000_000).checked_div(resource.limit.into());
            row.part = row.part.max(part.unwrap_or(0));
            row.is_near_quota |= nearly_full(it.held, it.quota).is_some();
        }
    }
    let mut rows: Vec<_> = rows.into_values().collect();
    rows.sort_by_key(|row| Reverse(row.part));
    let others = rows.split_off(most.min(rows.len()));
    rows.extend(others.into_iter().filter(|row| row.is_near_quota));
    rows
}

fn totals(columns: &[Resource]) -> Vec<Row> {
    let row = |name: &str, cell: fn(&Resource) -> String| Row {
        name: name.to_owned(),
        cells: columns.iter().map(cell).collect(),
        part: 0,
        is_near_quota: false,
    };
    let limit = |it: &Resource| match it.limit {
        0 => NOTHING.to_owned(),
        limit => amount(&it.name, limit),
    };
    let mut rows = vec![row("(all)", |it| cell(it, it.used, 0)), row("(limit)", limit)];
    if columns.iter().any(|it| it.refused > 0) {
        rows.push(row("(refused)", |it| it.refused.to_string()));
    }
    rows
}

/// No holder can pass for one of the rows in brackets.
fn name(holding: &Holding) -> String {
    match holding.holder.as_str() {
        _ if holding.hidden => "(hidden)".to_owned(),
        "" => "(no prefix)".to_owned(),
        name if name.starts_with('(') => format!("\"{}\"", named(name)),
        name => named(name),
    }
}

/// Such as `85 of 100 (85%)`.
fn cell(resource: &Resource, held: u64, quota: u64) -> String {
    let (mut text, mut whole) = (amount(&resource.name, held), resource.limit);
    if quota > 0 {
        text = format!("{text} of {}", amount(&resource.name, quota));
        whole = quota;
    }
    match nearly_full(held, whole) {
        Some(percent) => format!("{text} ({percent}%)"),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each holder has a name, an amount and a quota.
    fn resource(name: &str, limit: u64, holders: &[(&str, u64, u64)]) -> Resource {
        let holding = |&(holder, held, quota): &(&str, u64, u64)| Holding {
            holder: holder.to_owned(),
            hidden: false,
            held,
            quota,
        };
        Resource {
            name: name.to_owned(),
            used: holders.iter().map(|it| it.1).sum(),
            limit,
            holders: holders.iter().map(holding).collect(),
            ..Resource::default()
        }
    }

    /// With one blank between the words.
    fn lines(table: &Table) -> Vec<String> {
        let words = |line: &str| line.split_whitespace().collect::<Vec<_>>().join(" ");
        table.trim_fmt().lines().map(words).collect()
    }

    #[test]
    fn the_largest_part_of_any_limit_comes_first_and_a_full_quota_is_never_left_out() {
        let resources = [
            resource("memory", 1_000, &[("(all)", 500, 0), ("\x1b", 100, 0), ("small", 50, 0)]),
            resource("queues", 1_000, &[("tight", 2, 2), ("loose", 1, 2)]),
            resource("schedules", 100, &[("cron", 90, 0)]),
        ];
        assert_eq!(
            lines(&of_prefixes(&resources, 3)),
            [
                "prefix memory disk jobs queues schedules subscriptions",
                "cron - - - - 90 (90%) -",
                "\"(all)\" 500 B - - - - -",
                r"\u{1b} 100 B - - - - -",
                "tight - - - 2 of 2 (100%) - -",
                "(all) 650 B 0 0 3 90 (90%) 0",
                "(limit) 1000 B - - 1000 100 -",
            ]
        );
    }

    #[test]
    fn callers_are_sorted_across_replicas_and_refusals_are_shown() {
        let calm = [resource("waits", 100, &[("a", 5, 0)])];
        let full =
            [Resource { refused: 7, ..resource("waits", 100, &[("hog", 99, 0), ("a", 1, 0)]) }];
        let replicas = BTreeMap::from([(0, &calm[..]), (1, &full[..])]);
        assert_eq!(
            lines(&of_callers(&replicas, 1))[1..],
            [
                "hog 1 - - 99 (99%) -",
                "a 0 - - 5 -",
                "(all) 0 0 0 5 0",
                "(limit) 0 - - 100 -",
                "(all) 1 0 0 100 (100%) 0",
                "(limit) 1 - - 100 -",
                "(refused) 1 0 0 7 0",
            ]
        );
    }
}
