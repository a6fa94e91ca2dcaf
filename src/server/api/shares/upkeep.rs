//! What is done once a second: taking the quotas from the state, closing the connections of revoked callers, and warning of refusals.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::task::yield_now;
use tokio::time::{MissedTickBehavior, interval};
use tracing::{info, warn};

use super::{Shares, lock};
use crate::core::jobs::queue::Queues;
use crate::model::operation::Resource;
use crate::server::api::access::gate::Gate;
use crate::server::runtime::Handle;

/// The log names a resource that has run short at most once in so many seconds.
const WARN_EVERY: u64 = 30;
/// How many connections are checked before other tasks have their turn.
const STEP: usize = 256;

/// Runs until the replica stops.
pub(in crate::server::api) async fn keep_up(shares: Shares, replica: Handle, gate: Arc<Gate>) {
    let mut seconds = interval(Duration::from_secs(1));
    seconds.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let (mut checked, mut warned) = (gate.versions(), HashMap::new());
    loop {
        seconds.tick().await;
        shares.pass_second();
        let versions = gate.versions();
        if versions != checked && shares.close_revoked(&gate).await {
            checked = versions;
        }
        shares.warn(&mut warned);
        let Ok(quotas) = replica.read(Queues::quotas_of_callers).await else { return };
        shares.set_quotas(quotas);
    }
}

impl Shares {
    pub(super) fn pass_second(&self) {
        self.0.seconds.fetch_add(1, Relaxed);
    }

    /// A caller that has more connections than its quota loses the idlest. Its waits end by themselves.
    pub(super) fn set_quotas(&self, quotas: Vec<(Arc<str>, Resource, u64)>) {
        let mut all = HashMap::<_, [Option<usize>; 2]>::new();
        for (caller, resource, limit) in quotas {
            let limit = usize::try_from(limit).unwrap_or(usize::MAX);
            if resource == Resource::Connections {
                lock(&self.0.seats).trim(&caller, limit, self.now());
            }
            all.entry(caller).or_default()[usize::from(resource == Resource::Waits)] = Some(limit);
        }
        *lock(&self.0.quotas) = all;
    }

    /// False if some could not be checked now.
    async fn close_revoked(&self, gate: &Gate) -> bool {
        let (seats, mut is_done, mut closed) = (lock(&self.0.seats).all(), true, HashMap::new());
        for step in seats.chunks(STEP) {
            for seat in step {
                let known = seat.known();
                match gate.still_knows(
                    seat,
                    known.is_named.then_some(&*known.account.name),
                    known.token,
                ) {
                    Some(true) => {}
                    Some(false) => {
                        seat.close();
                        *closed.entry(Arc::clone(&known.account.name)).or_insert(0_u64) += 1;
                    }
                    None => is_done = false,
                }
            }
            yield_now().await;
        }
        for (caller, connections) in closed {
            info!(%caller, connections, "closed the connections whose credentials are no longer valid");
        }
        is_done
    }

    /// `warned` has the second of each resource's last warning.
    fn warn(&self, warned: &mut HashMap<&'static str, u64>) {
        let now = self.now();
        let is_due = |resource: &&'static str, _: &mut (u64, Arc<str>)| {
            warned.get(resource).is_none_or(|it| now >= it + WARN_EVERY)
        };
        let due: Vec<_> = lock(&self.0.unlogged).extract_if(is_due).collect();
        for (resource, (refused, caller)) in due {
            warn!(resource, refused, last_refused = %caller, "callers were refused for their share or their quota: see 'ftqueue usage'");
            warned.insert(resource, now);
        }
    }
}
