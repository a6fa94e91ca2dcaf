//! The check of work queues, rule by rule. `tests/sim/histories` runs it on seeded histories.

mod options;
mod rules;

use crate::cli::history::{Checks, Class, History};

/// What the check of work queues says, class by class.
fn classes(history: &History, checks: Checks) -> Vec<Class> {
    let found = history.check(checks);
    let findings = found.last().expect("there are checks").1.each();
    findings.map(|finding| finding.class).collect()
}
