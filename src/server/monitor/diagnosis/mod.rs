//! What is wrong with a cluster and what to do, by what its replicas report. It reads no clock and asks nobody.
//!
//! `ftqueue status` passes the answers of all endpoints, and the page's replica only its own. So any replica can be
//! missing.
//!
//! ```text
//! answers    what the replicas report
//! finding    what comes out
//! list       which replicas vote, and a change of that
//! cluster    which trouble each voter has
//! trouble    those troubles in words, with their remedies
//! verdict    whether calls are answered
//! states, memory, disks, bodies, keys, clocks, paths, slowness   the other findings
//! resources  other limits that run short, and quotas
//! upgrade    an upgrade that is held, or not finished
//! advice     what holds the memory or the disk, and how to free it
//! queues     what is wrong with single queues
//! share, words   percentages, and pieces of sentences
//! ```

mod advice;
mod answers;
mod bodies;
mod clocks;
mod cluster;
mod disks;
mod finding;
mod keys;
mod list;
mod memory;
mod paths;
pub(crate) mod queues;
mod resources;
mod share;
mod slowness;
mod states;
#[cfg(test)]
pub(crate) mod tests;
mod trouble;
mod upgrade;
mod verdict;
pub(crate) mod words;

pub(crate) use self::advice::{disk_advice, memory_advice};
pub(crate) use self::answers::{Answer, told, usages};
pub(crate) use self::disks::disk_percent;
use self::finding::Finding;
pub(crate) use self::keys::idempotency_window;
pub(crate) use self::list::{counted, latest};
pub(super) use self::memory::is_memory_full;
pub(crate) use self::memory::memory_percent;
pub(super) use self::share::NEARLY_FULL;
pub(crate) use self::share::nearly_full;
pub(crate) use self::states::states_differ;
pub(crate) use self::upgrade::{INACTIVE, Unfinished};
pub(crate) use self::words::{amount, time};

/// The findings. The first says which replicas serve, also if all is well.
///
/// Only a caller that has watched the memory grow knows `seconds_until_full`.
pub(crate) fn diagnose(answers: &[Answer], seconds_until_full: Option<u64>) -> Vec<Finding> {
    let mut findings = vec![verdict::diagnose(answers)];
    findings.extend(states::diagnose(answers));
    findings.extend(list::diagnose(answers));
    findings.extend(memory::diagnose(answers, seconds_until_full));
    findings.extend(disks::diagnose(answers));
    findings.extend(resources::diagnose(answers));
    findings.extend(bodies::diagnose(answers));
    findings.extend(keys::diagnose(answers));
    findings.extend(clocks::diagnose(answers));
    findings.extend(paths::diagnose(answers));
    findings.extend(slowness::diagnose(answers));
    findings.extend(upgrade::diagnose(answers));
    findings
}
