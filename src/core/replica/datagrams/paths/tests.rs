use std::time::Duration;

use super::*;
use crate::core::messages::wire::{Chunk, ClusterId, ClusterKey, Header, ProbeId, Sealer};
use crate::core::replica::Event;
use crate::model::types::Incarnation;
use crate::test_tools::Random;

const BEST: Mode = Mode { size: 1_400, offload: true };
const TICK: Duration = Duration::from_millis(25);
const SECOND: Duration = Duration::from_secs(1);

/// A path, and a network and a peer that echo its probes.
struct TestPath {
    path: Path,
    now: Instant,
    random: Random,
    /// The largest datagram that passes.
    size: usize,
    /// How many datagrams of a run pass.
    run: usize,
    /// In percent, each way.
    loss: u64,
    replies: bool,
    /// Long datagrams in each tick.
    load: usize,
    arrived: u64,
    probe_bytes: usize,
}

impl TestPath {
    fn new() -> Self {
        let mut path = Path::new(BEST);
        path.meet(Incarnation(1));
        Self {
            path,
            now: Instant(1),
            random: Random::new(1),
            size: usize::MAX,
            run: usize::MAX,
            loss: 0,
            replies: true,
            load: 32,
            arrived: 0,
            probe_bytes: 0,
        }
    }

    fn survives(&mut self) -> bool {
        self.random.below(100) >= self.loss
    }

    /// How many of these datagrams arrive.
    fn carry(&mut self, mode: Mode, count: usize) -> usize {
        let count = if mode.offload { count.min(self.run) } else { count };
        (0..count).filter(|_| mode.size <= self.size && self.survives()).count()
    }

    /// Lets time pass, and returns the mode at its end.
    fn after(&mut self, time: Duration) -> Mode {
        let until = self.now + time;
        while self.now < until {
            self.now = self.now + TICK;
            for Probes { id, mode, count } in self.path.poll(self.now, TICK / 10) {
                self.probe_bytes += count * mode.size.max(62);
                for _ in 0..self.carry(mode, count) {
                    if self.replies && self.survives() {
                        self.path.note_understood(self.path.incarnation().unwrap());
                        self.path.on_echo(id, self.arrived);
                    }
                }
            }
            let mode = self.path.mode();
            (0..self.load).for_each(|_| self.path.note_sent(mode.size));
            self.arrived += self.carry(mode, self.load) as u64;
        }
        self.path.mode()
    }
}

#[test]
fn a_path_that_narrows_is_followed_at_once_and_one_that_widens_soon() {
    let mut line = TestPath::new();
    assert_eq!(line.after(60 * SECOND), BEST);
    for (passes, found) in [(1_399, 1_352), (1_252, 1_232), (1_172, 1_152), (548, 512)] {
        line.size = passes;
        assert_eq!(line.after(SECOND / 2), Mode { size: found, ..BEST });
        assert_eq!(line.after(60 * SECOND), Mode { size: found, ..BEST });
    }
    line.size = 1_400;
    assert_eq!(line.after(17 * SECOND), BEST);
}

#[test]
fn an_idle_path_is_measured_before_it_is_needed() {
    let mut line = TestPath { size: 1_252, load: 0, ..TestPath::new() };
    assert_eq!(line.after(SECOND / 2).size, 1_232);
}

#[test]
fn offload_is_off_while_it_loses_whole_runs_or_their_ends() {
    for (run, size) in [(0, 1_400), (1, 1_400), (16, 1_400), (0, 1_232)] {
        let mut line = TestPath::new();
        line.after(SECOND);
        (line.run, line.size) = (run, size);
        assert_eq!(line.after(SECOND / 2), Mode { size, offload: false });
        assert_eq!(line.after(60 * SECOND), Mode { size, offload: false });
        line.run = usize::MAX;
        assert_eq!(line.after(17 * SECOND), Mode { size, offload: true });
    }
}

#[test]
fn offload_that_loses_a_small_share_of_the_traffic_is_found_by_the_next_search() {
    let mut line = TestPath { run: 4, load: 5, ..TestPath::new() };
    assert!(line.after(5 * SECOND).offload);
    assert!(!line.after(12 * SECOND).offload);
}

#[test]
fn losses_and_cuts_change_nothing() {
    for loss in [5, 20, 100] {
        let mut line = TestPath { load: 2, ..TestPath::new() };
        line.after(SECOND);
        line.loss = loss;
        for _ in 0..4_000 {
            assert_eq!(line.after(TICK), BEST, "at {loss} %");
        }
    }
}

#[test]
fn probes_cost_little_on_an_ordinary_path() {
    for (load, bytes_a_second) in [(0, 250), (32, 3_000)] {
        let mut line = TestPath { load, ..TestPath::new() };
        line.after(100 * SECOND);
        assert!(line.probe_bytes < 100 * bytes_a_second, "{}", line.probe_bytes);
    }
}

#[test]
fn a_restarted_peer_gets_no_parts_until_it_replies() {
    let mut line = TestPath { size: 1_252, ..TestPath::new() };
    line.after(SECOND);
    assert_eq!(line.path.limit(), Some(1_232));
    assert!(line.path.meet(Incarnation(2)));
    line.replies = false;
    line.after(SECOND);
    assert_eq!(line.path.limit(), None);
}

/// Anybody on the network can record a probe, and send it again or to another replica.
#[test]
fn only_a_fresh_probe_for_this_incarnation_is_answered() {
    let key = ClusterKey::new(0, &[1; 32], ClusterId(1));
    let (now, me) = (Instant(1), Member { id: ReplicaId(0), incarnation: Incarnation(7) });
    let mut replica = Replica::new(Config::new(me.id, 3).unwrap(), me.incarnation, &key, 1, now);
    let header = Header {
        sender: ReplicaId(1),
        incarnation: Incarnation(5),
        view: replica.promised,
        promised: replica.promised,
        highest_seq: replica.highest_seq(),
        highest_local: replica.last_local,
    };
    let heartbeat: Chunk = replica.heartbeat(now);
    let mut replies = |bytes: &Bytes| {
        let (from, mut effects) = (IpAddr::from([127, 0, 0, 1]), Vec::new());
        replica.handle(now, Event::Datagram { from, bytes: bytes.clone() }, &mut effects);
        effects.iter().filter(|effect| matches!(effect, Effect::Send { .. })).count()
    };
    let probe = |sealer: &mut Sealer, to| {
        let notice = PathNotice::Probe { id: ProbeId { slot: 0, number: 1 }, length: 1_400 };
        wire::seal_notice(sealer, &Notice::Path { to, notice })
    };
    let sealer = |key, incarnation| Sealer::new(key, header.sender, Incarnation(incarnation));
    let mut peer = sealer(&key, 5);
    assert_eq!(replies(&probe(&mut peer, me)), 0, "the peer was never heard");
    replies(&wire::pack(&mut peer, &header, &[heartbeat], 1_400)[0]);

    let other_key = ClusterKey::new(0, &[2; 32], ClusterId(1));
    assert_eq!(replies(&probe(&mut sealer(&other_key, 5), me)), 0);
    assert_eq!(replies(&probe(&mut sealer(&key, 4), me)), 0);
    assert_eq!(replies(&probe(&mut peer, Member { id: ReplicaId(2), ..me })), 0);
    assert_eq!(replies(&probe(&mut peer, Member { incarnation: Incarnation(6), ..me })), 0);
    let fresh = probe(&mut peer, me);
    assert_eq!([replies(&fresh), replies(&fresh)], [1, 0]);
}
