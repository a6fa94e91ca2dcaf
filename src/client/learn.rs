//! Learns the endpoints of replicas that were added to the cluster after the client was given its list.

use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::task::{JoinHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout};

use super::host::Host;
use super::replicas::Replicas;
use super::retry::Round;
use super::{Failure, FailureCause};
use crate::model::types::MAX_SLOTS;
use crate::net::proto::Place;
use crate::net::tasks;

/// The reason with which a removed replica refuses calls.
pub(super) const REMOVED: &str = "REMOVED";

/// When the list is first asked for. A command that makes one call has ended by then.
const FIRST_WAIT: Duration = Duration::from_secs(1);
/// How often it is asked for later. A removed replica answers a little longer than this, so idle clients learn in time.
const INTERVAL: Duration = Duration::from_secs(10);
/// The least time between two questions, however many calls fail.
const PAUSE: Duration = Duration::from_millis(100);
/// How long a replica has for its status.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Enough for the current list, and for the endpoints that removed replicas have named.
const MOST_LEARNED: usize = 2 * MAX_SLOTS;

/// The task that asks for the list. It ends when this is dropped.
#[derive(Default)]
pub(super) struct Learner {
    task: Mutex<Option<JoinHandle<()>>>,
    hurry: Arc<Notify>,
}

impl Learner {
    /// Starts the task unless it runs. It can have ended with the runtime of an earlier call. With `at_once` it asks now.
    pub(super) fn follow(&self, replicas: &Arc<Replicas>, at_once: bool) {
        let mut task = self.task.lock().unwrap_or_else(PoisonError::into_inner);
        if task.as_ref().is_none_or(JoinHandle::is_finished) {
            *task = Some(tasks::spawn(follow(Arc::downgrade(replicas), self.hurry.clone())));
        }
        if at_once {
            self.hurry.notify_one();
        }
    }
}

impl Drop for Learner {
    fn drop(&mut self) {
        let task = self.task.get_mut().unwrap_or_else(PoisonError::into_inner);
        task.iter().for_each(JoinHandle::abort);
    }
}

async fn follow(replicas: Weak<Replicas>, hurry: Arc<Notify>) {
    let mut wait = FIRST_WAIT;
    loop {
        timeout(wait, hurry.notified()).await.ok();
        let Some(replicas) = replicas.upgrade() else { return };
        let learned = learn(&replicas).await;
        drop(replicas);
        sleep(PAUSE).await;
        // A client whose token was revoked must not fill the audit log while it is idle.
        if learned.is_err_and(|refusal| !refusal.allows_retry()) {
            return;
        }
        wait = INTERVAL;
    }
}

/// Asks the replicas in turn, up to the first that serves. Others may know only an earlier list.
///
/// # Errors
/// If a replica refuses to tell its status.
async fn learn(replicas: &Replicas) -> Result<(), Failure> {
    let mut round = Round::new(replicas.steps(), Instant::now() + INTERVAL);
    while let Some((_, connected)) = round.next().await {
        let Ok(connected) = connected else { continue };
        let status = match connected.link().status(TIMEOUT).await {
            Ok(status) => status,
            Err(refusal) if refusal.cause == FailureCause::Replica => return Err(refusal),
            Err(_) => continue,
        };
        // If the list has not changed since the first start, the caller could have named every replica. Respect its choice.
        let changed = status.configuration.filter(|configuration| configuration.number > 1);
        let mut places = changed.map(|configuration| configuration.places).unwrap_or_default();
        places.truncate(MAX_SLOTS);
        if status.serving && places.iter().all(|place| !place.endpoint.is_empty()) {
            let is_listed = |endpoint: &str| places.iter().any(|place| place.endpoint == endpoint);
            replicas.learned().retain(|host| is_listed(host.endpoint().as_str()));
        }
        add(replicas, places, connected.replica().is_on_loopback()).await;
        if status.serving {
            break;
        }
    }
    Ok(())
}

/// Adds the endpoints that are new and lead to their replicas. `is_local`: whether a replica of this machine named them.
async fn add(replicas: &Replicas, places: Vec<Place>, is_local: bool) {
    let mut checks = JoinSet::new();
    for place in places {
        if let Some(host) = place.endpoint.parse().ok().and_then(|at| replicas.new_host(at)) {
            checks.spawn(async move {
                let checked = timeout(TIMEOUT, leads_to(&host, &place, is_local)).await;
                checked.unwrap_or(false).then_some(host)
            });
        }
    }
    while let Some(checked) = checks.join_next().await {
        let mut learned = replicas.learned();
        if learned.len() < MOST_LEARNED {
            learned.extend(checked.ok().flatten());
        }
    }
}

/// Whether the host leads to exactly this replica. An advertised address, such as `replica-0` on a shared network, can lead
/// to another cluster from here, and jobs must never go there.
async fn leads_to(host: &Host, place: &Place, is_local: bool) -> bool {
    let mut is_found = false;
    for replica in host.replicas().await.unwrap_or_default() {
        // Another machine's loopback. Whatever listens there on this one must not see the token.
        if replica.is_on_loopback() && !is_local {
            return false;
        }
        let Ok(connected) = replica.connect().await else { continue };
        let status = connected.link().status(TIMEOUT).await;
        if !status
            .is_ok_and(|it| (it.replica, it.incarnation) == (place.replica, place.incarnation))
        {
            return false;
        }
        is_found = true;
    }
    is_found
}
