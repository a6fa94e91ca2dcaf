//! What a run leaves: its trace's hash, the paths that it took, the work it did.

use ftqueue::testing::Counters;

use super::node::Node;
use super::{EarlyEnd, World};
use crate::options::CALLS_FROM;
use crate::probes::Probes;
use crate::workload::{Call, Outcome};

/// A finished run.
pub(crate) struct Report {
    /// A hash of everything that happened: the same seed gives the same.
    pub(crate) trace: u64,
    pub(crate) probes: Probes,
    /// Why it has skipped the final checks, if it has.
    pub(crate) early_end: Option<EarlyEnd>,
    pub(crate) asked: usize,
    pub(crate) executed: usize,
    /// How long the load took, from the first call, in simulated nanoseconds.
    pub(crate) loaded_for: u64,
    /// How long it took from the end of the faults until all was answered and level, and how long it might have, in simulated
    /// nanoseconds.
    pub(crate) recovery: (u64, u64),
    /// How long the run took, in simulated nanoseconds.
    pub(crate) simulated: u64,
}

impl World {
    /// Adds an event to the trace (FNV-1a).
    pub(super) fn note(&mut self, what: &[u64]) {
        for word in [self.now].iter().chain(what) {
            self.trace = (self.trace ^ word).wrapping_mul(0x0000_0100_0000_01b3);
        }
    }

    pub(super) fn describe(&self) -> String {
        let describe = |node: &Node| {
            let Some(replica) = &node.replica else {
                return "down".to_owned();
            };
            let report = replica.report(node.local(self.now));
            format!("{} {report:?} {:?}", replica.watermarks(), replica.counters())
        };
        let waiting = self.workload.calls.iter().enumerate();
        let waiting = waiting.filter(|(_, call)| call.returned == u64::MAX && call.invoked > 0);
        let waiting: Vec<_> = waiting.map(|(index, call)| (index, call.node)).take(8).collect();
        let nodes = self.nodes.iter().map(describe).collect::<Vec<_>>().join("\n");
        let bodies: Vec<_> = self.whole().into_iter().filter_map(|at| self.unsettled(at)).collect();
        let broken = &self.options.broken;
        format!("calls and whom they ask: {waiting:?}; broken: {broken:?}; {bodies:?}\n{nodes}")
    }

    pub(super) fn report(self) -> Report {
        let recovered =
            self.level_at.zip(self.healed_at).map_or(0, |(level, healed)| level - healed);
        let recovery = (recovered, self.recovery());
        let mut probes = self.probes;
        let replicas = self.nodes.iter().filter_map(|node| node.replica.as_ref());
        let counted = replicas.flat_map(|replica| Counters::each(replica.counters()));
        for (name, count) in counted.chain(self.network.probes.each()) {
            probes.add(name, count);
        }
        if !self.options.paths.are_probed {
            probes.forget("path_probes_sent");
            probes.forget("datagrams_split");
        }
        if self.options.changes_from.is_some() {
            // Until a replica knows of a slot's new machine, it can mistake that for a rival.
            probes.forget("datagrams_of_rivals");
        }
        let executed = |call: &&Call| matches!(call.outcome, Outcome::Executed(_));
        let executed = self.workload.calls.iter().filter(executed).count();
        // A run that ends early has no time to reach all probes.
        let early = self.options.ends_early().is_some();
        let asked = if early { self.workload.calls.len() } else { self.options.operations };
        let loaded_for = self.healed_at.unwrap_or(self.now).saturating_sub(CALLS_FROM);
        let (trace, early_end, simulated) = (self.trace, self.early_end, self.now);
        Report { trace, probes, early_end, asked, executed, loaded_for, recovery, simulated }
    }
}
