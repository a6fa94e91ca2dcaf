//! Limits and quotas that run short, and who holds them. The limits of the memory and the disks have their own findings.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::advice::LOOK;
use super::answers::{Answer, usages};
use super::finding::{Finding, Severity};
use super::share::nearly_full;
use super::words::{amount, argument, holder_name, is_in_bytes, named};
use crate::net::proto::{Holding, Resource, StatusResponse};

/// A resource, and the replica that reports it.
type Reported<'a> = (&'a StatusResponse, &'a Resource);

/// At most two for each resource, however many replicas and holders there are.
pub(super) fn diagnose(answers: &[Answer]) -> Vec<Finding> {
    // All replicas know what prefixes hold, but one that does not serve can have outdated queues.
    let serving = usages(answers).filter(|(it, usage)| it.serving && !usage.resources.is_empty());
    let newest = serving.map(|(it, _)| it).max_by_key(|it| it.sequence).map(|it| it.replica);
    let mut by_name = BTreeMap::<&str, Vec<Reported<'_>>>::new();
    for (status, usage) in usages(answers) {
        let is_newest = newest == Some(status.replica);
        for resource in usage.resources.iter().filter(|it| it.of_callers || is_newest) {
            by_name.entry(resource.name.as_str()).or_default().push((status, resource));
        }
    }
    let limits = by_name.values().filter_map(|all| limit(all));
    limits.chain(by_name.values().filter_map(|all| quota(all))).collect()
}

/// How much of its limit is taken, in percent, if a person must be warned.
fn shortage(status: &StatusResponse, resource: &Resource) -> Option<u64> {
    let Resource { name, used, limit, refused, .. } = resource;
    // Open calls end in a moment, or are waits, which have their own finding. The others last as long as their callers like.
    let lasting = used.saturating_sub(status.open_calls);
    let is_peak = name == "calls" && *refused == 0 && nearly_full(lasting, *limit).is_none();
    nearly_full(*used, *limit).filter(|_| !is_peak && !is_in_bytes(name))
}

fn limit(all: &[Reported<'_>]) -> Option<Finding> {
    let short = all.iter().filter_map(|&(status, it)| Some((shortage(status, it)?, status, it)));
    let mut short: Vec<_> = short.collect();
    short.sort_by_key(|&(percent, status, _)| (Reverse(percent), status.replica));
    let &(percent, status, resource) = short.first()?;
    let (Resource { name, of_callers, used, limit, holders, .. }, id) = (resource, status.replica);
    let (whose, kind) = match *of_callers {
        true => (format!("Replica {id}"), "caller"),
        false => ("The cluster".to_owned(), "prefix"),
    };
    let others: BTreeSet<_> = short.iter().map(|it| it.1.replica).filter(|it| *it != id).collect();
    let others = (!others.is_empty())
        .then(|| format!("80% or more is also taken at {}.", named(&Vec::from_iter(others))));
    let largest = holders.first().filter(|it| it.held > 0);
    let holds = largest
        .map(|it| format!("{} holds the most: {} of {limit}.", holder_name(resource, it), it.held));
    // A quota helps only against one that holds most of it.
    let hog = largest.filter(|it| it.held > limit / 2 && !it.holder.is_empty());
    let to_limit = hog.filter(|_| refusal(name).is_some()).map(|it| {
        format!("If it holds too many, limit it with {}.", set_quota(resource, it, limit / 2))
    });
    let severity = if used >= limit { Severity::Critical } else { Severity::Warning };
    let headline = format!("{whose} uses {percent}% of its limit on {}", in_words(name));
    let rule = format!("From 100% on, the {kind} that holds the most is refused first.");
    Some(
        Finding::new(severity, "limit", headline, "")
            .and(holds)
            .and(others)
            .and([rule])
            .and(cure(name))
            .and(to_limit)
            .and([format!("'ftqueue usage' shows what each {kind} holds.")]),
    )
}

/// Only a warning, also at 100%: the quota does what an admin asked for.
fn quota(all: &[Reported<'_>]) -> Option<Finding> {
    let mut near = Vec::<(u64, &StatusResponse, &Resource, &Holding)>::new();
    for &(status, resource) in all {
        let full = |it: &Holding| nearly_full(it.held, it.quota);
        near.extend(
            resource.holders.iter().filter_map(|it| Some((full(it)?, status, resource, it))),
        );
    }
    near.sort_by_key(|&(percent, status, ..)| (Reverse(percent), status.replica));
    let &(percent, status, resource, holding) = near.first()?;
    let (name, whose) = (resource.name.as_str(), holder_name(resource, holding));
    let place =
        if resource.of_callers { format!(" at replica {}", status.replica) } else { String::new() };
    let headline = format!("{whose} uses {percent}% of its quota of {}{place}", in_words(name));
    let [held, most] = [holding.held, holding.quota].map(|it| amount(name, it));
    let doubled = holding.held.max(holding.quota).saturating_mul(2);
    let others = near.iter().map(|it| it.3).filter(|it| it.holder != holding.holder);
    let others: BTreeSet<_> = others.map(|it| holder_name(resource, it)).collect();
    Some(
        Finding::new(Severity::Warning, "quota", headline, format!("It holds {held} of {most}."))
            .and(refusal(name).map(|what| format!("At 100%, {what}.")))
            .and(
                (is_in_bytes(name) && percent > 100)
                    .then_some("Its running jobs can add a little more, and then wait for space."),
            )
            .and(cure(name))
            .and([format!("To raise the quota, run {}.", set_quota(resource, holding, doubled))])
            .and(others.iter().take(3).map(|it| format!("{it} uses 80% or more of its quota too.")))
            .and((others.len() > 3).then_some("'ftqueue quota' lists all quotas.")),
    )
}

fn in_words(resource: &str) -> &str {
    match resource {
        "calls" => "calls in progress",
        "waits" => "waiting receives",
        other => other,
    }
}

/// What a quota refuses. None for a resource that has no quotas.
fn refusal(resource: &str) -> Option<&'static str> {
    match resource {
        "memory" | "disk" => Some(
            "its new jobs are refused and its schedules wait, but its workers go on. Topics to which it subscribes are refused too, \
             unless those subscriptions are lossy",
        ),
        "queues" => Some("its new queues are refused"),
        "schedules" => Some("its new schedules are refused"),
        "connections" => Some(
            "a new connection closes one of its own that has been idle for 10 s, or is refused",
        ),
        "waits" => Some("its receives that find no job are refused instead of waiting"),
        _ => None,
    }
}

/// How to hold less.
fn cure(resource: &str) -> Option<&'static str> {
    match resource {
        "memory" | "disk" | "jobs" => Some(LOOK),
        "queues" => Some("Find unused queues with 'ftqueue queues', and delete them."),
        "schedules" => Some("Find unused schedules with 'ftqueue schedule list', and delete them."),
        "subscriptions" => {
            Some("Find unused subscriptions with 'ftqueue subscriptions', and delete them.")
        }
        "connections" => Some(
            "Look for idle workers, or a program that makes new clients and does not close them.",
        ),
        "calls" => Some(
            "Look for a program that makes too many calls at once, or does not read its responses.",
        ),
        "waits" => Some(
            "A receive that finds a job still gets it. Stop idle workers: 'ftqueue workers' lists them.",
        ),
        "streams" => Some("Look for a program that leaves health watches or reflection open."),
        _ => None,
    }
}

/// The command, in quotes.
fn set_quota(resource: &Resource, holding: &Holding, quota: u64) -> String {
    let (name, holder) = (&resource.name, argument(&holding.holder));
    let flag = if resource.of_callers { "--caller " } else { "" };
    let quota = match is_in_bytes(name) {
        true => format!("{}MiB", quota.div_ceil(1 << 20)),
        false => quota.to_string(),
    };
    format!("'ftqueue quota {flag}{holder} --{name} {quota}'")
}
