//! Places for calls and streams, and bytes for requests. Each pool has a limit, and a reserve for those who hold less.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering::Relaxed};

use super::{Crowded, Shares, lock};
use crate::model::operation::{Resource, most_for_all};
use crate::net::proto;
use crate::server::api::bounds::capacity::{Capacity, LONGEST_PUSH, LONGEST_REQUEST};
use crate::server::api::bounds::long_answers::Share;

/// Something that calls take while they are in progress. [`Capacity`] explains the limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::server::api) enum Pool {
    Calls,
    Waits,
    /// Calls of `GetJob` that wait. They take no place from workers.
    JobWaits,
    /// Acks and renewals for which `Calls` has no place.
    Finishes,
    /// Probes and admins' calls, likewise.
    Probes,
    /// Health checks. They need no credentials, so they take no place from those who have some.
    Checks,
    Streams,
    Reflections,
    MediumRequests,
    LongRequests,
    /// The bytes of Connect's requests, before they are decoded.
    HttpBodies,
    SqsBodies,
}

pub(super) const POOLS: [Pool; 12] = [
    Pool::Calls,
    Pool::Waits,
    Pool::JobWaits,
    Pool::Finishes,
    Pool::Probes,
    Pool::Checks,
    Pool::Streams,
    Pool::Reflections,
    Pool::MediumRequests,
    Pool::LongRequests,
    Pool::HttpBodies,
    Pool::SqsBodies,
];

impl Pool {
    pub(super) fn limit(self, capacity: &Capacity) -> usize {
        match self {
            Self::Calls => capacity.calls,
            Self::Waits => capacity.waits(),
            Self::JobWaits => capacity.job_waits(),
            Self::Finishes => capacity.finishes,
            Self::Probes => capacity.probes,
            Self::Checks => capacity.probes + capacity.finishes,
            Self::Streams => capacity.streams,
            Self::Reflections => capacity.reflections,
            Self::MediumRequests => capacity.medium_requests,
            Self::LongRequests => capacity.long_requests,
            Self::HttpBodies => capacity.long_requests.max(LONGEST_PUSH),
            Self::SqsBodies => capacity.long_requests.max(LONGEST_REQUEST),
        }
    }

    /// Its word in errors and metrics, and what people call it.
    fn names(self) -> (&'static str, &'static str) {
        match self {
            Self::Calls | Self::JobWaits | Self::Finishes | Self::Probes | Self::Checks => {
                ("calls", "calls in progress")
            }
            Self::Waits => (Resource::Waits.name(), "waiting receives"),
            Self::Streams | Self::Reflections => ("streams", "open streams"),
            Self::MediumRequests | Self::LongRequests | Self::HttpBodies | Self::SqsBodies => {
                ("requests", "bytes of long requests")
            }
        }
    }
}

/// What all callers hold of one pool.
pub(super) struct Total {
    used: AtomicUsize,
    limit: usize,
    /// How many calls were refused since the start.
    refused: AtomicU64,
}

impl Total {
    pub(super) fn up_to(limit: usize) -> Self {
        Self { used: AtomicUsize::new(0), limit, refused: AtomicU64::new(0) }
    }

    /// Without its holders.
    pub(super) fn report(&self, pool: Pool) -> proto::Resource {
        proto::Resource {
            name: pool.names().0.to_owned(),
            of_callers: true,
            used: self.used.load(Relaxed) as u64,
            limit: self.limit as u64,
            refused: self.refused.load(Relaxed),
            holders: Vec::new(),
        }
    }
}

/// What one caller holds.
pub(in crate::server::api) struct Account {
    pub name: Arc<str>,
    /// In the order of [`Pool`].
    held: [AtomicUsize; POOLS.len()],
    /// Its part of the memory for long answers: of the service `Queues`, and of `Monitor`.
    pub answers: Share,
    pub reports: Share,
    shares: Shares,
}

/// What one call holds of a pool. Dropping it gives that back.
pub(in crate::server::api) struct Place {
    account: Arc<Account>,
    pool: Pool,
    amount: usize,
}

impl Account {
    pub(super) fn new(name: Arc<str>, shares: Shares) -> Self {
        Self {
            name,
            held: Default::default(),
            answers: Share::new(),
            reports: Share::new(),
            shares,
        }
    }

    pub(in crate::server::api) fn held(&self, pool: Pool) -> usize {
        self.held[pool as usize].load(Relaxed)
    }

    /// A place that holds nothing yet.
    pub(in crate::server::api) fn empty_place(self: &Arc<Self>, pool: Pool) -> Place {
        Place { account: Arc::clone(self), pool, amount: 0 }
    }

    /// Takes so much of a pool.
    ///
    /// # Errors
    /// If that is beyond this caller's share or quota.
    pub(in crate::server::api) fn take(
        self: &Arc<Self>,
        pool: Pool,
        amount: usize,
    ) -> Result<Place, Crowded> {
        let mut place = self.empty_place(pool);
        place.grow_to(amount).map(|()| place)
    }

    /// Counts a call that was refused for lack of a place. Not each [`Crowded`] ends so.
    pub(in crate::server::api) fn note_refusal(&self, pool: Pool) {
        self.shares.0.totals[pool as usize].refused.fetch_add(1, Relaxed);
        self.shares.note_refused(pool.names().0, &self.name);
    }
}

impl Drop for Account {
    fn drop(&mut self) {
        let mut accounts = lock(&self.shares.0.accounts);
        // The caller can have a new account already.
        if accounts.get(&self.name).is_some_and(|account| account.strong_count() == 0) {
            accounts.remove(&self.name);
        }
    }
}

impl Place {
    /// Takes more, until it holds this amount.
    ///
    /// # Errors
    /// As [`Account::take`]. It then holds what it held before.
    pub(in crate::server::api) fn grow_to(&mut self, amount: usize) -> Result<(), Crowded> {
        let Some(more) = amount.checked_sub(self.amount).filter(|more| *more > 0) else {
            return Ok(());
        };
        let (account, index) = (&*self.account, self.pool as usize);
        let (own, Total { used, limit, .. }) =
            (&account.held[index], &account.shares.0.totals[index]);
        // Added first, so that two threads cannot both take the last place.
        let (held, total) =
            (own.fetch_add(more, Relaxed) + more, used.fetch_add(more, Relaxed) + more);
        let has_share = most_for_all(held as u64, *limit as u64).is_some_and(|most| {
            // One long request can be more than the whole reserve.
            total as u64 <= most || held == amount && total - amount <= *limit
        });
        let quota = (self.pool == Pool::Waits)
            .then(|| account.shares.quota(&account.name, Resource::Waits));
        let quota = quota.flatten().filter(|quota| held > *quota);
        if has_share && quota.is_none() {
            self.amount = amount;
            return Ok(());
        }
        own.fetch_sub(more, Relaxed);
        used.fetch_sub(more, Relaxed);
        let ((resource, what), caller) = (self.pool.names(), Arc::clone(&account.name));
        let (limit, is_quota) = (quota.unwrap_or(*limit), quota.is_some());
        Err(Crowded { resource, what, caller, held: held - more, limit, is_quota })
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let index = self.pool as usize;
        self.account.held[index].fetch_sub(self.amount, Relaxed);
        self.account.shares.0.totals[index].used.fetch_sub(self.amount, Relaxed);
    }
}
