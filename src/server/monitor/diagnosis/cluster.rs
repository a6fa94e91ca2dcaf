//! Which trouble each voter has, by what it says itself or the others say of it.

use std::collections::BTreeMap;

use super::answers::{Answer, has_member, hears, peer, told};
use super::list;
use super::trouble::Trouble;
use crate::net::proto::StatusResponse;

/// What the replicas of a cluster say.
pub(super) struct Cluster<'a> {
    /// The voters, by id; none of a replica that did not answer, or was not asked.
    pub(super) told: BTreeMap<u32, Option<&'a StatusResponse>>,
    /// Whether an endpoint did not answer.
    pub(super) some_silent: bool,
    /// The replica that stands for the cluster where not all hear each other.
    pub(super) hub: &'a StatusResponse,
}

impl<'a> Cluster<'a> {
    /// None if no voter answered.
    pub(super) fn of(answers: &'a [Answer]) -> Option<Self> {
        let ids = list::voters(answers);
        let mut voters: BTreeMap<_, _> = ids.iter().map(|id| (*id, None)).collect();
        for status in told(answers).filter(|status| !list::is_apart(status, &ids)) {
            if let Some(voter) = voters.get_mut(&status.replica) {
                *voter = Some(status);
            }
        }
        let answered = || voters.values().flatten().copied();
        let links = |one| answered().filter(|other| connected(one, other)).count();
        let hub = answered().rev().max_by_key(|status| (status.serving, links(status)))?;
        // A voter with an empty disk waits for a datagram, but may reject them all.
        let rejects =
            |it: &&StatusResponse| it.reason == "JOINING" && differing(&it.rejects).is_some();
        for status in told(answers).filter(rejects).filter(|it| !hears(hub, it.replica)) {
            voters.entry(status.replica).and_modify(|voter| *voter = voter.or(Some(status)));
        }
        let some_silent = answers.iter().any(|(_, answer)| answer.is_err());
        Some(Self { told: voters, some_silent, hub })
    }

    pub(super) fn majority(&self) -> usize {
        self.told.len() / 2 + 1
    }

    /// Whether calls are answered.
    pub(super) fn works(&self) -> bool {
        self.hub.serving
    }

    /// Whether all endpoints answered, but some voters were not asked. Those can serve although no other does.
    pub(super) fn is_partly_asked(&self) -> bool {
        !self.some_silent && self.told.values().any(Option::is_none)
    }

    pub(super) fn trouble_of(&self, id: u32) -> Option<Trouble> {
        let Some(status) = self.told[&id] else {
            return self.trouble_of_silent(id);
        };
        match (status.reason.as_str(), status.status.as_str()) {
            _ if status.serving => None,
            (_, "leaving" | "left") => Some(Trouble::Stopping),
            ("ID_IN_USE", _) => Some(Trouble::IdInUse),
            _ if !connected(status, self.hub) => {
                Some(setting_between(status, self.hub).unwrap_or(Trouble::CutOff))
            }
            ("STORAGE_FULL", _) => Some(Trouble::DiskFull),
            ("MEMORY_FULL", _) => Some(Trouble::MemoryFull),
            ("DISK_STALLED", _) => Some(Trouble::DiskHangs),
            ("DIVERGED", _) => Some(Trouble::Diverged),
            ("STATE_DIFFERS", _) => Some(Trouble::StateDiffers),
            ("OTHER_BACKUP", _) => Some(Trouble::OtherBackup),
            ("STARTING", _) if status.why_not.starts_with("--wait-for-all") => {
                Some(Trouble::WaitsForAll)
            }
            ("STARTING", _) if status.why_not.starts_with("it waits") => Some(Trouble::Waits),
            ("FIRST_START", _) => Some(Trouble::New),
            (_, "recovering") => Some(Trouble::DiskLost),
            (_, "new") => Some(Trouble::New),
            // Where nobody serves it can do no more than wait for the others.
            _ if !self.works() => None,
            // In a rotation of keys, it can hear one member and reject another.
            _ => {
                let members = self.told.values().flatten().filter(|other| other.serving);
                let mut settings = members.filter_map(|other| setting_between(status, other));
                Some(settings.next().unwrap_or(Trouble::Behind))
            }
        }
    }

    /// Of a replica that did not answer, or was not asked, the others may know.
    fn trouble_of_silent(&self, id: u32) -> Option<Trouble> {
        let told = || self.told.values().flatten().copied();
        let seen = || told().filter_map(|one| peer(one, id));
        let suspected = seen().any(|peer| !peer.suspected.is_empty());
        // One that was heard a moment ago may be gone.
        if !told().any(|one| hears(one, id)) || suspected && self.some_silent {
            return Some(Trouble::Down);
        }
        let mut places = self.hub.configuration.iter().flat_map(|list| &list.places);
        let state = places.find(|place| place.replica == id).map_or("", |place| &place.state);
        let is_member = match self.works() {
            true => told().any(|one| one.serving && has_member(one, id)),
            false => state == "member",
        };
        match state {
            // A new replica cannot tell yet whether the others are new, too, or in trouble.
            _ if self.hub.status == "new" => None,
            _ if is_member => suspected.then_some(Trouble::Unable),
            _ if seen().any(|peer| peer.disk_is_short) => Some(Trouble::DiskFull),
            _ if list::is_catching_up(state) => Some(Trouble::Behind),
            _ if suspected || state == "unable" => Some(Trouble::Unable),
            _ => self.works().then_some(Trouble::Behind),
        }
    }
}

/// Whether two replicas hear each other.
fn connected(one: &StatusResponse, other: &StatusResponse) -> bool {
    one.replica == other.replica || hears(one, other.replica) && hears(other, one.replica)
}

/// The setting that keeps two replicas from hearing each other, if one does.
fn setting_between(one: &StatusResponse, other: &StatusResponse) -> Option<Trouble> {
    let setting = differing(&one.rejects).or_else(|| differing(&other.rejects));
    setting.filter(|_| !connected(one, other)).map(Trouble::Settings)
}

/// Which setting differs between replicas that reject each other's datagrams, by the reason that one of them gives.
fn differing(rejects: &str) -> Option<&'static str> {
    match rejects {
        "foreign_cluster" => Some("--cluster-name"),
        "unknown_version" => Some("version"),
        "unknown_sender" => Some("--cluster list"),
        "unknown_key" | "bad_tag" => Some("cluster key"),
        _ => None,
    }
}
