//! The replicas of a cluster as a client's calls try them.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::host::{Host, Resolve};
use super::replica::{Connected, Replica};
use super::retry::{Reached, Step};
use super::{Credentials, Endpoint, Location};

/// The replicas behind a client's endpoints.
pub(super) struct Replicas {
    hosts: Vec<Arc<Host>>,
    /// Those that the replicas have named since. They are tried after the given ones.
    learned: Mutex<Vec<Arc<Host>>>,
    resolve: Resolve,
    credentials: Credentials,
    /// The one that answered last, which is tried first.
    last: Mutex<Option<Arc<Replica>>>,
}

impl Replicas {
    /// # Panics
    /// When there is no endpoint.
    pub(super) fn new(
        endpoints: impl IntoIterator<Item = Endpoint>,
        resolve: Resolve,
        credentials: Credentials,
    ) -> Self {
        let host = |endpoint| Arc::new(Host::new(endpoint, resolve.clone(), credentials.clone()));
        let hosts: Vec<_> = endpoints.into_iter().map(host).collect();
        assert!(!hosts.is_empty(), "a client needs an endpoint");
        let (learned, last) = Default::default();
        Self { hosts, learned, resolve, credentials, last }
    }

    /// A host that is called with the same credentials; none if the endpoint is known already.
    pub(super) fn new_host(&self, endpoint: Endpoint) -> Option<Arc<Host>> {
        // The given endpoints may be proxies that encrypt. On the way to any other, the token would be readable.
        if self.credentials.token.is_some() && self.credentials.ca.is_none() {
            return None;
        }
        let is_known = self.all_hosts().iter().any(|host| *host.endpoint() == endpoint);
        let host = || Host::new(endpoint, self.resolve.clone(), self.credentials.clone());
        (!is_known).then(host).map(Arc::new)
    }

    pub(super) fn learned(&self) -> MutexGuard<'_, Vec<Arc<Host>>> {
        self.learned.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn all_hosts(&self) -> Vec<Arc<Host>> {
        self.hosts.iter().chain(self.learned().iter()).cloned().collect()
    }

    pub(super) fn endpoints(&self) -> impl Iterator<Item = &Endpoint> {
        self.hosts.iter().map(|host| host.endpoint())
    }

    /// The replica that the next call tries first.
    pub(super) fn first(&self) -> Location {
        let last = self.last().as_ref().map(|last| last.location().clone());
        last.unwrap_or_else(|| self.hosts[0].endpoint().clone().into())
    }

    /// This replica answered. Says whether another one had answered last.
    pub(super) fn answered(&self, replica: &Arc<Replica>) -> bool {
        self.last().replace(replica.clone()).is_some_and(|before| !Arc::ptr_eq(&before, replica))
    }

    /// The steps of a round of tries.
    pub(super) fn steps(&self) -> Vec<Step<Connected>> {
        let last = self.last().clone();
        let open = last.as_ref().and_then(Replica::connected);
        let is_last = |host: &Arc<Host>| {
            last.as_ref().is_some_and(|last| last.location().endpoint == *host.endpoint())
        };
        let mut hosts = self.all_hosts();
        let begin = hosts.iter().position(is_last).unwrap_or_default();
        hosts.rotate_left(begin);
        let mut steps = Vec::with_capacity(hosts.len() + 1);
        // As long as its connection is open it is the right replica, whatever its name says by now.
        let tried = open.is_some();
        steps.extend(open.map(call_at_once));
        for host in &hosts {
            match host.fixed() {
                Some(replica) if !(tried && is(last.as_ref(), replica)) => {
                    steps.push(connect(replica.clone()));
                }
                Some(_) => {}
                None => steps.push(look_up(host.clone(), last.clone(), tried)),
            }
        }
        steps
    }

    fn last(&self) -> MutexGuard<'_, Option<Arc<Replica>>> {
        self.last.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn is(last: Option<&Arc<Replica>>, replica: &Arc<Replica>) -> bool {
    last.is_some_and(|last| Arc::ptr_eq(last, replica))
}

fn call_at_once(connected: Connected) -> Step<Connected> {
    let location = connected.replica().location().clone();
    Step::new(location, "", async { Ok(Reached::Route(connected)) })
}

fn connect(replica: Arc<Replica>) -> Step<Connected> {
    let location = replica.location().clone();
    let connecting = async { replica.connect().await.map(Reached::Route) };
    Step::new(location, "no connection in time", connecting)
}

/// The step that resolves a name to its replicas. The `last` one comes first, or is skipped if it was already `tried`.
fn look_up(host: Arc<Host>, last: Option<Arc<Replica>>, tried: bool) -> Step<Connected> {
    let location = host.endpoint().clone().into();
    let looking_up = async move {
        let mut replicas = host.replicas().await?;
        if tried {
            replicas.retain(|replica| !is(last.as_ref(), replica));
        } else {
            replicas.sort_by_key(|replica| !is(last.as_ref(), replica));
        }
        Ok(Reached::Steps(replicas.into_iter().map(connect).collect()))
    };
    Step::new(location, "its name was not resolved in time", looking_up)
}
