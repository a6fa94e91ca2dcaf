//! Replicas that talk with each other, two of which were given one id.

use super::*;
use crate::core::config::Config;
use crate::core::messages::entry::Record;
use crate::core::messages::event::{Event, Readiness};
use crate::core::messages::wire::{ClusterId, ClusterKey};
use crate::model::types::ViewNumber;

const MILLISECOND: Duration = Duration::from_millis(1);

/// A running replica.
struct Node {
    replica: Replica,
    address: IpAddr,
    inbox: Vec<Event>,
    /// What it wrote, and how many of those records are from before this incarnation.
    disk: Vec<Record>,
    before: usize,
}

/// Replicas on a network on which a datagram takes a millisecond.
struct Town {
    now: Instant,
    nodes: Vec<Node>,
    /// Which node the others find by an id.
    found: [usize; 3],
    /// When some replica was told that its id is in use.
    told: Vec<Instant>,
}

impl Town {
    /// Three replicas that serve.
    fn new() -> Self {
        let mut town =
            Self { now: Instant(1), nodes: Vec::new(), found: [0, 1, 2], told: Vec::new() };
        for id in 0..3 {
            town.start(id, 1);
        }
        town.until(Duration::from_secs(2), |town| {
            (0..3).all(|node| *town.nodes[node].replica.readiness() == Readiness::Ready)
        });
        town
    }

    /// Starts a replica with a new disk at an address of its own; gives which node it is.
    fn start(&mut self, id: u8, incarnation: u64) -> usize {
        let node = self.nodes.len();
        let address = IpAddr::from([192, 0, 2, u8::try_from(node).unwrap()]);
        let replica = self.replica(id, incarnation);
        self.nodes.push(Node { replica, address, inbox: Vec::new(), disk: Vec::new(), before: 0 });
        node
    }

    fn replica(&self, id: u8, incarnation: u64) -> Replica {
        let config = Config::new(ReplicaId(id), 3).unwrap();
        let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
        Replica::new(
            config,
            Incarnation(incarnation),
            &key,
            incarnation << 8 | u64::from(id),
            self.now,
        )
    }

    /// A node's process ends and starts again where it was.
    fn restart(&mut self, node: usize, incarnation: u64) {
        let mut replica = self.replica(self.nodes[node].replica.me.id.0, incarnation);
        let node = &mut self.nodes[node];
        node.disk.iter().for_each(|record| replica.replay(record.clone()));
        (node.replica, node.before) = (replica, node.disk.len());
        node.inbox.clear();
    }

    /// A node's process ends, and `successor` replaces it.
    fn end(&mut self, node: usize, successor: usize) {
        let id = self.nodes[node].replica.me.id;
        self.nodes[node].address = IpAddr::from([0, 0, 0, 0]);
        self.found[id.index()] = successor;
    }

    fn pass(&mut self, time: Duration) {
        let end = self.now + time;
        while self.now < end {
            self.now = self.now + MILLISECOND;
            let mut sent = Vec::new();
            for node in self.nodes.iter_mut().filter(|node| node.runs()) {
                sent.extend(node.turn(self.now));
            }
            for (from, effect) in sent {
                let (to, bytes) = match effect {
                    Effect::Send { to, datagram, .. } => (self.found[to.index()], datagram),
                    Effect::Tell { address, datagram, .. } => {
                        self.told.push(self.now);
                        let at = self.nodes.iter().position(|node| node.address == address);
                        (at.expect("it has just spoken"), datagram)
                    }
                    // Nobody here has storage that could be copied or checked.
                    Effect::ServeCopy { .. } | Effect::CheckBodies => continue,
                    other => panic!("{other:?}"),
                };
                if self.nodes[to].runs() {
                    self.nodes[to].inbox.push(Event::Datagram { from, bytes });
                }
            }
        }
    }

    fn until(&mut self, most: Duration, reached: impl Fn(&Self) -> bool) {
        let end = self.now + most;
        while !reached(self) {
            let why: Vec<_> = self.nodes.iter().map(|node| node.replica.readiness()).collect();
            assert!(self.now < end, "{why:?}");
            self.pass(MILLISECOND);
        }
    }

    fn is_member(&self, node: usize) -> bool {
        self.view(node) != ViewNumber::NONE
            && *self.nodes[node].replica.readiness() == Readiness::Ready
    }

    fn view(&self, node: usize) -> ViewNumber {
        self.nodes[node].replica.status.view_number()
    }

    /// In which incarnation the first replica is known to the other two.
    fn incarnations(&self) -> [Option<u64>; 2] {
        [1, 2].map(|node| {
            let incarnation = self.nodes[node].replica.peers.incarnation_of(ReplicaId(0));
            incarnation.map(|incarnation| incarnation.0)
        })
    }

    fn why_not(&self, node: usize) -> &str {
        match self.nodes[node].replica.readiness() {
            Readiness::NotReady(_, why) => why,
            Readiness::Ready => "",
        }
    }
}

impl Node {
    fn runs(&self) -> bool {
        !self.address.is_unspecified()
    }

    /// Handles the waiting events. Returns what is sent, with its sender's address. All writes are durable at once.
    fn turn(&mut self, now: Instant) -> Vec<(IpAddr, Effect)> {
        let (replica, mut effects, mut sent) = (&mut self.replica, Vec::new(), Vec::new());
        for event in std::mem::take(&mut self.inbox) {
            replica.handle(now, event, &mut effects);
        }
        if replica.next_timeout() <= now {
            replica.handle(now, Event::Timeout, &mut effects);
        }
        loop {
            replica.settle(now, &mut effects);
            let written = self.disk.len();
            for effect in effects.drain(..) {
                match effect {
                    Effect::Write(record) => self.disk.push(record),
                    other => sent.push(other),
                }
            }
            if self.disk.len() == written {
                break;
            }
            let writes = (self.disk.len() - self.before) as u64;
            replica.handle(now, Event::Synced { writes }, &mut effects);
        }
        replica.send(now, &mut effects);
        sent.append(&mut effects);
        sent.into_iter().map(|effect| (self.address, effect)).collect()
    }
}

#[test]
fn the_second_one_waits_until_the_first_is_gone() {
    let mut town = Town::new();
    let view = town.view(0);
    let second = town.start(0, 9);
    let started = town.now;
    town.until(Duration::from_millis(100), |town| !town.told.is_empty());
    town.pass(Duration::from_secs(5));

    // It says which replica has its id. The others ignore it, and it asks only seldom.
    assert!(town.why_not(second).starts_with("the replica at 192.0.2.0 has the same id, 0: give"));
    assert_eq!(town.nodes[second].replica.counters().datagrams_accepted, 0);
    let told = town.told.len() as u64;
    assert!(told <= 2 * (1 + town.now.since(started).as_secs()), "told {told} times");
    assert!((0..3).all(|node| town.is_member(node) && town.view(node) == view));

    // A replica that has just started does not know which of the two came first.
    town.restart(2, 2);
    town.pass(Duration::from_secs(12));
    assert!((0..3).all(|node| town.is_member(node)), "{}", town.why_not(2));
    assert_eq!(town.nodes[0].replica.outlived_by(), None);
    assert!(town.why_not(second).starts_with("the replica at 192.0.2.0"));

    // The rival does not replace a holder that merely restarts.
    town.restart(0, 10);
    town.pass(Duration::from_secs(3));
    assert!((0..3).all(|node| town.is_member(node)), "{}", town.why_not(0));

    let gone = town.now;
    town.end(0, second);
    let outlived = |town: &Town| town.nodes[second].replica.outlived_by();
    town.until(Duration::from_secs(20), |town| outlived(town).is_some());
    assert!(town.now.since(gone) > FREE_AFTER - KNOCK_EACH);
    // The holder began another incarnation meanwhile. So the rival's process ends, and starts with a higher one.
    assert_eq!(outlived(&town), Some(Incarnation(10)));
    town.restart(second, 11);
    town.until(Duration::from_secs(1), |town| town.incarnations() == [Some(11); 2]);
    town.pass(Duration::from_secs(1));
    // It had a disk of its own, which does not belong to this cluster.
    assert!(town.why_not(second).starts_with("its disk was lost"), "{}", town.why_not(second));
}

#[test]
fn one_that_comes_back_elsewhere_waits_for_the_silence_limit_at_most() {
    let mut town = Town::new();
    town.end(0, 3);
    let back = town.start(0, 2);
    town.nodes[back].disk = town.nodes[0].disk.clone();
    town.restart(back, 2);
    let silence = town.nodes[1].replica.config.silence;
    town.pass(silence - Duration::from_millis(50));
    assert_eq!(town.incarnations(), [Some(1); 2]);
    town.pass(Duration::from_millis(100));
    assert_eq!(town.incarnations(), [Some(2); 2]);
    town.until(Duration::from_secs(2), |town| town.is_member(back));
    assert_eq!(town.told, []);
}

/// Otherwise, anybody who can record the replicas' traffic could keep one out for good.
#[test]
fn an_answer_counts_once_and_for_one_incarnation() {
    let mut town = Town::new();
    let second = town.start(0, 9);
    town.pass(Duration::from_millis(1));
    let taken = |town: &mut Town, incarnation, number| {
        let (incarnation, holder) = (Incarnation(incarnation), IpAddr::from([192, 0, 2, 0]));
        let notice = Notice::Taken { incarnation, number, holder };
        let bytes = crate::core::messages::wire::seal_notice(
            &mut town.nodes[1].replica.datagrams.sealer,
            &notice,
        );
        let (now, replica) = (town.now, &mut town.nodes[second].replica);
        replica.on_notice(now, holder, &bytes, &mut Vec::new());
        replica.datagrams.rivals.holder.take().is_some()
    };
    let sealed = town.nodes[second].replica.datagrams.sealer.sealed();
    assert!(sealed > 0);
    assert!(!taken(&mut town, 8, sealed));
    assert!(!taken(&mut town, 9, sealed + 1));
    assert!(taken(&mut town, 9, sealed));
    assert!(!taken(&mut town, 9, sealed));
}

#[test]
fn a_member_of_a_view_stays_one_whoever_says_that_its_id_is_in_use() {
    let mut town = Town::new();
    let now = town.now;
    town.nodes[0].replica.on_id_in_use(now, IpAddr::from([192, 0, 2, 9]));
    assert!(town.is_member(0));
}

#[test]
fn only_so_many_are_told_apart() {
    let mut rivals = Rivals::default();
    for incarnation in 1..100 {
        let rival = Rival { id: ReplicaId(0), incarnation: Incarnation(incarnation), number: 1 };
        let refused = rivals.refuse(Instant(incarnation), &rival, 60);
        assert_eq!((refused.since, refused.bytes), (Instant(incarnation), 60));
    }
    assert_eq!(rivals.refused.len(), MOST_RIVALS);
    let last = Rival { id: ReplicaId(0), incarnation: Incarnation(99), number: 2 };
    assert_eq!(rivals.refuse(Instant(100), &last, 60).bytes, 120);
}
