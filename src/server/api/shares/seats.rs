//! Who holds the connections.
//!
//! A connection has a **seat** while the limit allows. Beyond it, it is a **guest**: only its first call shows whose it is. That call takes the
//! seat of the holder with the most. If its own caller is that holder, it stays a guest, and serves only urgent calls. Each new guest closes an
//! older one, so no flood keeps a probe out.

use std::collections::HashMap;
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering::Relaxed};
use std::sync::{Arc, Mutex, OnceLock};
use std::task::{Context, Poll};

use tokio::sync::oneshot;

use super::room::{Room, Stamp};
use super::{Account, Crowded, Shares, lock};
use crate::model::operation::Resource;
use crate::net::proto;
use crate::net::tls::Chain;
use crate::server::callers::TokenHash;

/// After so many seconds without a call, a connection gives way to a new one of its own holder. So a leak refuses nobody for long, and
/// callers behind one address can go on.
const IDLE: u64 = 10;

/// The one holder of all seats on which no call has come yet. Many addresses then get no more than one caller does.
const UNKNOWN: &str = "";

/// What is known of one connection, from its accept on.
pub(crate) struct Seat {
    pub address: SocketAddr,
    id: u64,
    shares: Shares,
    known: Mutex<Known>,
    /// Whether a call has won it its seat.
    is_claimed: AtomicBool,
    /// How many calls it has in progress, and the second in which the last one ended.
    calls: AtomicUsize,
    last_used: AtomicU64,
    /// The caller's certificates, from the handshake on. They are not verified yet.
    pub(in crate::server::api) chain: OnceLock<Chain>,
}

/// Who made a connection's last call. A proxy can use one connection for several callers.
#[derive(Clone)]
pub(super) struct Known {
    pub(super) account: Arc<Account>,
    /// Whether that is the account of a caller's name, and not of the address.
    pub(super) is_named: bool,
    pub(super) token: Option<TokenHash>,
}

/// A connection's place among all others. Dropping it frees that.
pub(crate) struct Presence {
    pub seat: Arc<Seat>,
    pub(in crate::server::api) closing: Closing,
}

/// Tells a connection that it must close.
pub(in crate::server::api) struct Closing(Option<oneshot::Receiver<()>>);

/// A call in progress on a connection.
pub(in crate::server::api) struct Busy(Arc<Seat>);

struct Entry {
    seat: Arc<Seat>,
    holder: Arc<str>,
    stamp: Stamp,
    is_guest: bool,
    /// Dropping it closes the connection.
    _open: oneshot::Sender<()>,
}

pub(super) struct Seats {
    entries: HashMap<u64, Entry>,
    /// Those with seats by their holders, and the guests by their addresses.
    rooms: [Room; 2],
    limit: usize,
    most_guests: usize,
    last_id: u64,
    /// How many calls were refused and how many connections were closed for lack of a seat.
    refused: u64,
}

/// The holder of what a caller without a name takes.
fn name_of(address: SocketAddr) -> String {
    address.ip().to_canonical().to_string()
}

impl Shares {
    /// Takes in a connection that was just accepted. Another one can have to close for it.
    pub(crate) fn enter(&self, address: SocketAddr) -> Presence {
        let (account, now) = (self.account(&name_of(address)), self.now());
        let (of_address, (open, closing)) = (Arc::clone(&account.name), oneshot::channel());
        let mut seats = lock(&self.0.seats);
        seats.last_id += 1;
        let seat = Arc::new(Seat {
            address,
            id: seats.last_id,
            shares: self.clone(),
            known: Mutex::new(Known { account, is_named: false, token: None }),
            is_claimed: AtomicBool::new(false),
            calls: AtomicUsize::new(0),
            last_used: AtomicU64::new(now),
            chain: OnceLock::new(),
        });
        let (stamp, is_guest) = ((now, seat.id), seats.rooms[0].len() >= seats.limit);
        let holder = if is_guest { of_address } else { UNKNOWN.into() };
        seats.add(Entry { seat: Arc::clone(&seat), holder, stamp, is_guest, _open: open }, now);
        Presence { seat, closing: Closing(Some(closing)) }
    }

    /// How many connections can be open at a time.
    pub(in crate::server::api) fn most_connections(&self) -> usize {
        let seats = lock(&self.0.seats);
        seats.limit + seats.most_guests
    }
}

impl Seat {
    /// The account of a call on this connection: that of its caller's name, or else of the address.
    pub(in crate::server::api) fn account_of(&self, caller: Option<&str>) -> Arc<Account> {
        let mut known = lock(&self.known);
        if known.is_named.then_some(&*known.account.name) != caller {
            let address = || name_of(self.address);
            known.account = self.shares.account(&caller.map_or_else(address, str::to_owned));
            known.is_named = caller.is_some();
        }
        Arc::clone(&known.account)
    }

    /// The account of a call without credentials, such as a health check. The connection stays that of its caller.
    pub(in crate::server::api) fn account_of_address(&self) -> Arc<Account> {
        let known = lock(&self.known);
        if known.is_named {
            self.shares.account(&name_of(self.address))
        } else {
            Arc::clone(&known.account)
        }
    }

    /// The account of its last call.
    pub(in crate::server::api) fn account(&self) -> Arc<Account> {
        Arc::clone(&lock(&self.known).account)
    }

    /// Notes the token of a call, so that the connection closes if that is revoked.
    pub(in crate::server::api) fn note_token(&self, token: Option<TokenHash>) {
        lock(&self.known).token = token;
    }

    pub(super) fn known(&self) -> Known {
        lock(&self.known).clone()
    }

    /// Makes sure that the connection has a seat. It counts for the first caller that gets it one.
    ///
    /// # Errors
    /// If no other connection gives way to one of this caller.
    pub(in crate::server::api) fn claim(&self, account: &Account) -> Result<(), Crowded> {
        if !self.is_claimed.load(Relaxed) {
            let quota = self.shares.quota(&account.name, Resource::Connections);
            lock(&self.shares.0.seats).claim(self.id, &account.name, quota, self.shares.now())?;
            self.is_claimed.store(true, Relaxed);
        }
        Ok(())
    }

    /// Counts a call that was refused for lack of a seat.
    pub(in crate::server::api) fn note_refusal(&self, caller: &Arc<str>) {
        self.shares.note_refused(Resource::Connections.name(), caller);
        lock(&self.shares.0.seats).refused += 1;
    }

    /// While this is kept, the connection is not idle.
    pub(in crate::server::api) fn busy(self: &Arc<Self>) -> Busy {
        self.calls.fetch_add(1, Relaxed);
        Busy(Arc::clone(self))
    }

    pub(super) fn close(&self) {
        lock(&self.shares.0.seats).take(self.id);
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.last_used.store(self.0.shares.now(), Relaxed);
        self.0.calls.fetch_sub(1, Relaxed);
    }
}

impl Presence {
    /// Completes when the connection must close.
    pub(crate) async fn closed(&mut self) {
        std::future::poll_fn(|context| self.closing.poll(context)).await;
    }
}

impl Drop for Presence {
    fn drop(&mut self) {
        self.seat.close();
    }
}

impl Closing {
    /// Once it is ready, it stays so.
    pub(in crate::server::api) fn poll(&mut self, context: &mut Context<'_>) -> Poll<()> {
        if self.0.as_mut().is_some_and(|closing| Pin::new(closing).poll(context).is_pending()) {
            return Poll::Pending;
        }
        self.0 = None;
        Poll::Ready(())
    }
}

impl Seats {
    pub(super) fn new(limit: usize, most_guests: usize) -> Self {
        let (entries, rooms) = Default::default();
        Self { entries, rooms, limit, most_guests, last_id: 0, refused: 0 }
    }

    pub(super) fn all(&self) -> Vec<Arc<Seat>> {
        self.entries.values().map(|entry| Arc::clone(&entry.seat)).collect()
    }

    /// The connections with seats, and how many each holder has.
    pub(super) fn report(&self) -> (proto::Resource, HashMap<Arc<str>, usize>) {
        let resource = proto::Resource {
            name: Resource::Connections.name().to_owned(),
            of_callers: true,
            used: self.rooms[0].len() as u64,
            limit: self.limit as u64,
            refused: self.refused,
            holders: Vec::new(),
        };
        let mut held = self.rooms[0].all();
        if held.remove(UNKNOWN).is_some() {
            for entry in self.entries.values().filter(|entry| *entry.holder == *UNKNOWN) {
                *held.entry(Arc::clone(&entry.seat.account().name)).or_default() += 1;
            }
        }
        (resource, held)
    }

    /// Closes a holder's idlest connections until it has no more than its quota.
    pub(super) fn trim(&mut self, holder: &str, quota: usize, now: u64) {
        while self.rooms[0].held(holder) > quota
            && let Some((_, id)) = self.idlest(false, holder, now)
        {
            self.evict(id);
        }
    }

    fn claim(
        &mut self,
        id: u64,
        holder: &Arc<str>,
        quota: Option<usize>,
        now: u64,
    ) -> Result<(), Crowded> {
        let entry = self.take(id);
        let (held, limit) = (self.rooms[0].held(holder), self.limit);
        let quota = quota.filter(|quota| held >= *quota);
        let refusal = || Crowded {
            resource: Resource::Connections.name(),
            what: "connections",
            caller: Arc::clone(holder),
            held,
            limit: quota.unwrap_or(limit),
            is_quota: quota.is_some(),
        };
        // Without an entry it is being closed.
        let Some(entry) = entry else { return Err(refusal()) };
        if quota.is_some() || self.rooms[0].len() >= limit {
            let is_idle = |(used, _): &Stamp| used + IDLE <= now;
            let of_others = quota.is_none().then(|| {
                self.idlest(false, UNKNOWN, now).filter(is_idle).or_else(|| {
                    let (_, larger) =
                        self.rooms[0].largest().filter(|(most, _)| *most > held + 1)?;
                    self.idlest(false, &larger, now)
                })
            });
            let gives_way =
                of_others.flatten().or_else(|| self.idlest(false, holder, now).filter(is_idle));
            let Some((_, other)) = gives_way else {
                let address = name_of(entry.seat.address).into();
                self.add(Entry { holder: address, is_guest: true, ..entry }, now);
                return Err(refusal());
            };
            self.evict(other);
        }
        self.add(
            Entry { holder: Arc::clone(holder), stamp: (now, id), is_guest: false, ..entry },
            now,
        );
        Ok(())
    }

    fn add(&mut self, entry: Entry, now: u64) {
        if entry.is_guest
            && self.rooms[1].len() >= self.most_guests
            && let Some((_, address)) = self.rooms[1].largest()
            && let Some((_, oldest)) = self.idlest(true, &address, now)
        {
            self.evict(oldest);
        }
        self.rooms[usize::from(entry.is_guest)].insert(&entry.holder, entry.stamp);
        self.entries.insert(entry.seat.id, entry);
    }

    fn take(&mut self, id: u64) -> Option<Entry> {
        let entry = self.entries.remove(&id)?;
        self.rooms[usize::from(entry.is_guest)].remove(&entry.holder, entry.stamp);
        Some(entry)
    }

    fn evict(&mut self, id: u64) {
        if let Some(Entry { seat, .. }) = self.take(id) {
            self.refused += 1;
            seat.shares.note_refused(Resource::Connections.name(), &seat.account().name);
        }
    }

    /// Calls do not update the stamps. That happens here, for each connection that looks like the idlest.
    fn idlest(&mut self, is_guest: bool, holder: &str, now: u64) -> Option<Stamp> {
        let room = &mut self.rooms[usize::from(is_guest)];
        loop {
            let stamp @ (second, id) = room.first(holder)?;
            let entry = self.entries.get_mut(&id)?;
            let Seat { calls, last_used, .. } = &*entry.seat;
            // One with a call comes after those whose last call has just ended.
            let used = if calls.load(Relaxed) > 0 { now + 1 } else { last_used.load(Relaxed) };
            if used <= second {
                return Some(stamp);
            }
            room.remove(&entry.holder, stamp);
            entry.stamp = (used, id);
            room.insert(&entry.holder, entry.stamp);
        }
    }
}
