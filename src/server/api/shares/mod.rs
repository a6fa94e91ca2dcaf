//! How callers share a replica's ports. The largest holder is refused first.
//!
//! ```text
//! pools     what each caller holds of calls, streams and bytes
//! seats     what each holds of connections, and who must give one up
//! room      connections by their holders, the idlest first
//! upkeep    once a second: quotas, revoked callers, warnings
//! ```
//!
//! A caller is known by its name, or else by its IP address.

mod pools;
mod room;
mod seats;
#[cfg(test)]
mod tests;
pub(super) mod upkeep;

use std::cmp::Reverse;
use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

pub(in crate::server::api) use self::pools::{Account, Place, Pool};
use self::pools::{POOLS, Total};
use self::seats::Seats;
pub(crate) use self::seats::{Presence, Seat};
use super::bounds::capacity::Capacity;
use crate::model::operation::Resource;
use crate::net::proto;

/// How many connections can be open beyond the limit.
const GUESTS: usize = 64;

/// What all callers hold at one replica. Cheap to clone.
#[derive(Clone)]
pub(crate) struct Shares(Arc<Inner>);

struct Inner {
    /// In the order of [`Pool`].
    totals: [Total; POOLS.len()],
    accounts: Mutex<HashMap<Arc<str>, Weak<Account>>>,
    seats: Mutex<Seats>,
    /// Of connections, and of waits. The state has them; this copy is up to a second old.
    quotas: Mutex<HashMap<Arc<str>, [Option<usize>; 2]>>,
    /// For each resource, how many calls were refused since the log said so, and the caller of the last one.
    unlogged: Mutex<HashMap<&'static str, (u64, Arc<str>)>>,
    /// Counts seconds, so that no call reads a clock.
    seconds: AtomicU64,
}

/// Why a caller gets no more of something.
#[derive(Debug)]
pub(in crate::server::api) struct Crowded {
    /// Its word in errors and metrics.
    pub resource: &'static str,
    /// The same for people, in the plural.
    pub what: &'static str,
    pub caller: Arc<str>,
    pub held: usize,
    pub limit: usize,
    /// Whether that is the caller's quota. Otherwise it is the replica's limit.
    pub is_quota: bool,
}

impl Shares {
    /// For a replica with so many bytes of memory. Raises the limit on open files as far as it needs.
    pub(crate) fn of_replica(memory: u64) -> Self {
        let mut capacity = Capacity::of(memory);
        capacity.connections = super::transport::descriptors::allow(capacity.connections, GUESTS);
        Self::new(&capacity, GUESTS)
    }

    /// For a port without calls, whose connections are short. A new one closes the oldest of the address that has the most.
    pub(crate) fn of_guests(guests: usize) -> Self {
        Self::new(&Capacity { connections: 0, ..Capacity::of(0) }, guests)
    }

    pub(in crate::server::api) fn new(capacity: &Capacity, guests: usize) -> Self {
        Self(Arc::new(Inner {
            totals: POOLS.map(|pool| Total::up_to(pool.limit(capacity))),
            accounts: Mutex::default(),
            seats: Mutex::new(Seats::new(capacity.connections, guests)),
            quotas: Mutex::default(),
            unlogged: Mutex::default(),
            seconds: AtomicU64::new(0),
        }))
    }

    /// The one account of a caller.
    pub(in crate::server::api) fn account(&self, caller: &str) -> Arc<Account> {
        let mut accounts = lock(&self.0.accounts);
        accounts.get(caller).and_then(Weak::upgrade).unwrap_or_else(|| {
            let account = Arc::new(Account::new(caller.into(), self.clone()));
            accounts.insert(Arc::clone(&account.name), Arc::downgrade(&account));
            account
        })
    }

    fn quota(&self, caller: &str, resource: Resource) -> Option<usize> {
        lock(&self.0.quotas).get(caller)?[usize::from(resource == Resource::Waits)]
    }

    fn note_refused(&self, resource: &'static str, caller: &Arc<str>) {
        let mut unlogged = lock(&self.0.unlogged);
        let count = unlogged.get(resource).map_or(0, |(count, _)| *count);
        unlogged.insert(resource, (count + 1, Arc::clone(caller)));
    }

    fn now(&self) -> u64 {
        self.0.seconds.load(Relaxed)
    }

    /// Connections, calls, waits and streams. Each has the `most` callers that hold the most, those with quotas, and the caller `own`.
    pub(crate) fn report(&self, most: usize, own: Option<&str>) -> Vec<proto::Resource> {
        let accounts: Vec<_> = lock(&self.0.accounts).values().filter_map(Weak::upgrade).collect();
        let of_pool = |pool: Pool| {
            let held = accounts.iter().map(|it| (Arc::clone(&it.name), it.held(pool)));
            (
                self.0.totals[pool as usize].report(pool),
                held.filter(|(_, held)| *held > 0).collect(),
            )
        };
        let connections = lock(&self.0.seats).report();
        let all = [connections, of_pool(Pool::Calls), of_pool(Pool::Waits), of_pool(Pool::Streams)];
        let quotas = [Some(Resource::Connections), None, Some(Resource::Waits), None];
        let complete = |((resource, held), quota)| proto::Resource {
            holders: self.holders(held, quota, most, own),
            ..resource
        };
        all.into_iter().zip(quotas).map(complete).collect()
    }

    fn holders(
        &self,
        mut held: HashMap<Arc<str>, usize>,
        resource: Option<Resource>,
        most: usize,
        own: Option<&str>,
    ) -> Vec<proto::Holding> {
        let limited: Vec<_> = lock(&self.0.quotas).keys().cloned().collect();
        let quota = |caller| Some((Arc::clone(caller), self.quota(caller, resource?)?));
        let quotas: HashMap<_, _> = limited.iter().filter_map(quota).collect();
        for caller in quotas.keys() {
            held.entry(Arc::clone(caller)).or_default();
        }
        let mut all: Vec<_> =
            held.into_iter().map(|(caller, held)| (Reverse(held), caller)).collect();
        all.sort_unstable();
        let holding = |(place, (Reverse(held), caller)): (usize, (Reverse<usize>, Arc<str>))| {
            let quota = quotas.get(&caller).copied().unwrap_or(0) as u64;
            (place < most || quota > 0 || own == Some(&*caller)).then(|| proto::Holding {
                holder: caller.to_string(),
                hidden: false,
                held: held as u64,
                quota,
            })
        };
        all.into_iter().enumerate().filter_map(holding).collect()
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
