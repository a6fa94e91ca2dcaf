//! The list of replicas: how Status shows it, and how SetReplicas changes it.

use std::time::Duration;

use crate::api::deadline::no_time;
use crate::api::errors::Failure;
use crate::operation::{Configure, Operation, Reply};
use crate::proto::{Configuration, Place, ReplicaAddress, SetReplicasRequest, SetReplicasResponse};
use crate::replica::{PlaceReport, Progress};
use crate::runtime::{Address, Handle, Readiness, Reason, Report};
use crate::types::{MAX_PLACES, ReplicaId};

/// The list as a replica knows it. One that waits to be added knows only its own command line.
pub(super) fn configuration(report: &Report) -> Option<Configuration> {
    let known = &report.configuration;
    let waits = matches!(report.readiness, Readiness::NotReady(Reason::Joining, _));
    (!waits).then(|| Configuration {
        number: known.number,
        in_force: known.in_force,
        places: known.places.iter().map(|one| place(one, report)).collect(),
    })
}

fn place(place: &PlaceReport, report: &Report) -> Place {
    let incarnation = match report.peers.iter().find(|peer| peer.id == place.id) {
        Some(peer) => peer.incarnation,
        None => (place.id == report.id).then_some(report.incarnation),
    };
    let role = match (place.wanted, place.votes) {
        (true, true) => "voter",
        (true, false) => "joining",
        (false, _) => "leaving",
    };
    let (state, percent) = match place.progress {
        Progress::Unheard => ("unheard", None),
        Progress::Unable => ("unable", None),
        Progress::Recovering { percent } => ("recovering", percent),
        Progress::CatchingUp { percent } => ("catching_up", percent),
        Progress::FetchingBodies { percent } => ("fetching_bodies", percent),
        Progress::Ready => ("ready", None),
        Progress::Member => ("member", None),
    };
    Place {
        replica: place.id.0.into(),
        address: place.address.clone(),
        endpoint: place.endpoint.clone().unwrap_or_default(),
        role: role.to_owned(),
        incarnation: incarnation.map_or(0, |incarnation| incarnation.0),
        state: state.to_owned(),
        percent: percent.map(u32::from),
    }
}

/// Checks a request. Its addresses get the spelling that `--cluster` gives them, since they are compared as text.
///
/// # Errors
/// [`Failure::ListInvalid`].
pub(super) fn list(request: &SetReplicasRequest) -> Result<Vec<(ReplicaId, String)>, Failure> {
    let one = |ReplicaAddress { replica, address }: &ReplicaAddress| {
        let id = u8::try_from(*replica).ok().filter(|id| usize::from(*id) < MAX_PLACES);
        let id =
            id.ok_or_else(|| format!("replica ids are 0 to {}, not {replica}", MAX_PLACES - 1))?;
        Ok((ReplicaId(id), Address::of_replica(ReplicaId(id), address)?.to_string()))
    };
    let list: Result<_, String> = request.replicas.iter().map(one).collect();
    list.map_err(|why| Failure::ListInvalid { why })
}

/// Has the cluster want this list, as the configuration with this number.
///
/// # Errors
/// If the list is invalid, the cluster objects, or the replica refuses.
pub(super) async fn set(
    replica: &Handle,
    number: u64,
    list: Vec<(ReplicaId, String)>,
    patience: Duration,
) -> Result<SetReplicasResponse, Failure> {
    let configure = Configure::new(number, list).map_err(|why| Failure::ListInvalid { why })?;
    if patience.is_zero() {
        return Err(Failure::Refused(no_time()));
    }
    let operation = Operation::new(configure, None);
    let executed = replica.submit(operation, patience).await.map_err(Failure::Refused)?;
    match executed.result {
        Ok(Reply::Configured(Ok(number))) => Ok(SetReplicasResponse { number }),
        Ok(Reply::Configured(Err(objection))) => Err(Failure::Objected { objection }),
        other => unreachable!("a list was answered with {other:?}"),
    }
}
