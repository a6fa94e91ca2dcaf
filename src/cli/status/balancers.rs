//! Finds the replicas behind a load balancer. One of them cannot speak for all: if it is cut off, it takes the others for down.
//!
//! Their own addresses are often out of reach from outside. So the balancer is asked again, on new connections.

use std::collections::{BTreeMap, BTreeSet};
use std::iter::repeat_n;

use super::{Asked, ask_all};
use crate::client::{Credentials, Endpoint, Failure, FailureCause};
use crate::net::proto::StatusResponse;

/// For each replica, because a balancer can choose at random, and has other callers. One that is missed counts as not asked.
const TRIES: usize = 4;
/// A replica that waits to be added does not know the size of its cluster.
const USUAL_SIZE: usize = 3;

/// An answer for each endpoint, or for each replica behind it. Also gives whether one was a balancer.
pub(super) async fn ask(endpoints: Vec<Endpoint>, credentials: &Credentials) -> (Vec<Asked>, bool) {
    let first = ask_all(endpoints, credentials).await;
    let again = ask_all(repeats(&first), credentials).await;
    merge(first, &again)
}

fn told(asked: &[Asked]) -> impl Iterator<Item = (&Endpoint, &StatusResponse)> {
    asked.iter().filter_map(|(at, answer)| Some((at, answer.as_ref().ok()?)))
}

/// The endpoints that can lead to a replica that has not answered, once for each try.
fn repeats(first: &[Asked]) -> Vec<Endpoint> {
    let ids: BTreeSet<_> = told(first).map(|(_, status)| status.replica).collect();
    let size = told(first).map(|(_, status)| status.peers.len() + 1).max().unwrap_or(0);
    if ids.len() >= size && told(first).any(|(_, status)| status.serving) {
        return Vec::new();
    }
    let can_lead_on = |(at, answer): &&Asked| match answer {
        Ok(status) => !is_own_address(at, status),
        // A second wait is worth it only if nothing is known.
        Err(failure) => ids.is_empty() && can_pass(failure),
    };
    let tries = TRIES * size.max(USUAL_SIZE);
    first.iter().filter(can_lead_on).flat_map(|(at, _)| repeat_n(at.clone(), tries)).collect()
}

fn is_own_address(at: &Endpoint, status: &StatusResponse) -> bool {
    let mut places = status.configuration.iter().flat_map(|list| &list.places);
    places.any(|place| place.replica == status.replica && place.endpoint == at.to_string())
}

/// Whether another replica behind the same endpoint could answer.
fn can_pass(failure: &Failure) -> bool {
    failure.cause != FailureCause::Replica && !failure.is_misconfigured
}

/// A replica that several balancers lead to is shown once, so that it counts once for a majority.
fn merge(first: Vec<Asked>, again: &[Asked]) -> (Vec<Asked>, bool) {
    let (mut merged, mut balanced) = (Vec::new(), Vec::new());
    for (endpoint, answer) in first {
        let later = told(again).filter(|(at, _)| **at == endpoint).map(|(_, status)| status);
        // The last response of each replica stays, so that all are of about the same moment.
        let mut found: BTreeMap<_, _> =
            answer.iter().chain(later).map(|status| (status.replica, status.clone())).collect();
        if found.len() > 1 {
            balanced.extend(found.into_values().map(|status| (endpoint.clone(), status)));
        } else {
            merged.push((endpoint, found.pop_first().map_or(answer, |(_, status)| Ok(status))));
        }
    }
    let has_balancer = !balanced.is_empty();
    for (endpoint, status) in balanced {
        let process = (status.replica, status.incarnation);
        if !told(&merged).any(|(_, shown)| (shown.replica, shown.incarnation) == process) {
            merged.push((endpoint, Ok(status)));
        }
    }
    (merged, has_balancer)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::proto::{Configuration, Place};
    use crate::server::monitor::diagnosis::tests::cluster;

    /// `a0` is the response of replica 0 at the endpoint `a:1`, and `a-` a timeout. Each replica's own address is `own:1`.
    fn asked(words: &str) -> Vec<Asked> {
        let replicas = cluster("ok ok ok");
        let one = |word: &str| -> Asked {
            let (host, id) = word.split_at(word.len() - 1);
            let answer = id.parse::<usize>().map_err(|_| Failure::no_answer()).map(|id| {
                let mut status = replicas[id].1.clone().unwrap();
                let (replica, endpoint) = (status.replica, "own:1".to_owned());
                let places = vec![Place { replica, endpoint, ..Place::default() }];
                status.configuration = Some(Configuration { places, ..Configuration::default() });
                status
            });
            (format!("{host}:1").parse().unwrap(), answer)
        };
        words.split_whitespace().map(one).collect()
    }

    #[test]
    fn only_an_endpoint_that_can_be_a_balancer_is_asked_again() {
        for (first, expected) in [
            ("a0 b1 c2", ""),
            ("own0 b- c-", ""),
            ("a0", "a:1"),
            ("a-", "a:1"),
            ("a0 b0 c- own1", "a:1 b:1"),
        ] {
            let mut again: Vec<_> =
                repeats(&asked(first)).iter().map(Endpoint::to_string).collect();
            again.dedup();
            assert_eq!(again.join(" "), expected, "{first}");
        }
    }

    #[test]
    fn each_replica_behind_balancers_is_shown_once() {
        for (first, again, expected, is_balanced) in [
            ("a0 b- c0", "a0 a- c0", "a0 b- c0", false),
            ("a-", "a- a1", "a1", false),
            ("a2", "a0 a- a2 a0", "a0 a2", true),
            ("a0 b0 own1 c-", "a1 b1 b2", "own1 c- a0 b2", true),
        ] {
            let ids = |all: Vec<Asked>| -> Vec<_> {
                all.into_iter().map(|(at, it)| (at, it.ok().map(|it| it.replica))).collect()
            };
            let (merged, has_balancer) = merge(asked(first), &asked(again));
            assert_eq!((ids(merged), has_balancer), (ids(asked(expected)), is_balanced));
        }
    }
}
