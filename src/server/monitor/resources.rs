//! Who holds what can run short, as far as a caller may know.

use std::sync::Arc;

use super::diagnosis::NEARLY_FULL;
use super::viewer::Viewer;
use crate::core::jobs::queue::{Pattern, Queues, Shares};
use crate::model::operation::{Resource, prefix_of};
use crate::net::proto::{self, Holding};
use crate::server::callers::{Caller, Right};
use crate::server::runtime::{Handle, Refusal, Report};

/// A status has so many of the largest holders of each resource, and so many others that are near their quotas.
pub(crate) const LARGEST: usize = 3;
const NEAR_QUOTAS: usize = 10;
/// So many of a caller's own prefixes are looked up.
const MOST_OWN: usize = 100;

/// The resources of a status. `of_callers` are those of the ports.
pub(super) fn in_brief(
    report: &Report,
    of_callers: Vec<proto::Resource>,
    viewer: &Viewer,
) -> Vec<proto::Resource> {
    let mut all = seen(&report.service.shares, report, of_callers, viewer);
    for proto::Resource { holders, .. } in &mut all {
        let others = holders.split_off(LARGEST.min(holders.len())).into_iter();
        holders.extend(
            others
                .filter(|it| it.quota > 0 && it.held * 100 >= it.quota * NEARLY_FULL)
                .take(NEAR_QUOTAS),
        );
    }
    all
}

/// Only the prefix that holds the most of each resource. Unlike the quotas, that is cheap enough for each refusal.
pub(super) fn only_largest(report: &Report, viewer: &Viewer) -> Vec<proto::Resource> {
    let first =
        |it: &Shares| Shares { leading: it.leading.iter().take(1).cloned().collect(), ..*it };
    let shares: Vec<_> = report.service.shares.iter().map(first).collect();
    seen(&shares, report, Vec::new(), viewer)
}

/// The resources with `most` of the largest holders, all quotas, and the viewer's own prefixes.
///
/// # Errors
/// If the replica stops, or too many ask for its status.
pub(crate) async fn list_resources(
    replica: &Handle,
    of_callers: Vec<proto::Resource>,
    viewer: &Viewer,
    most: usize,
) -> Result<proto::ListResourcesResponse, Refusal> {
    let own: Vec<_> = viewer
        .limited(Right::Any)
        .into_iter()
        .flat_map(prefixes)
        .take(MOST_OWN)
        .map(Arc::from)
        .collect();
    let shares = replica.read(move |queues: &Queues| queues.shares(most, &own)).await?;
    let report = replica.report().await?;
    Ok(proto::ListResourcesResponse {
        replica: report.id.0.into(),
        resources: seen(&shares, &report, of_callers, viewer),
    })
}

/// Of those that the viewer may not know, only the largest is left, without its name and its quota.
fn seen(
    shares: &[Shares],
    report: &Report,
    of_callers: Vec<proto::Resource>,
    viewer: &Viewer,
) -> Vec<proto::Resource> {
    let mut all: Vec<_> =
        shares.iter().map(|it| of_prefixes(it, report)).chain(of_callers).collect();
    let Some(caller) = viewer.limited(Right::Any) else { return all };
    for proto::Resource { holders, of_callers, .. } in &mut all {
        let shown = |(place, it): (usize, Holding)| {
            let is_own =
                if *of_callers { caller.is(&it.holder) } else { has_prefix(caller, &it.holder) };
            let hidden = Holding { hidden: true, held: it.held, ..Holding::default() };
            if is_own { Some(it) } else { (place == 0 && it.held > 0).then_some(hidden) }
        };
        *holders = std::mem::take(holders).into_iter().enumerate().filter_map(shown).collect();
    }
    all
}

fn of_prefixes(
    Shares { resource, used, limit, leading }: &Shares,
    report: &Report,
) -> proto::Resource {
    let usage = &report.service.usage;
    let limit = match resource {
        Resource::Disk if usage.disk_size > 0 => {
            used.saturating_add(usage.disk_free.saturating_sub(usage.disk_reserve))
        }
        _ => *limit,
    };
    let holders = leading.iter().map(|share| Holding {
        holder: share.prefix.to_string(),
        hidden: false,
        held: share.held,
        quota: share.quota.unwrap_or(0),
    });
    let name = resource.name().to_owned();
    proto::Resource {
        name,
        of_callers: false,
        used: *used,
        limit,
        refused: 0,
        holders: holders.collect(),
    }
}

/// The prefixes that a caller's permissions name.
fn prefixes(caller: &Caller) -> impl Iterator<Item = &str> {
    caller.patterns(Right::Any).map(|(Pattern::Name(text) | Pattern::Prefix(text))| prefix_of(text))
}

/// Whether a caller has a permission on some queue that can have this prefix.
fn has_prefix(caller: &Caller, prefix: &str) -> bool {
    prefixes(caller).any(|own| own == prefix) || caller.has(Right::Any, &format!("{prefix}."))
}
