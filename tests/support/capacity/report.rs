//! The targets that a run has missed, and figures as text.

use std::time::Instant;

use super::super::backlog::site::Site;

#[derive(Default)]
pub(crate) struct Report {
    /// How many targets for a number of jobs were missed. They do not depend on the machine.
    pub(crate) missed_counts: usize,
    /// The same for times and rates, which do.
    pub(crate) missed_times: usize,
}

impl Report {
    /// Notes whether a target for a count is met. Returns the word for that.
    pub(super) fn count(&mut self, is_met: bool) -> &'static str {
        judge(&mut self.missed_counts, is_met)
    }

    /// The same for a time or a rate.
    pub(super) fn time(&mut self, is_met: bool) -> &'static str {
        judge(&mut self.missed_times, is_met)
    }
}

fn judge(missed: &mut usize, is_met: bool) -> &'static str {
    *missed += usize::from(!is_met);
    if is_met { "met" } else { "MISSED" }
}

pub(super) fn per_second(count: usize, begun: Instant) -> f64 {
    count as f64 / begun.elapsed().as_secs_f64()
}

/// The most resident memory of each replica so far. Fails if one has died.
pub(super) fn peaks(site: &mut Site) -> String {
    site.cluster.all().into_iter().for_each(|index| site.note_peak(index));
    let each = Vec::from_iter(site.peaks.iter().map(|bytes| (bytes >> 20).to_string()));
    format!("peak memory {} MiB", each.join(", "))
}
