//! Replicas on links that have a rate and a queue, with receive buffers and disks of a given speed. It keeps no logs, so it can
//! move hundreds of megabytes, which the world with its checks cannot.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use ftqueue::testing::work::{Content, JobOp};
use ftqueue::testing::{
    Body, CallId, ClusterId, ClusterKey, Config, Effect, Event, Incarnation, Instant, IntegerOp,
    MIN_PATH, Operation, PlantedBug, Record, Refusal, Replica, ReplicaId, Seq, ViewNumber,
    is_notice,
};

use crate::options::{MICROSECOND, MILLISECOND, SECOND, SMALL_BUFFER};
use crate::random::Random;
use crate::world::address;

/// What a long and a short datagram take of a receive buffer, in bytes.
const BUFFER_COST: (usize, usize) = (2_304, 960);

/// The network. Each replica has one link out; the way takes 0.5 ms more.
#[derive(Clone, Copy)]
pub(super) struct Links {
    /// In bytes a second.
    pub(super) rate: u64,
    /// How many bytes can wait for a link.
    pub(super) queue: u64,
    /// In thousandths.
    pub(super) loss: u64,
    /// How long others' traffic holds each datagram up.
    pub(super) foreign_queue: u64,
}

/// What happened in a stretch of time.
#[derive(Debug, Default)]
pub(super) struct Seen {
    /// Of answered pushes.
    pub(super) megabytes_a_second: f64,
    pub(super) slowest_small_call: u64,
    pub(super) slowest_refusal: u64,
    pub(super) refused: u64,
    pub(super) failed: u64,
    pub(super) datagrams: u64,
    pub(super) dropped_at_queues: u64,
    pub(super) dropped_at_buffers: u64,
    pub(super) views: u64,
    /// Those of them that only change who takes turns.
    pub(super) other_turns: u64,
    /// Long datagrams that were split or sent without offload, though no path here needs that. Short ones never use offload.
    pub(super) misjudged: u64,
    /// The most bytes that waited for one disk.
    pub(super) unwritten: u64,
}

pub(super) struct Node {
    pub(super) replica: Replica,
    pub(super) paused_until: u64,
    /// In bytes a second.
    pub(super) disk_rate: u64,
    /// Whether long datagrams do not reach it.
    pub(super) is_stuck: bool,
    inbox: Vec<Event>,
    buffered: usize,
    wake_at: u64,
    link_free_at: u64,
    disk_free_at: u64,
    writes: u64,
}

pub(super) struct Rig {
    pub(super) now: u64,
    pub(super) nodes: Vec<Node>,
    pub(super) links: Links,
    random: Random,
    agenda: BTreeMap<(u64, u64), (usize, Event)>,
    counter: u64,
    /// The calls in flight: when each began, and its body's length.
    calls: BTreeMap<CallId, (u64, usize)>,
    /// The latest entries, to compare the logs.
    entries: BTreeMap<(ViewNumber, Seq), Bytes>,
    seen: Seen,
}

impl Rig {
    /// A cluster that serves.
    pub(super) fn new(replicas: u8, links: Links, planted: Option<PlantedBug>) -> Self {
        let key = ClusterKey::new(1, &[7; 32], ClusterId(1));
        let node = |id: u8| {
            let mut config = Config::new(ReplicaId(id), replicas.into()).expect("an odd number");
            (config.planted, config.receive_buffer) = (planted, SMALL_BUFFER);
            // Pushes travel and are answered, but nothing piles up.
            config.limits.bytes = 0;
            Node {
                replica: Replica::new(config, Incarnation(1 << 40), &key, id.into(), Instant(0)),
                paused_until: 0,
                disk_rate: 300_000_000,
                is_stuck: false,
                inbox: Vec::new(),
                buffered: 0,
                wake_at: 0,
                link_free_at: 0,
                disk_free_at: 0,
                writes: 0,
            }
        };
        let mut rig = Self {
            now: 0,
            nodes: (0..replicas).map(node).collect(),
            links,
            random: Random::new(1),
            agenda: BTreeMap::new(),
            counter: 0,
            calls: BTreeMap::new(),
            entries: BTreeMap::new(),
            seen: Seen::default(),
        };
        rig.run(2 * SECOND);
        assert_eq!(rig.members(), usize::from(replicas));
        rig
    }

    /// How many members replica 0's view has.
    pub(super) fn members(&self) -> usize {
        self.nodes[0].replica.view().map_or(0, |view| view.members.len())
    }

    /// Adds clients at the first `origins` replicas. Each pushes bodies of this length without a pause; 0 means small calls.
    pub(super) fn add_clients(&mut self, count: usize, origins: usize, length: usize) {
        (0..count).for_each(|client| self.call(self.now, client % origins, length));
    }

    pub(super) fn run(&mut self, time: u64) -> Seen {
        let views = |rig: &Self| {
            rig.nodes.iter().map(|node| node.replica.counters().views_proposed).sum::<u64>()
        };
        let for_turns = |rig: &Self| {
            rig.nodes
                .iter()
                .map(|node| node.replica.counters().views_proposed_for_turns)
                .sum::<u64>()
        };
        let (until, before) = (self.now + time, (views(self), for_turns(self)));
        while self.now < until {
            self.step();
        }
        let mut seen = std::mem::take(&mut self.seen);
        seen.megabytes_a_second *= SECOND as f64 / time as f64;
        (seen.views, seen.other_turns) = (views(self) - before.0, for_turns(self) - before.1);
        seen
    }

    fn step(&mut self) {
        let wakes = self.nodes.iter().map(|node| node.wake_at.max(node.paused_until));
        let (wake_at, index) = wakes.zip(0_usize..).min().expect("there are replicas");
        let Some(next) = self.agenda.first_entry().filter(|next| next.key().0 <= wake_at) else {
            self.now = wake_at;
            return self.turn(index);
        };
        let ((at, _), (index, event)) = next.remove_entry();
        self.now = at;
        let node = &mut self.nodes[index];
        if let Event::Datagram { bytes, .. } = &event {
            node.buffered += if bytes.len() > 500 { BUFFER_COST.0 } else { BUFFER_COST.1 };
            if node.buffered > SMALL_BUFFER {
                self.seen.dropped_at_buffers += 1;
                return;
            }
        }
        node.inbox.push(event);
        node.wake_at = node.wake_at.min(at + 30 * MICROSECOND);
    }

    fn turn(&mut self, index: usize) {
        let (now, node, mut effects) = (Instant(self.now), &mut self.nodes[index], Vec::new());
        node.buffered = 0;
        let split = node.replica.counters().datagrams_split;
        node.inbox.drain(..).for_each(|event| node.replica.handle(now, event, &mut effects));
        if node.replica.next_timeout() <= now {
            node.replica.handle(now, Event::Timeout, &mut effects);
        }
        node.replica.settle(now, &mut effects);
        node.replica.send(now, &mut effects);
        self.seen.misjudged += node.replica.counters().datagrams_split - split;
        node.wake_at = node.replica.next_timeout().0.max(now.0 + MICROSECOND);
        for effect in effects {
            match effect {
                Effect::Send { to, datagram, offload } => {
                    self.seen.misjudged +=
                        u64::from(!offload && !is_notice(&datagram) && datagram.len() > MIN_PATH);
                    self.send(index, to.index(), datagram);
                }
                Effect::Write(record) => self.write(index, record),
                Effect::Answer { call, result, .. } => self.answer(index, call, result.err()),
                // These runs measure links and the log, so files of bodies take no time. Nobody reads them.
                Effect::StoreBodies(_) => self.schedule(now.0, index, Event::BodiesStored(true)),
                other => panic!("r{index} is too far behind: {other:?}"),
            }
        }
    }

    fn send(&mut self, from: usize, to: usize, bytes: Bytes) {
        let Links { rate, queue, loss, foreign_queue } = self.links;
        let leaves =
            self.nodes[from].link_free_at.max(self.now) + (bytes.len() as u64 + 42) * SECOND / rate;
        self.seen.datagrams += 1;
        if leaves - self.now > queue * SECOND / rate {
            self.seen.dropped_at_queues += 1;
            return;
        }
        self.nodes[from].link_free_at = leaves;
        if !(self.random.per_mille(loss) || self.nodes[to].is_stuck && bytes.len() > 500) {
            self.schedule(
                leaves + MILLISECOND / 2 + foreign_queue,
                to,
                Event::Datagram { from: address(from), bytes },
            );
        }
    }

    fn write(&mut self, index: usize, record: Record) {
        let mut length = 0;
        if let Record::Append(entry) = record
            && let Body::Message { payload, .. } = entry.body
        {
            length = payload.len() as u64;
            let first =
                self.entries.entry((entry.view, entry.seq)).or_insert_with(|| payload.clone());
            assert!(*first == payload, "r{index} has another {}", entry.seq);
            if self.entries.len() > 200 {
                self.entries.pop_first();
            }
        }
        let node = &mut self.nodes[index];
        node.writes += 1;
        node.disk_free_at = node.disk_free_at.max(self.now) + length * SECOND / node.disk_rate;
        self.seen.unwritten =
            self.seen.unwritten.max((node.disk_free_at - self.now) * node.disk_rate / SECOND);
        let (at, writes) = (node.disk_free_at + MILLISECOND / 2, node.writes);
        self.schedule(at, index, Event::Synced { writes });
    }

    fn answer(&mut self, index: usize, call: CallId, refusal: Option<Refusal>) {
        let (began, length) = self.calls.remove(&call).expect("a call is answered once");
        let (seen, took) = (&mut self.seen, self.now - began);
        match refusal {
            None if length == 0 => seen.slowest_small_call = seen.slowest_small_call.max(took),
            None => seen.megabytes_a_second += length as f64 / 1e6,
            Some(Refusal::Backlogged { .. }) => {
                seen.refused += 1;
                seen.slowest_refusal = seen.slowest_refusal.max(took);
            }
            Some(_) => seen.failed += 1,
        }
        let pause = if refusal.is_some() { SECOND } else { 100 * MICROSECOND };
        self.call(self.now + pause, index, length);
    }

    fn call(&mut self, at: u64, node: usize, length: usize) {
        let operation = if length == 0 {
            Operation::new(IntegerOp::Id { label: 1 }, None)
        } else {
            let body = self.random.next().to_le_bytes().repeat(length / 8);
            let items = vec![Content::new(1, Vec::new(), &body)];
            Operation::new(JobOp::Push { queue: "jobs".into(), items }, None)
        };
        // Ids rise with time.
        let call = CallId((at << 16) + self.counter % (1 << 16));
        self.calls.insert(call, (at, length));
        let deadline = Instant(at) + Duration::from_secs(10);
        self.schedule(at, node, Event::Call { call, operation, deadline, wait_until: None });
    }

    fn schedule(&mut self, at: u64, node: usize, event: Event) {
        self.counter += 1;
        self.agenda.insert((at, self.counter), (node, event));
    }
}
