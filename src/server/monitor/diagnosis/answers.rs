//! What the replicas report.

use crate::net::proto::{Peer, StatusResponse, Usage};

/// A replica that was not heard for longer is silent: so the replicas themselves judge.
const SILENCE_MS: u64 = 300;

/// An endpoint, and the status of its replica or why there is none.
pub(crate) type Answer = (String, Result<StatusResponse, String>);

/// The replicas that answered.
pub(crate) fn told(answers: &[Answer]) -> impl Iterator<Item = &StatusResponse> {
    answers.iter().filter_map(|(_, answer)| answer.as_ref().ok())
}

/// The replicas that say how full they are.
pub(crate) fn usages(answers: &[Answer]) -> impl Iterator<Item = (&StatusResponse, &Usage)> {
    told(answers).filter_map(|status| Some((status, status.usage.as_ref()?)))
}

pub(super) fn peer(status: &StatusResponse, id: u32) -> Option<&Peer> {
    status.peers.iter().find(|peer| peer.replica == id)
}

pub(super) fn hears(status: &StatusResponse, id: u32) -> bool {
    let unheard = peer(status, id).and_then(|peer| peer.unheard_ms);
    unheard.is_some_and(|unheard| unheard <= SILENCE_MS)
}

/// Whether the view of a replica has this member.
pub(super) fn has_member(status: &StatusResponse, id: u32) -> bool {
    status.view.iter().flat_map(|view| &view.members).any(|member| member.replica == id)
}
