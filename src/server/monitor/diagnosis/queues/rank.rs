//! The order of findings: by severity, then trouble that goes on before what merely stands, then by the jobs harmed.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::net::proto::QueueFinding;
use crate::server::monitor::diagnosis::finding::Severity;

/// For how long deaths, purges and deletions are warnings, in milliseconds.
pub(crate) const FRESH_MS: u64 = 3_600_000;
/// From so many fresh deaths on, they are a warning. A busy queue always has a few.
pub(super) const MANY_DEATHS: u64 = 10;
/// So many findings of a list keep their advice. A thousand queues would repeat it.
const ADVISED: usize = 100;
/// The bits of a rank that count jobs. A whole rank must be exact in JavaScript, which has 53.
const JOB_BITS: u32 = 48;

/// How many jobs a finding is about.
#[derive(Clone, Copy)]
pub(super) enum Harm {
    /// Nobody has chosen it, and it is new or goes on.
    Ongoing(u64),
    /// A caller has removed them. That can be a mistake, but it must not hide trouble that nobody knows of yet.
    Deliberate(u64),
    /// A pause, or dead jobs that can be old.
    Standing(u64),
}

pub(super) fn of(severity: Severity, harm: Harm) -> u64 {
    let severity: u64 = match severity {
        Severity::Critical => 3,
        Severity::Warning => 2,
        Severity::Note => 1,
        Severity::Ok => 0,
    };
    let (is_current, jobs) = match harm {
        Harm::Ongoing(jobs) => (true, jobs),
        Harm::Deliberate(jobs) => (true, jobs.min(MANY_DEATHS - 1)),
        Harm::Standing(jobs) => (false, jobs),
    };
    ((2 * severity + u64::from(is_current)) << JOB_BITS) + jobs.min((1 << JOB_BITS) - 1)
}

/// Findings of the same rank keep their order.
pub(crate) fn gravest_first(mut findings: Vec<QueueFinding>) -> Vec<QueueFinding> {
    findings.sort_by_key(|it| Reverse(it.rank));
    findings
}

/// The same for many queues. Far down the list, only the first finding of each kind and severity has its advice.
pub(crate) fn as_list(findings: Vec<QueueFinding>) -> Vec<QueueFinding> {
    let (mut findings, mut seen) = (gravest_first(findings), BTreeSet::new());
    for (place, QueueFinding { kind, severity, advice, .. }) in findings.iter_mut().enumerate() {
        if !seen.insert((&*kind, &*severity)) && place >= ADVISED {
            *advice = String::new();
        }
    }
    findings
}
