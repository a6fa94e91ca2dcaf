//! Where the other replicas are. Names are resolved outside the event loop, and again when a replica may have moved:
//! containers get new addresses.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::sync::mpsc;
use tracing::{debug, warn};

use super::address::Address;
use crate::core::replica::Unreached;
use crate::model::types::{Instant, MAX_SLOTS, ReplicaId};
use crate::net::tasks;

/// How often the name of a replica is resolved again while it seems unreachable.
const UNREACHED_INTERVAL: Duration = Duration::from_secs(1);
/// After this many look-ups, datagrams go to the name's next address, if the peer is heard but does not hear this replica.
const MOVE_ON_AFTER: u32 = 2;
/// The same for a peer that is not heard. It is longer, because the peer may hear this replica and be sending to a wrong
/// address itself. If both moved on at once, they would keep missing each other.
const MOVE_ON_BLINDLY_AFTER: u32 = 5;
/// How often all names are resolved again.
const EVERY_INTERVAL: Duration = Duration::from_secs(30);

/// Which addresses the replica's socket can send to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Family {
    /// An IPv4 socket.
    V4,
    /// An IPv6 socket; it reaches IPv4 addresses as mapped ones.
    V6,
}

/// The replicas' addresses, by id.
pub(crate) struct Peers {
    family: Family,
    /// All but this replica.
    peers: BTreeMap<ReplicaId, Peer>,
    /// Filled by the look-ups: at most one for each replica at a time.
    results: mpsc::Receiver<LookUp>,
    report: mpsc::Sender<LookUp>,
    next_unreached: Instant,
    next_every: Instant,
}

struct Peer {
    address: Address,
    /// Whether there is a name to resolve; not for IP addresses.
    named: bool,
    /// Where its datagrams go; none until its name was resolved.
    target: Option<SocketAddr>,
    /// At how many consecutive look-ups it seemed unreachable at that address.
    unreached: u32,
    /// Whether its name is being resolved.
    asking: bool,
    /// Whether the last look-up failed. The warning is logged once, not every second.
    failed: bool,
}

/// The result of resolving a name.
pub(crate) struct LookUp {
    replica: ReplicaId,
    /// The name. The replica may have got another one since.
    address: Address,
    /// Whether to switch to the name's next address, if it has one.
    move_on: bool,
    result: io::Result<Vec<SocketAddr>>,
}

impl Peers {
    /// The other replicas, at these addresses.
    pub(crate) fn new(others: Vec<(ReplicaId, Address)>, family: Family, now: Instant) -> Self {
        let (report, results) = mpsc::channel(MAX_SLOTS);
        let (peers, never) = (BTreeMap::new(), Instant(u64::MAX));
        let mut peers =
            Self { family, peers, results, report, next_unreached: never, next_every: never };
        peers.set(others, now);
        peers
    }

    /// From now on these are all other replicas. What is known of an address that stays is kept.
    pub(crate) fn set(&mut self, others: Vec<(ReplicaId, Address)>, now: Instant) {
        let mut before = std::mem::take(&mut self.peers);
        for (id, address) in others {
            let kept = before.remove(&id).filter(|peer| peer.address == address);
            if kept.is_none() && address.literal().is_none() {
                (self.next_unreached, self.next_every) = (now, now);
            }
            let peer = kept.unwrap_or_else(|| Peer {
                named: address.literal().is_none(),
                target: address.literal().and_then(|literal| reach(self.family, literal)),
                address,
                unreached: 0,
                asking: false,
                failed: false,
            });
            self.peers.insert(id, peer);
        }
    }

    /// Where a replica's datagrams go, if that is known.
    pub(crate) fn target(&self, replica: ReplicaId) -> Option<SocketAddr> {
        self.peers.get(&replica)?.target
    }

    /// Where another process with this id listens. Without a `port`, the listed replica's port is used. None if the ring's
    /// socket cannot send there.
    pub(crate) fn elsewhere(
        &self,
        replica: ReplicaId,
        address: IpAddr,
        port: Option<u16>,
    ) -> Option<SocketAddr> {
        let port = port.or_else(|| Some(self.peers.get(&replica)?.address.port()))?;
        reach(self.family, SocketAddr::new(address, port))
    }

    /// When [`look_up`](Self::look_up) must be called next.
    pub(crate) fn next_look_up(&self) -> Instant {
        self.next_unreached.min(self.next_every)
    }

    /// Starts the look-ups that are due: for the replicas that seem unreachable, or for all.
    pub(crate) fn look_up(&mut self, now: Instant, unreached: &[Unreached]) {
        if now < self.next_look_up() {
            return;
        }
        let every = now >= self.next_every;
        self.next_unreached = now + UNREACHED_INTERVAL;
        if every {
            self.next_every = now + EVERY_INTERVAL;
        }
        for (&replica, peer) in &mut self.peers {
            if peer.asking {
                continue;
            }
            let unreached = unreached.iter().find(|unreached| unreached.id == replica);
            let move_on = peer.moves_on(unreached);
            let lost = peer.target.is_none() || unreached.is_some();
            if peer.named && (every || lost) {
                peer.asking = true;
                tasks::spawn(resolve(replica, move_on, peer.address.clone(), self.report.clone()));
            }
        }
    }

    /// Waits for the next look-up to end, or forever if there is nothing to resolve. Cancel safe.
    pub(crate) async fn looked_up(&mut self) -> LookUp {
        match self.results.recv().await {
            Some(result) => result,
            // `self.report` keeps the channel open.
            None => std::future::pending().await,
        }
    }

    /// Applies the result of a look-up.
    pub(crate) fn take(&mut self, look_up: LookUp) {
        let LookUp { replica, address, move_on, result } = look_up;
        let Some(peer) = self.peers.get_mut(&replica).filter(|peer| peer.address == address) else {
            return;
        };
        peer.asking = false;
        let target = result.and_then(|found| {
            choose(self.family, &found, peer.target, move_on).ok_or_else(|| {
                io::Error::other("it has no address that the ring's socket can reach")
            })
        });
        match target {
            Ok(target) => {
                if peer.target != Some(target) {
                    debug!(peer = %replica, address = %peer.address, %target, "address resolved");
                }
                peer.target = Some(target);
                peer.failed = false;
            }
            Err(error) if peer.failed => {
                debug!(peer = %replica, address = %peer.address, %error, "address still unknown");
            }
            Err(error) => {
                warn!(
                    peer = %replica, address = %peer.address, %error,
                    "cannot resolve a replica's address, retrying: check --cluster and the name service"
                );
                peer.failed = true;
            }
        }
    }
}

/// Resolves a name and reports the result. There is no timeout: a look-up that hangs in the resolver holds a thread, so each
/// replica must have only one at a time.
async fn resolve(
    replica: ReplicaId,
    move_on: bool,
    address: Address,
    report: mpsc::Sender<LookUp>,
) {
    let result = address.resolve().await;
    // Nobody listens any more when the replica is stopping.
    report.send(LookUp { replica, address, move_on, result }).await.ok();
}

impl Peer {
    /// Whether to switch to the name's next address.
    fn moves_on(&mut self, unreached: Option<&Unreached>) -> bool {
        let Some(Unreached { heard, .. }) = unreached else {
            self.unreached = 0;
            return false;
        };
        self.unreached += 1;
        let enough = if *heard { MOVE_ON_AFTER } else { MOVE_ON_BLINDLY_AFTER };
        let moves_on = self.unreached >= enough;
        if moves_on {
            self.unreached = 0;
        }
        moves_on
    }
}

/// The address to send to. That is the current one while the name still resolves to it, or the next one with `move_on`. IPv4
/// goes before IPv6, so that all replicas choose alike.
fn choose(
    family: Family,
    found: &[SocketAddr],
    present: Option<SocketAddr>,
    move_on: bool,
) -> Option<SocketAddr> {
    let (v4, v6): (Vec<SocketAddr>, Vec<_>) = found.iter().partition(|address| address.is_ipv4());
    let reachable: Vec<_> =
        v4.into_iter().chain(v6).filter_map(|address| reach(family, address)).collect();
    let at = present.and_then(|present| reachable.iter().position(|&address| address == present));
    let index = match at {
        Some(at) if move_on => (at + 1) % reachable.len(),
        Some(at) => at,
        None => 0,
    };
    reachable.get(index).copied()
}

/// An address as a socket of `family` sends to it, if it can.
fn reach(family: Family, address: SocketAddr) -> Option<SocketAddr> {
    match (family, address.ip()) {
        (Family::V4, IpAddr::V6(_)) => None,
        (Family::V6, IpAddr::V4(ip)) => {
            Some(SocketAddr::new(ip.to_ipv6_mapped().into(), address.port()))
        }
        _ => Some(address),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn socket(text: &str) -> SocketAddr {
        text.parse().unwrap()
    }

    /// Replicas 1, 2 and so on.
    fn others(texts: &[&str]) -> Vec<(ReplicaId, Address)> {
        (1..).map(ReplicaId).zip(texts.iter().map(|text| text.parse().unwrap())).collect()
    }

    #[test]
    fn a_present_address_is_kept_until_it_moves_on_or_is_gone() {
        let found = [socket("10.0.0.1:1"), socket("10.0.0.2:1")];
        let choose = |present, move_on| choose(Family::V4, &found, present, move_on);
        assert_eq!(choose(None, false), Some(found[0]));
        assert_eq!(choose(Some(found[1]), false), Some(found[1]));
        assert_eq!(choose(Some(found[0]), true), Some(found[1]));
        assert_eq!(choose(Some(found[1]), true), Some(found[0]));
        assert_eq!(choose(Some(socket("10.0.0.3:1")), false), Some(found[0]));
    }

    #[test]
    fn the_only_address_is_kept_though_it_moves_on() {
        let only = socket("10.0.0.1:1");
        assert_eq!(choose(Family::V4, &[only], Some(only), true), Some(only));
    }

    #[test]
    fn ipv4_goes_first_and_is_mapped_for_an_ipv6_socket() {
        let found = [socket("[2001:db8::1]:1"), socket("10.0.0.1:1")];
        assert_eq!(choose(Family::V4, &found, None, false), Some(found[1]));
        assert_eq!(choose(Family::V6, &found, None, false), Some(socket("[::ffff:10.0.0.1]:1")));
        assert_eq!(choose(Family::V4, &found[..1], None, false), None);
        assert_eq!(choose(Family::V6, &found[..1], None, false), Some(found[0]));
    }

    #[test]
    fn ip_addresses_are_never_looked_up() {
        let peers = Peers::new(others(&["10.0.0.1:1", "10.0.0.2:1"]), Family::V4, Instant(5));
        assert_eq!(peers.next_look_up(), Instant(u64::MAX));
        assert_eq!(peers.target(ReplicaId(1)), Some(socket("10.0.0.1:1")));
        assert_eq!(peers.target(ReplicaId(3)), None);
    }

    #[tokio::test]
    async fn a_name_is_resolved_at_start_and_again_when_its_replica_is_not_reached() {
        let second = Duration::from_secs(1);
        let mut peers = Peers::new(others(&["localhost:7", "10.0.0.2:1"]), Family::V4, Instant(0));
        assert_eq!(peers.target(ReplicaId(1)), None);
        peers.look_up(Instant(0), &[]);
        let found = peers.looked_up().await;
        peers.take(found);
        assert_eq!(peers.target(ReplicaId(1)), Some(socket("127.0.0.1:7")));

        // A second later no name is looked up, unless its replica is not reached.
        assert_eq!(peers.next_look_up(), Instant(0) + second);
        peers.look_up(Instant(0) + second, &[]);
        assert!(!peers.peers[&ReplicaId(1)].asking);
        let unreached = |id| Unreached { id: ReplicaId(id), heard: true };
        peers.look_up(Instant(0) + 2 * second, &[unreached(1), unreached(2)]);
        assert!(peers.peers[&ReplicaId(1)].asking);
        assert!(!peers.peers[&ReplicaId(2)].asking, "an IP address was looked up");
        let found = peers.looked_up().await;
        peers.take(found);

        peers.look_up(Instant(0) + EVERY_INTERVAL, &[]);
        assert!(peers.peers[&ReplicaId(1)].asking, "all names are looked up now and then");
    }

    #[test]
    fn a_failed_look_up_keeps_the_address() {
        let mut peers = Peers::new(others(&["localhost:7", "10.0.0.2:1"]), Family::V4, Instant(0));
        peers.take(look_up(Ok(vec![socket("127.0.0.1:7")])));
        peers.take(look_up(Err(io::Error::other("no answer"))));
        assert_eq!(peers.target(ReplicaId(1)), Some(socket("127.0.0.1:7")));
    }

    #[test]
    fn a_new_list_keeps_what_stays_and_ignores_late_answers_about_the_rest() {
        let mut peers = Peers::new(others(&["localhost:7", "10.0.0.2:1"]), Family::V4, Instant(0));
        peers.take(look_up(Ok(vec![socket("127.0.0.1:7")])));
        peers.set(others(&["localhost:7"]), Instant(1));
        assert_eq!(peers.target(ReplicaId(1)), Some(socket("127.0.0.1:7")));
        assert_eq!(peers.target(ReplicaId(2)), None);
        peers.set(others(&["localhost:8"]), Instant(2));
        assert_eq!(peers.next_look_up(), Instant(2));
        peers.take(look_up(Ok(vec![socket("127.0.0.1:7")])));
        assert_eq!(peers.target(ReplicaId(1)), None);
    }

    /// A result of resolving `localhost:7` for replica 1.
    fn look_up(result: io::Result<Vec<SocketAddr>>) -> LookUp {
        let address = "localhost:7".parse().unwrap();
        LookUp { replica: ReplicaId(1), address, move_on: true, result }
    }

    /// Two replicas each have a name with one good address and one dead one. They find each other again after a network
    /// outage, whatever its length and the phase of their look-ups.
    #[test]
    fn two_that_look_for_each_other_meet() {
        let peer = || Peer {
            address: "name:1".parse().unwrap(),
            named: true,
            target: None,
            unreached: 0,
            asking: false,
            failed: false,
        };
        const SECOND: u32 = 20;
        for (phase, away) in (0..SECOND).flat_map(|phase| (1..200).map(move |away| (phase, away))) {
            let mut peers = [peer(), peer()];
            // Whether each sends to the other's good address.
            let mut good = [true, true];
            let mut met = false;
            for tick in 0..away + 30 * SECOND {
                let network = tick >= away;
                for (id, look_at) in [(0, 0), (1, phase)] {
                    if tick % SECOND != look_at {
                        continue;
                    }
                    let heard = network && good[1 - id];
                    let hears_me = network && good[id];
                    let unreached = Unreached { id: ReplicaId(1), heard };
                    let reached = heard && hears_me;
                    good[id] ^= peers[id].moves_on((!reached).then_some(&unreached));
                }
                met = network && good == [true, true];
            }
            assert!(met, "looking {phase} apart, away for {away}");
        }
    }
}
