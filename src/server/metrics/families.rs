//! The metrics: their names, and their values at one moment.

use std::fmt;
use std::time::SystemTime;

use prometheus_client::collector::Collector;
use prometheus_client::encoding::DescriptorEncoder;
use prometheus_client::registry::Registry;

use super::comparisons::of_comparisons;
use super::format::Format;
use super::queues::{of_events, of_events_by_queue, of_queues, of_times, whole};
use super::resources::of_resources;
use super::security::of_security;
use super::tasks::of_tasks;
use super::usage::of_usage;
use super::writer::{Families, Histogram};
use crate::model::operation::Name;
use crate::net::proto::Resource;
use crate::server::api::{CallStats, Security};
use crate::server::journal::QueueTimes;
use crate::server::monitor::TaskMetrics;
use crate::server::runtime::{
    Counters, Durability, ItemEvents, PeerReport, QueueStats, Readiness, Report, RingCounters,
};

/// What is known at one moment.
pub(super) struct Scrape {
    pub(super) report: Report,
    pub(super) counters: Counters,
    pub(super) durability: Durability,
    /// Whether the caller sees the figures of all queues. Otherwise it gets no counters of all callers' jobs and calls.
    pub(super) is_of_all: bool,
    pub(super) queues: QueueStats,
    /// Of the queues that `queues` names, in their order.
    pub(super) demands: Vec<u64>,
    pub(super) by_queue: Vec<(Name, ItemEvents)>,
    pub(super) times: Vec<(Option<Name>, QueueTimes)>,
    pub(super) tasks: TaskMetrics,
    pub(super) resources: Vec<Resource>,
    pub(super) calls: CallStats,
    pub(super) security: Security,
    /// In seconds since 1970.
    pub(super) last_backup: Option<u64>,
    pub(super) now: SystemTime,
}

impl Scrape {
    /// The page.
    ///
    /// # Errors
    /// Never: writing to a string cannot fail.
    pub(super) fn page(self, format: Format) -> Result<String, fmt::Error> {
        let mut registry = Registry::with_prefix("ftqueue");
        registry.register_collector(Box::new(self));
        format.encode(&registry)
    }
}

impl fmt::Debug for Scrape {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Scrape").field("report", &self.report).finish_non_exhaustive()
    }
}

impl Collector for Scrape {
    fn encode(&self, encoder: DescriptorEncoder<'_>) -> fmt::Result {
        let mut families = Families(encoder);
        self.of_replica(&mut families)?;
        of_queues(&self.queues, &self.demands, self.now, &mut families)?;
        of_usage(&self.report.service.usage, &mut families)?;
        families.gauge_if_known(
            "idempotency_window_seconds",
            "For how long idempotency keys are remembered; absent while all are that were used since this replica began to serve",
            self.report.service.idempotency_window.map(|it| whole(it.as_secs())),
        )?;
        of_comparisons(&self.report, &mut families)?;
        families.gauge_if_known(
            "last_backup_timestamp_seconds",
            "When the newest good backup was made; absent until `ftqueue backup` has told this process of one",
            self.last_backup.map(whole),
        )?;
        of_events_by_queue(&self.by_queue, &mut families)?;
        of_times(&self.times, &mut families)?;
        of_tasks(&self.tasks, &mut families)?;
        of_resources(&self.resources, &mut families)?;
        self.of_progress(&mut families)?;
        self.of_peers(&mut families)?;
        if !self.is_of_all {
            return Ok(());
        }
        of_events(&self.report.service.item_events, &mut families)?;
        self.of_calls(&mut families)?;
        of_security(&self.security, &mut families)?;
        for ((name, count), help) in self.report.counters.each().zip(RingCounters::meanings()) {
            families.counter(&format!("ring_{name}"), help, count)?;
        }
        for ((name, count), help) in self.counters.each().zip(Counters::meanings()) {
            families.counter(&format!("runtime_{name}"), help, count)?;
        }
        Ok(())
    }
}

impl Scrape {
    fn of_replica(&self, families: &mut Families<'_>) -> fmt::Result {
        let report = &self.report;
        families.gauge(
            "serving",
            "Whether this replica can answer calls: 1 or 0. If 0 for a minute, `ftqueue status` says why, and what to do",
            i64::from(report.readiness == Readiness::Ready),
        )?;
        let since = report.readiness_for;
        families.seconds("serving_since", "How long ago ftqueue_serving changed", since)?;
        let status = "What the replica is doing, as `ftqueue status --verbose` says it";
        families.gauges("status", status, [([("status", report.status)], 1)])?;
        let help = "How long ago ftqueue_status changed";
        families.seconds("status_since", help, report.status_for)?;
        families.gauges(
            "disk",
            "What the replica's disk is good for: empty, new, sound, lost or accepted. If lost for long, too few replicas \
             are there to recover from",
            [([("state", report.disk.name())], 1)],
        )?;
        families.gauges(
            "durability",
            "When a write counts as durable: fsync, or async, which a loss of power can take back",
            [([("durability", self.durability.to_string().as_str())], 1)],
        )?;
        let members = report.view.as_ref().map_or(0, |view| view.members.len());
        families.gauge(
            "view_members",
            "How many replicas take part now; 0 if this one does not. If fewer than there are for a minute, one is missing: \
             see `ftqueue status`",
            whole(members as u64),
        )?;
        let is_slow = report.view.as_ref().is_some_and(|view| view.passive.contains(report.id));
        let help =
            "Whether this replica is so much slower than the others that it takes no turns: 1 or 0";
        families.gauge("slow", help, i64::from(is_slow))?;
        let round = report.view.as_ref().map_or(0, |view| view.number.round);
        families.gauge(
            "view_round",
            "How often the replicas agreed on who takes part; 0 if this one does not. If it rises all the time, a network or \
             disk is unsteady",
            whole(round),
        )?;
        let list = &report.configuration;
        let help = "The number of the list of replicas: 1 after the first start, and one more with each change";
        families.gauge("configuration", help, whole(list.number))?;
        let help = "Whether the last change of the list is complete: 1 or 0. If 0 for long, see `ftqueue replicas list`";
        families.gauge("configuration_in_force", help, i64::from(list.in_force))?;
        let round = report.promised.round;
        families.gauge("promised_round", "The round of the highest promise", whole(round))?;
        families.gauge(
            "open_calls",
            "Calls that wait for an answer, with workers that wait for jobs. At a limit that follows --memory, 16384 at most, \
             others are refused as OVERLOADED",
            whole(report.service.open_calls as u64),
        )
    }

    fn of_calls(&self, families: &mut Families<'_>) -> fmt::Result {
        let methods = self.calls.read();
        let results: Vec<_> = methods
            .iter()
            .flat_map(|(method, counts)| counts.results().map(move |result| (*method, result)))
            .collect();
        families.counters(
            "calls",
            "Calls by method, gRPC code and reason. docs/reference/errors.md says what each reason means, and what to do",
            results.iter().map(|(method, (code, reason, count))| {
                ([("method", *method), ("code", code.as_str()), ("reason", *reason)], *count)
            }),
        )?;
        families.histograms(
            "call_duration",
            "How long calls took that succeeded, from their headers to their answer. Receive: until it was first executed, \
             not while it waited for jobs",
            methods.iter().map(|(method, counts)| {
                let (count, sum) = counts.succeeded();
                let buckets = counts.times().collect();
                ([("method", *method)], Histogram { count, sum, buckets })
            }),
        )
    }

    fn of_progress(&self, families: &mut Families<'_>) -> fmt::Result {
        let marks = &self.report.marks;
        let marks = [
            ("delivered", marks.delivered),
            ("committed", marks.committed),
            ("durable", marks.durable),
            ("ordered", marks.ordered),
            ("highest", marks.highest),
            ("held_by_members", marks.held_by_members),
            ("trimmed", marks.trimmed),
        ];
        families.gauges(
            "log",
            "How far the log goes, by entries, in which sense. If delivered stays far behind highest, this replica is slow or \
             lacks entries",
            marks.map(|(mark, through)| ([("mark", mark)], whole(through.0))),
        )?;
        let sequence = whole(self.report.service.sequence);
        families.gauge("sequence", "The sequence of the last executed call", sequence)?;
        let copied = whole(self.report.copied.unwrap_or(0));
        let help = "How many bytes have come of another replica's snapshot; 0 if none is copied";
        families.gauge("copied_bytes", help, copied)
    }

    fn of_peers(&self, families: &mut Families<'_>) -> fmt::Result {
        let peers: Vec<(String, &PeerReport)> =
            self.report.peers.iter().map(|peer| (peer.id.0.to_string(), peer)).collect();
        let peers = || peers.iter().map(|(id, peer)| ([("peer", id.as_str())], *peer));
        families.gauges(
            "peer_suspected",
            "Whether another replica seems to be away, or not to keep up: 1 or 0. `ftqueue status` says why",
            peers().map(|(id, peer)| (id, i64::from(peer.suspected.is_some()))),
        )?;
        families.gauges(
            "peer_delivered",
            "How far another replica says it has delivered, by entries. If it stays behind, that one is slow or away",
            peers().map(|(id, peer)| (id, whole(peer.delivered.0))),
        )?;
        families.gauges(
            "peer_datagram_limit_bytes",
            "The largest datagram that is sent to another replica; none unless the network drops those of --max-datagram",
            peers().filter_map(|(id, peer)| Some((id, whole(peer.datagram_limit? as u64)))),
        )?;
        families.gauges(
            "peer_offload_fails",
            "Whether UDP segmentation offload loses datagrams to another replica, and is turned off: 1 or 0",
            peers().map(|(id, peer)| (id, i64::from(peer.offload_fails))),
        )?;
        let help = "The round trip to another replica";
        let round_trips = peers().map(|(id, peer)| (id, peer.round_trip));
        families.seconds_of_each("peer_round_trip", help, round_trips)?;
        let help = "How far another replica's wall clock is ahead of this one's; none while it is not heard";
        let offsets = peers().filter_map(|(id, peer)| Some((id, peer.clock_offset? as f64 / 1e3)));
        families.ratios("peer_clock_offset_seconds", help, offsets)?;
        let help = "How long ago another replica was heard; none that never was";
        let unheard = peers().filter_map(|(id, peer)| Some((id, peer.unheard_for?)));
        families.seconds_of_each("peer_unheard", help, unheard)
    }
}
