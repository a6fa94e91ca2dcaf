//! What is the matter with a cluster, what still works and what to do: a few sentences, by what its replicas say.

use std::collections::BTreeMap;

use super::trouble::{Trouble, Troubles, sentence};
use super::{Answer, list};
use crate::proto::{Peer, StatusResponse};
use crate::types::{ReplicaId, in_words};

/// A replica that was not heard for longer is silent: so the replicas themselves judge.
const SILENCE_MS: u64 = 300;

/// Says how a cluster is, by what came of asking its replicas.
pub(crate) fn diagnose(answers: &[Answer]) -> String {
    if let Some(conflict) = same_id(answers) {
        return conflict;
    }
    let Some(cluster) = Cluster::of(answers) else {
        return match answers {
            _ if answers.iter().any(|(_, answer)| answer.is_ok()) => {
                "Only replicas answer that wait to be added, or were removed. Say with --endpoints where the cluster is.".to_owned()
            }
            [(endpoint, _)] => format!(
                "No replica answers at {endpoint}. Start it, or say with --endpoints where the cluster is."
            ),
            _ => "No replica answers. Start them, or say with --endpoints where the cluster is."
                .to_owned(),
        };
    };
    let mut troubles = Troubles::default();
    let mut far = Vec::new();
    for &index in cluster.told.keys() {
        let id = ReplicaId(u8::try_from(index).unwrap_or(u8::MAX));
        match cluster.trouble_of(index) {
            Some(trouble) => troubles.add(trouble, id),
            None if cluster.told[&index].is_none() && cluster.some_silent => far.push(id),
            None => {}
        }
    }
    let whole = match cluster.works() {
        true if troubles.is_empty() && far.is_empty() => cluster.all_well(),
        true if troubles.is_empty() => "Calls go on.".to_owned(),
        true => cluster.goes_on(&troubles),
        false => cluster.stands_still(&troubles),
    };
    match far.is_empty() {
        true => whole,
        false => format!(
            "{whole} The other replicas hear {}, but from here there is no answer: check --endpoints and the network.",
            in_words(&far)
        ),
    }
}

/// Two processes that were started as the same replica, or endpoints of two clusters.
fn same_id(answers: &[Answer]) -> Option<String> {
    let voters = list::voters(answers);
    let told = answers.iter().filter_map(|(at, answer)| Some((at, answer.as_ref().ok()?)));
    let told: Vec<_> = told.filter(|(_, status)| !list::is_apart(status, &voters)).collect();
    told.iter().enumerate().find_map(|(place, (at, one))| {
        let same = |other: &StatusResponse| {
            other.replica == one.replica && other.incarnation != one.incarnation
        };
        let (before, _) = told[..place].iter().find(|(_, other)| same(other))?;
        Some(format!(
            "Two replicas with the id {} answer, at {before} and at {at}. Give each replica of a cluster an --id of its own, \
             and name the replicas of one cluster in --endpoints.",
            one.replica
        ))
    })
}

/// What the replicas of a cluster say.
struct Cluster<'a> {
    /// The voters, by id; none of a replica that did not answer, or was not asked.
    told: BTreeMap<usize, Option<&'a StatusResponse>>,
    /// Whether an endpoint did not answer.
    some_silent: bool,
    /// The replica that stands for the cluster where not all hear each other.
    hub: usize,
}

impl<'a> Cluster<'a> {
    /// None if no voter answered.
    fn of(answers: &'a [Answer]) -> Option<Self> {
        let heard = || answers.iter().filter_map(|(_, answer)| answer.as_ref().ok());
        let voters = list::voters(answers);
        let mut told: BTreeMap<_, _> = voters.iter().map(|id| (*id as usize, None)).collect();
        for status in heard().filter(|status| !list::is_apart(status, &voters)) {
            if let Some(told) = told.get_mut(&(status.replica as usize)) {
                *told = Some(status);
            }
        }
        let some_silent = answers.iter().any(|(_, answer)| answer.is_err());
        let mut cluster = Self { told, some_silent, hub: 0 };
        let connected =
            |id| cluster.told.keys().filter(|other| cluster.connected(id, **other)).count();
        let answered = cluster.told.iter().rev().filter_map(|(id, status)| Some((*id, (*status)?)));
        let hub = answered.max_by_key(|(id, status)| (status.serving, connected(*id)))?;
        cluster.hub = hub.0;
        Some(cluster)
    }

    fn majority(&self) -> usize {
        self.told.len() / 2 + 1
    }

    /// Whether calls are answered.
    fn works(&self) -> bool {
        self.told.values().flatten().any(|status| status.serving)
    }

    /// Whether two replicas that answered hear each other.
    fn connected(&self, one: usize, other: usize) -> bool {
        let hears = |from: usize, to| self.told[&from].is_some_and(|status| hears(status, to));
        one == other || hears(one, other) && hears(other, one)
    }

    fn trouble_of(&self, id: usize) -> Option<Trouble> {
        let Some(status) = self.told[&id] else {
            return self.trouble_of_silent(id);
        };
        match (status.reason.as_str(), status.status.as_str()) {
            _ if status.serving => None,
            (_, "leaving" | "left") => Some(Trouble::Stopping),
            ("ID_IN_USE", _) => Some(Trouble::IdInUse),
            _ if !self.connected(id, self.hub) => {
                let both = [Some(status), self.told[&self.hub]].into_iter().flatten();
                let mut settings = both.filter_map(|one| differing(&one.rejects));
                Some(settings.next().map_or(Trouble::CutOff, Trouble::Settings))
            }
            ("STORAGE_FULL", _) => Some(Trouble::DiskFull),
            ("MEMORY_FULL", _) => Some(Trouble::MemoryFull),
            ("DISK_STALLED", _) => Some(Trouble::DiskHangs),
            ("DIVERGED", _) => Some(Trouble::Diverged),
            (_, "recovering") => Some(Trouble::DiskLost),
            (_, "new") => Some(Trouble::New),
            // Where nobody serves it can do no more than wait for the others.
            _ => self.works().then_some(Trouble::Behind),
        }
    }

    /// Of a replica that did not answer, or was not asked, the others may know.
    fn trouble_of_silent(&self, id: usize) -> Option<Trouble> {
        let told = || self.told.values().flatten().copied();
        let members = || told().filter(|one| one.serving).filter_map(|one| one.view.as_ref());
        let is_member =
            || members().any(|view| view.members.iter().any(|one| one.replica as usize == id));
        let suspects = |one| peer(one, id).is_some_and(|peer| !peer.suspected.is_empty());
        let suspected = told().any(suspects);
        if !told().any(|one| hears(one, id)) || suspected && self.some_silent {
            // One that was heard a moment ago may be gone.
            Some(Trouble::Down)
        } else if suspected {
            Some(Trouble::Unable)
        } else {
            (self.works() && !is_member()).then_some(Trouble::Behind)
        }
    }

    fn all_well(&self) -> String {
        let replicas = self.told.len();
        match replicas - self.majority() {
            0 => "The only replica serves. While it is down, no call is answered.".to_owned(),
            1 => format!("All {replicas} replicas serve. Calls go on if one of them fails."),
            spare => {
                format!("All {replicas} replicas serve. Calls go on if up to {spare} of them fail.")
            }
        }
    }

    /// Calls are answered, though something is the matter.
    fn goes_on(&self, troubles: &Troubles) -> String {
        let able = self.told.len() - troubles.replicas();
        let what_to_do = match (troubles.remedy(), able.saturating_sub(self.majority())) {
            (Some((remedy, _)), 0) => format!("{remedy} before another one fails."),
            (Some((remedy, _)), spare) => format!("{remedy}: {spare} more may fail."),
            (None, 0) => "Wait until all serve before you stop another one.".to_owned(),
            (None, _) => "Nothing needs to be done.".to_owned(),
        };
        format!("{}; calls go on. {what_to_do}", sentence(&troubles.matter()))
    }

    /// No call is answered.
    fn stands_still(&self, troubles: &Troubles) -> String {
        let (replicas, majority) = (self.told.len(), self.majority());
        let able = replicas - troubles.replicas();
        let (lost, new) = (troubles.count(Trouble::DiskLost), troubles.count(Trouble::New));
        if new > 0 && lost + able == 0 {
            let others = troubles.clone().without(Trouble::New);
            return match others.remedy() {
                Some((remedy, _)) => format!(
                    "A cluster's first start needs all {replicas} replicas, and {}. {remedy}.",
                    others.matter()
                ),
                None => {
                    "The cluster is starting for the first time. Ask again in a moment.".to_owned()
                }
            };
        }
        let matter = sentence(&troubles.matter());
        if lost > 0 && lost + new > replicas - majority {
            return format!(
                "{matter}; no call is answered. The other replicas are no majority, so nothing can be recovered from them. Try \
                 to get the lost disks back. If that fails, see 'ftqueue recover --help'."
            );
        }
        let needed = majority.saturating_sub(able);
        match troubles.remedy() {
            _ if needed == 0 => {
                let matter = if troubles.is_empty() { matter } else { matter + ". " };
                format!(
                    "{matter}No call is answered for the moment: the replicas are agreeing on who takes part. Ask again in a \
                     few seconds."
                )
            }
            Some((remedy, helps)) if needed < helps => {
                let enough =
                    if needed == 1 { "one is".to_owned() } else { format!("{needed} are") };
                format!("{matter}; no call is answered. {remedy}: {enough} enough.")
            }
            Some((remedy, _)) => format!("{matter}; no call is answered. {remedy}."),
            None => format!("{matter}; no call is answered."),
        }
    }
}

fn peer(status: &StatusResponse, id: usize) -> Option<&Peer> {
    status.peers.iter().find(|peer| peer.replica as usize == id)
}

fn hears(status: &StatusResponse, id: usize) -> bool {
    let unheard = peer(status, id).and_then(|peer| peer.unheard_ms);
    unheard.is_some_and(|unheard| unheard <= SILENCE_MS)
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
