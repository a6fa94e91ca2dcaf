//! What is wrong with a cluster and what to do, by what its replicas report.

pub(crate) mod clocks;
pub(crate) mod cluster;
pub(crate) mod list;
pub(crate) mod paths;
pub(crate) mod room;
#[cfg(test)]
pub(crate) mod tests;
mod trouble;

use crate::proto::StatusResponse;

/// An endpoint, and the status of its replica or why there is none.
pub(crate) type Answer = (String, Result<StatusResponse, String>);
