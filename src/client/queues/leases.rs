//! Asks whether leases still count, without renewing them.

use crate::client::{Answered, CallError, Client};
use crate::net::proto::CheckLeasesRequest;

/// The answer of [`Client::check_leases`]: the leases whose jobs must stop.
#[derive(Clone, PartialEq, Eq, Default, Debug)]
#[non_exhaustive]
pub struct Leases {
    /// Their jobs were cancelled.
    pub cancelled: Vec<u64>,
    /// Their jobs were retried, removed or delivered again.
    pub lost: Vec<u64>,
}

impl Client {
    /// Which of these leases (1 to 100) no longer count. Changes nothing.
    ///
    /// # Errors
    /// A [`CallError`], as for any call.
    pub async fn check_leases(&self, leases: &[u64]) -> Result<Answered<Leases>, CallError> {
        let called = self.call(CheckLeasesRequest { leases: leases.to_vec() }).await;
        called.typed(|it| Some(Leases { cancelled: it.cancelled, lost: it.lost }))
    }
}
