//! What the replicas say, for programs.

use serde_json::{Value, json};

use crate::net::proto::{
    Comparison, Configuration, Holder, Holding, Place, Resource, Standing, Usage,
};
use crate::server::monitor::diagnosis::{
    Answer, INACTIVE, Unfinished, disk_percent, memory_percent,
};

/// A replica as `--json` has it. Keys are added, never renamed.
pub(super) fn object((endpoint, answer): &Answer) -> Value {
    let status = match answer {
        Err(why) => return json!({ "endpoint": endpoint, "error": why }),
        Ok(status) => status,
    };
    let view = status.view.as_ref().map(|view| {
        let member = |member: &crate::net::proto::Member| {
            json!({ "replica": member.replica, "incarnation": member.incarnation })
        };
        let members: Vec<_> = view.members.iter().map(member).collect();
        json!({ "number": view.number, "members": members, "start": view.start, "passive": view.passive })
    });
    let peer = |peer: &crate::net::proto::Peer| {
        json!({
            "replica": peer.replica,
            "incarnation": peer.incarnation,
            "unheard_ms": peer.unheard_ms,
            "hears": peer.hears,
            "suspected": peer.suspected,
            "delivered": peer.delivered,
            "round_trip_us": peer.round_trip_us,
            "clock_offset_ms": peer.clock_offset_ms,
            "datagram_limit_bytes": peer.datagram_limit_bytes,
            "offload_fails": peer.offload_fails,
            "disk_is_short": peer.disk_is_short,
        })
    };
    let security = status.security.as_ref().map(|security| {
        json!({
            "tls": security.tls,
            "certificate_expires": security.certificate_expires,
            "callers_hash": security.callers_hash,
            "cluster_keys": security.cluster_keys,
            "warnings": security.warnings,
            "file_errors": security.file_errors,
        })
    });
    json!({
        "endpoint": endpoint,
        "cluster_name": status.cluster_name,
        "replica": status.replica,
        "incarnation": status.incarnation,
        "status": status.status,
        "status_ms": status.status_ms,
        "view": view,
        "promised": status.promised,
        "serving": status.serving,
        "why_not": status.why_not,
        "reason": status.reason,
        "serving_ms": status.serving_ms,
        "delivered": status.delivered,
        "committed": status.committed,
        "durable": status.durable,
        "ordered": status.ordered,
        "sequence": status.sequence,
        "open_calls": status.open_calls,
        "durability": status.durability,
        "rejects": status.rejects,
        "security": security,
        "usage": status.usage.as_ref().map(usage),
        "configuration": status.configuration.as_ref().map(configuration),
        "comparison": status.comparison.as_ref().map(comparison),
        "holds_upgrade": status.upgrade.as_ref().is_some_and(|it| it.holds),
        "peers": status.peers.iter().map(peer).collect::<Vec<_>>(),
    })
}

/// Null unless an upgrade is in progress, or held.
pub(super) fn upgrade(answers: &[Answer]) -> Value {
    let Some(upgrade) = Unfinished::of(answers) else { return Value::Null };
    json!({
        "held": upgrade.is_held,
        "active_version": upgrade.active_version,
        "target_version": upgrade.target_version,
        "waiting_for": upgrade.waiting_for,
        "inactive": INACTIVE,
        "advice": upgrade.how_to_finish(),
    })
}

/// A list of replicas.
pub(in crate::cli) fn configuration(configuration: &Configuration) -> Value {
    let place = |place: &Place| {
        json!({
            "replica": place.replica,
            "address": place.address,
            "endpoint": place.endpoint,
            "role": place.role,
            "incarnation": place.incarnation,
            "state": place.state,
            "percent": place.percent,
        })
    };
    let places: Vec<_> = configuration.places.iter().map(place).collect();
    json!({ "number": configuration.number, "in_force": configuration.in_force, "places": places })
}

fn comparison(comparison: &Comparison) -> Value {
    let standing = |standing: &Standing| {
        json!({
            "replica": standing.replica,
            "agreed_in": standing.agreed_in,
            "differences": standing.differences,
            "differed_since_start": standing.differed_since_start,
        })
    };
    json!({
        "why_not": comparison.why_not,
        "begun": comparison.begun,
        "ended": comparison.ended,
        "no_majority": comparison.no_majority,
        "standings": comparison.standings.iter().map(standing).collect::<Vec<_>>(),
    })
}

fn usage(usage: &Usage) -> Value {
    json!({
        "memory_full_percent": memory_percent(usage),
        "disk_full_percent": disk_percent(usage),
        "memory_bytes": usage.memory_bytes,
        "items_memory_bytes": usage.items_memory_bytes,
        "items_memory_limit_bytes": usage.items_memory_limit_bytes,
        "disk_size_bytes": usage.disk_size_bytes,
        "disk_free_bytes": usage.disk_free_bytes,
        "disk_reserve_bytes": usage.disk_reserve_bytes,
        "disk_is_short": usage.disk_is_short,
        "disks_refuse_pushes": usage.disks_refuse_pushes,
        "body_bytes": usage.body_bytes,
        "loose_bytes": usage.loose_bytes,
        "missing_bodies": usage.missing_bodies,
        "missing_bytes": usage.missing_bytes,
        "lost_bodies": usage.lost_bodies,
        "copy_percent": usage.copy_percent,
        "snapshot_percent": usage.snapshot_percent,
        "backup_percent": usage.backup_percent,
        "check_percent": usage.check_percent,
        "damaged_bodies": usage.damaged_bodies,
        "idempotency_window_ms": usage.idempotency_window_ms,
        "disks_lower_limit": usage.disks_lower_limit,
        "memory_holder": usage.memory_holder.as_ref().map(holder),
        "disk_holder": usage.disk_holder.as_ref().map(holder),
        "resources": usage.resources.iter().map(resource).collect::<Vec<_>>(),
    })
}

/// Something that can run short, and who holds it.
pub(in crate::cli) fn resource(resource: &Resource) -> Value {
    let holding = |it: &Holding| json!({ "holder": it.holder, "hidden": it.hidden, "held": it.held, "quota": it.quota });
    json!({
        "name": resource.name,
        "of_callers": resource.of_callers,
        "used": resource.used,
        "limit": resource.limit,
        "refused": resource.refused,
        "holders": resource.holders.iter().map(holding).collect::<Vec<_>>(),
    })
}

fn holder(holder: &Holder) -> Value {
    json!({
        "total_bytes": holder.total_bytes,
        "queue_bytes": holder.queue_bytes,
        "queue": holder.queue,
        "state": holder.state,
        "paused": holder.paused,
        "held_for": holder.held_for,
        "prefix": holder.prefix,
        "prefix_bytes": holder.prefix_bytes,
        "small_queues_fit": holder.small_queues_fit,
    })
}
