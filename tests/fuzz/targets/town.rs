//! Real replicas, one of which also lies. They share a clock and a network that keeps the order; every datagram of the
//! liar is sealed again on its way, so that lies pass for its own. After each step every replica is judged.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::net::IpAddr;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use ftqueue::testing::{
    CallId, Config, CopyPosition, Dropped, Effect, Event, Incarnation, Instant, MAX_NUMBER,
    MIN_MAX_DATAGRAM, Notice, Opener, Operation, Readiness, Recovery, Replica, ReplicaId, Sealer,
    Seq, Snapshot, Stored, Stub, ViewNumber, fragment_size, is_notice, keep_piece, open, read_copy,
    seal_notice,
};

use super::files::Files;
use super::plausible::{Plausible, long_push};
use super::{HERE, Reached, key};

/// The most datagrams that a replica sends at a time, whatever it was told: 64 resends of a millisecond's budget, its
/// own window of messages to each other replica, and what it repeats.
const MOST_SENT: usize = 160;
/// The timeout of a call.
const TIMEOUT: Duration = Duration::from_millis(400);
/// How many datagrams are kept to be replayed or changed.
const KEPT: usize = 32;

/// So many bytes of bodies stay in memory.
const LOOSE_BYTES: u64 = 1_000;
/// The largest datagram of the replicas. Lies with its fragments fit into the smallest.
const DATAGRAM: usize = MIN_MAX_DATAGRAM;

/// One replica and what is known of it from outside.
struct Node {
    replica: Replica,
    inbox: Vec<Event>,
    /// Opens exactly what the replica opens.
    spy: Opener,
    promised: ViewNumber,
    /// How far it has delivered, and the digest of what; none within a message.
    delivered: (u64, Option<u64>),
    late_wakes: u32,
    calls: BTreeSet<CallId>,
    writes: u64,
    /// The files of a copy.
    copied: Files,
    /// What its files of bodies would hold.
    bodies: Arc<Mutex<BTreeMap<Stub, Bytes>>>,
}

/// All of them.
pub(super) struct Town {
    now: Instant,
    nodes: Vec<Node>,
    /// Datagrams in flight, with sender and receiver.
    network: VecDeque<(usize, usize, Bytes)>,
    /// Where the liar speaks from.
    liar_at: IpAddr,
    /// What was sent last, by anybody.
    pub(super) sent: VecDeque<Bytes>,
    sealer: Sealer,
    last_call: u64,
    pub(super) reached: Reached,
}

impl Town {
    /// A cluster of replicas that have just started. The last one lies.
    pub(super) fn new(replicas: usize) -> Self {
        let start = |id: u8| {
            let config = Config::new(ReplicaId(id), replicas).expect("an odd number");
            let config = Config { loose_bytes: LOOSE_BYTES, max_datagram: DATAGRAM, ..config };
            let mut replica =
                Replica::new(config, first_incarnation(id), &key(), id.into(), Instant(0));
            let bodies: Arc<Mutex<BTreeMap<Stub, Bytes>>> = Arc::default();
            let files = Arc::clone(&bodies);
            let stored =
                Stored::by(move |stub| files.lock().expect("one thread").contains_key(&stub));
            Recovery::new(&mut replica, stored).finish();
            Node {
                replica,
                inbox: Vec::new(),
                spy: Opener::new(&key(), ReplicaId(id), replicas),
                promised: ViewNumber::NONE,
                delivered: (0, None),
                late_wakes: 0,
                calls: BTreeSet::new(),
                writes: 0,
                copied: Files::default(),
                bodies,
            }
        };
        let nodes: Vec<_> = (0_u8..).take(replicas).map(start).collect();
        let liar = ReplicaId(u8::try_from(replicas - 1).expect("few"));
        Self {
            now: Instant(0),
            nodes,
            network: VecDeque::new(),
            liar_at: address(replicas - 1),
            sent: VecDeque::new(),
            sealer: Sealer::new(&key(), liar, first_incarnation(liar.0)),
            last_call: 0,
            reached: Reached::new(),
        }
    }

    /// Lets the replicas make their first view.
    pub(super) fn form(&mut self) {
        for _ in 0..100 {
            if self.nodes.iter().all(|node| *node.replica.readiness() == Readiness::Ready) {
                return;
            }
            self.pass(Duration::from_millis(10));
        }
        panic!("no view forms");
    }

    /// Lets the replicas agree on a limit, and pushes bodies that go to their files.
    pub(super) fn push_backlog(&mut self) {
        while self.nodes.iter().any(|node| node.replica.service().queues().memory_limit().is_none())
        {
            assert!(self.now < Instant(0) + Duration::from_secs(5), "no limit is agreed on");
            self.pass(Duration::from_millis(25));
        }
        for filling in [0, 200, 1] {
            self.call(0, long_push(filling));
        }
        for _ in 0..3 {
            self.pass(Duration::from_millis(1));
        }
    }

    /// A replica finds all its files of bodies damaged, and asks the others.
    pub(super) fn damage_bodies(&mut self, index: usize) {
        let node = &mut self.nodes[index];
        let damaged = std::mem::take(&mut *node.bodies.lock().expect("one thread"));
        node.inbox.push(Event::BodiesDamaged(damaged.into_keys().collect()));
        self.turn(index);
    }

    /// How many replicas there are.
    pub(super) fn size(&self) -> usize {
        self.nodes.len()
    }

    /// The replica that lies.
    pub(super) fn liar(&self) -> ReplicaId {
        self.sealer.sender()
    }

    /// Its incarnation.
    pub(super) fn incarnation(&self) -> Incarnation {
        self.sealer.incarnation()
    }

    /// What matters to a replica.
    pub(super) fn plausible(&self, node: usize) -> Plausible {
        let replica = &self.nodes[node].replica;
        let (ordered, delivered) = (replica.ordered_through().0, replica.delivered_through().0);
        let locals = self.nodes.iter().map(|node| node.replica.counters().messages_sent);
        let view = replica.view().map_or_else(|| replica.promised(), |view| view.number);
        Plausible {
            incarnations: (0_u8..).take(self.size()).map(first_incarnation).collect(),
            view,
            liar: self.liar(),
            marks: [0, ordered, ordered, delivered].into_iter().chain(locals).collect(),
            stubs: replica.service().queues().stubs().collect(),
            fragment_size: fragment_size(DATAGRAM),
        }
    }

    /// A caller asks a replica.
    pub(super) fn call(&mut self, node: usize, operation: Operation) {
        self.last_call += 1;
        let call = CallId(self.last_call);
        self.nodes[node].calls.insert(call);
        let deadline = self.now + TIMEOUT;
        self.nodes[node].inbox.push(Event::Call { call, operation, deadline, wait_until: None });
        self.turn(node);
    }

    /// Seals a lie.
    pub(super) fn seal(&mut self, body: &[u8]) -> Bytes {
        self.sealer.seal(body)
    }

    /// The sealer of lies.
    pub(super) fn sealer(&mut self) -> &mut Sealer {
        &mut self.sealer
    }

    /// The inside of an authentic datagram of any replica but the first.
    pub(super) fn inside(&self, datagram: &[u8]) -> Option<Bytes> {
        let mut opener = Opener::new(&key(), ReplicaId(0), self.size());
        opener.open(datagram, HERE, |_| false).ok().map(|opened| opened.body)
    }

    /// From now on the liar's lies are of its next incarnation.
    pub(super) fn restart(&mut self) {
        let next = Incarnation(self.sealer.incarnation().0 + 1);
        self.sealer = Sealer::new(&key(), self.liar(), next);
    }

    /// The liar goes on at another address, or is back at its own.
    pub(super) fn move_liar(&mut self) {
        let home = address(self.liar().index());
        self.liar_at = if self.liar_at == home { address(100) } else { home };
    }

    /// The liar says that a replica's id is in use.
    pub(super) fn turn_away(&mut self, node: usize, number: u64) {
        let incarnation = first_incarnation(u8::try_from(node).expect("few"));
        let taken = Notice::Taken { incarnation, number, holder: address(100) };
        let bytes = seal_notice(&mut self.sealer, &taken);
        self.deliver(node, bytes);
    }

    /// The first of the datagrams in flight are lost.
    pub(super) fn lose(&mut self, count: usize) {
        self.network.drain(..count.min(self.network.len()));
    }

    /// A datagram comes to a replica from the liar.
    pub(super) fn deliver(&mut self, node: usize, bytes: Bytes) {
        self.arrive(self.liar_at, node, bytes);
    }

    fn arrive(&mut self, from: IpAddr, node: usize, bytes: Bytes) {
        let Node { spy, inbox, .. } = &mut self.nodes[node];
        if let Err(Dropped::MalformedBody(_)) = open(spy, &bytes, from, |_| false) {
            self.reached.insert("malformed_body");
        }
        inbox.push(Event::Datagram { from, bytes });
        self.turn(node);
    }

    /// Advances time. Datagrams in flight arrive, and so do the answers to them.
    pub(super) fn pass(&mut self, time: Duration) {
        self.now = self.now + time;
        (0..self.size()).for_each(|node| self.turn(node));
        // Answers to answers must end, or the replicas chatter. Five replicas that are told many lies at once ask each other for
        // what does not exist, three times before they back off: 2,283 datagrams were seen.
        for _ in 0..5_000 {
            let Some((from, to, bytes)) = self.network.pop_front() else { return };
            self.now = self.now + Duration::from_micros(5);
            let from = if from == self.liar().index() { self.liar_at } else { address(from) };
            self.arrive(from, to, bytes);
        }
        panic!("the replicas do not come to rest");
    }

    /// A replica handles its events, as in the runtime.
    fn turn(&mut self, index: usize) {
        let (now, node) = (self.now, &mut self.nodes[index]);
        if node.replica.unreadable().is_some() {
            // Its process has ended: a member that lies can make others deliver what no replica can read.
            self.reached.insert("ended by what it cannot read");
            return node.inbox.clear();
        }
        let mut effects = Vec::new();
        for event in std::mem::take(&mut node.inbox) {
            node.replica.handle(now, event, &mut effects);
        }
        if node.replica.next_timeout() <= now {
            node.replica.handle(now, Event::Timeout, &mut effects);
        }
        node.replica.settle(now, &mut effects);
        if node.replica.unreadable().is_some() {
            return;
        }
        let mut sent = Vec::new();
        while let Some(synced) = carry_out(node, &mut effects, &mut sent, &mut self.reached) {
            node.replica.handle(now, synced, &mut effects);
            node.replica.settle(now, &mut effects);
        }
        node.replica.send(now, &mut effects);
        let synced = carry_out(node, &mut effects, &mut sent, &mut self.reached);
        assert!(synced.is_none(), "sending appends nothing");
        assert!(sent.len() <= MOST_SENT, "r{index} sends {} datagrams at a time", sent.len());
        judge(index, node, now);
        for (to, bytes) in sent {
            self.post(index, to, bytes);
        }
    }

    fn post(&mut self, from: usize, to: ReplicaId, bytes: Bytes) {
        let bytes = if from == self.liar().index() && !is_notice(&bytes) {
            let body = self.inside(&bytes).expect("its own datagram");
            self.sealer.seal(&body)
        } else {
            bytes
        };
        if self.sent.len() == KEPT {
            self.sent.pop_front();
        }
        self.sent.push_back(bytes.clone());
        self.network.push_back((from, to.index(), bytes));
    }

    /// What was reached in all.
    pub(super) fn finish(mut self) -> Reached {
        for node in &self.nodes {
            let counted = node.replica.counters().each().filter(|(_, count)| *count > 0);
            self.reached.extend(counted.map(|(name, _)| name));
            if node.replica.service().queues().memory_limit().is_some_and(|memory| memory < 1 << 30)
            {
                self.reached.insert("a limit of the liar");
            }
        }
        self.reached
    }
}

/// Carries out a replica's effects. Returns what became durable.
fn carry_out(
    node: &mut Node,
    effects: &mut Vec<Effect>,
    sent: &mut Vec<(ReplicaId, Bytes)>,
    reached: &mut Reached,
) -> Option<Event> {
    let mut synced = None;
    for effect in effects.drain(..) {
        match effect {
            Effect::Send { to, datagram, .. } => sent.push((to, datagram)),
            // The liar knows.
            Effect::Tell { .. } | Effect::Addresses(_) => {}
            Effect::Write(_) | Effect::Replace(_) | Effect::Rewrite(_) => {
                node.writes += 1;
                synced = Some(Event::Synced { writes: node.writes });
            }
            Effect::ServeCopy { to, request } => {
                reached.insert("pieces served");
                let (at, _) = request.span();
                let at = CopyPosition { offset: at.offset.min(MAX_NUMBER - 7), ..at };
                let pieces = request.answer(at, (at.offset + 7, 1), Bytes::from_static(b"a piece"));
                node.inbox.push(Event::CopyRead { to, pieces });
            }
            Effect::KeepCopied { at, bytes } => {
                keep_piece(&mut node.copied, at.snapshot, (at.segment, at.offset), &bytes)
                    .expect("a file is begun before it goes on");
                node.inbox.push(Event::CopyKept(bytes.len()));
            }
            Effect::StoreBodies(bodies) => {
                assert!(bodies.iter().all(|(stub, body)| stub.matches(body)), "a lie is stored");
                node.bodies.lock().expect("one thread").extend(bodies);
                node.inbox.push(Event::BodiesStored(true));
            }
            Effect::ServeBody { to, stub, nack } => {
                reached.insert("bodies served");
                let body = node.bodies.lock().expect("one thread").get(&stub).cloned();
                node.inbox.push(Event::BodyRead { to, nack, body });
            }
            Effect::CheckBodies => node.inbox.push(Event::BodiesChecked),
            Effect::DiscardBodies(_) => panic!("a replica with room believes a liar's garbage"),
            Effect::Snapshot => panic!("a replica that knows nothing of its disk wants a snapshot"),
            Effect::ReadCopy(copied) => {
                // A liar's files are never a log: a checksum covers all of it.
                let mut state = Snapshot::default();
                let read =
                    read_copy(&mut node.copied, copied.snapshot, &copied.segments, &mut state);
                assert!(read.is_err() || state.delivered_through() == Seq(0), "lies are read");
                reached.insert("copies read");
                node.inbox.push(Event::CopyUnreadable);
            }
            Effect::Waits { .. } => {}
            Effect::Answer { call, result, .. } => {
                assert!(node.calls.remove(&call), "a call is answered once");
                reached.insert(if result.is_ok() { "calls answered" } else { "calls refused" });
            }
        }
    }
    synced
}

/// The invariants that hold whatever a member sends.
fn judge(index: usize, node: &mut Node, now: Instant) {
    let replica = &node.replica;
    let (through, digest) = (replica.delivered_through().0, replica.service().queues().digest());
    let (before, digest_before) = node.delivered;
    assert!(before <= through, "r{index} takes back what it delivered");
    assert!(
        before < through || before == 0 || digest_before.is_none_or(|it| it == digest),
        "r{index} changes queues"
    );
    node.delivered = (through, (!replica.is_within_message()).then_some(digest));

    // This does not check that a majority holds what is delivered. A member that lies can make a view of its own, and tell a
    // replica outside it that anything was delivered.
    assert!(replica.promised() >= node.promised, "r{index} takes a promise back");
    node.promised = replica.promised();

    for (stub, content) in replica.service().queues().bodies().all_loose() {
        assert!(stub.matches(&content.shared()), "r{index} takes a lie for a body");
    }

    let late = replica.next_timeout() <= now;
    node.late_wakes = if late { node.late_wakes + 1 } else { 0 };
    assert!(node.late_wakes < 3, "r{index} wants to be woken in the past");
}

/// The address of a replica.
fn address(index: usize) -> IpAddr {
    IpAddr::from([192, 0, 2, u8::try_from(index).expect("few")])
}

/// The first incarnation of a replica.
fn first_incarnation(id: u8) -> Incarnation {
    Incarnation(100 + u64::from(id))
}
