//! Producers, workers and replicas with capped memory, for the tests and the benchmark of backlogs.

pub(crate) mod calls;
pub(crate) mod jobs;
pub(crate) mod ledger;
pub(crate) mod site;
