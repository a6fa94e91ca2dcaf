//! How SetReplicas changes the list of replicas.

use std::time::Duration;

use crate::model::operation::{Configure, Operation, Reply};
use crate::model::types::{MAX_SLOTS, ReplicaId};
use crate::net::proto::{ReplicaAddress, SetReplicasRequest, SetReplicasResponse};
use crate::server::api::deadline::no_time;
use crate::server::api::errors::Failure;
use crate::server::runtime::{Address, Handle};

/// Checks a request. Its addresses get the spelling that `--cluster` gives them, since they are compared as text.
///
/// # Errors
/// [`Failure::ListInvalid`].
pub(super) fn list(request: &SetReplicasRequest) -> Result<Vec<(ReplicaId, String)>, Failure> {
    let one = |ReplicaAddress { replica, address }: &ReplicaAddress| {
        let id = u8::try_from(*replica).ok().filter(|id| usize::from(*id) < MAX_SLOTS);
        let id =
            id.ok_or_else(|| format!("replica ids are 0 to {}, not {replica}", MAX_SLOTS - 1))?;
        Ok((ReplicaId(id), Address::of_replica(ReplicaId(id), address)?.to_string()))
    };
    let list: Result<_, String> = request.replicas.iter().map(one).collect();
    list.map_err(|why| Failure::ListInvalid { why })
}

/// Asks the cluster to change to this list, as the configuration with this number.
///
/// # Errors
/// If the list is invalid, the cluster objects, or the replica refuses.
pub(super) async fn set(
    replica: &Handle,
    number: u64,
    list: Vec<(ReplicaId, String)>,
    timeout: Duration,
) -> Result<SetReplicasResponse, Failure> {
    let configure = Configure::new(number, list).map_err(|why| Failure::ListInvalid { why })?;
    if timeout.is_zero() {
        return Err(Failure::Refused(no_time()));
    }
    let operation = Operation::new(configure, None);
    let executed = replica.submit(operation, timeout).await.map_err(Failure::Refused)?;
    match executed.result {
        Ok(Reply::Configured(Ok(number))) => Ok(SetReplicasResponse { number }),
        Ok(Reply::Configured(Err(objection))) => Err(Failure::Objected { objection }),
        other => unreachable!("a list was answered with {other:?}"),
    }
}
