//! A client asks once whether the cluster has finished its upgrade to this library's release. Nothing else depends on that.

use tonic::Code;

use super::{Failure, Outcome};
use crate::net::proto::CheckReleaseRequest;

const RELEASE: &str = env!("CARGO_PKG_VERSION");

pub(super) fn request() -> CheckReleaseRequest {
    CheckReleaseRequest { release: RELEASE.to_owned() }
}

/// How a call ends whose check has failed. It was never sent.
pub(super) fn refusal(mut failure: Failure) -> Failure {
    if failure.code == Code::Unimplemented || failure.reason == "UPGRADE_UNDER_WAY" {
        failure.message = format!(
            "this library needs a cluster that has finished its upgrade to {RELEASE}: upgrade the replicas first"
        );
    }
    failure.outcome = Outcome::NotExecuted;
    if let Some(said) = failure.metadata.get_mut("outcome") {
        Outcome::NotExecuted.name().clone_into(said);
    }
    failure
}
