//! What the ring carries on links of a given speed. Time is simulated, so the figures do not depend on the machine.

mod rig;

use ftqueue::testing::PlantedBug;

use self::rig::{Links, Rig, Seen};
use crate::options::{MILLISECOND, SECOND};

type Planted = Option<PlantedBug>;
type Case = (&'static str, fn(Planted));

/// Each panics if a check fails.
pub(crate) const CASES: [Case; 11] = [
    ("fast_links", fast_links),
    ("loss", loss),
    ("heavy_loss", heavy_loss),
    ("slow_links", slow_links),
    ("nine_on_slow_links", nine_on_slow_links),
    ("foreign_queue", foreign_queue),
    ("pauses", pauses),
    ("slow_disk", slow_disk),
    ("overload", overload),
    ("catching_up", catching_up),
    ("stuck_replica", stuck_replica),
];

/// 10 Gbit/s, 100 Mbit/s and 10 Mbit/s.
const FAST: Links = Links { rate: 1_250_000_000, queue: 1 << 20, loss: 0, foreign_queue: 0 };
const MEDIUM: Links = Links { rate: 12_500_000, queue: 250_000, ..FAST };
const SLOW: Links = Links { rate: 1_250_000, queue: 15_000, ..FAST };

pub(crate) fn run(name: &str, planted: Planted) {
    let (_, case) = CASES.into_iter().find(|(other, _)| *other == name).expect("such a case");
    case(planted);
}

#[test]
fn the_ring_uses_what_links_and_disks_can_carry() {
    let fails = |name: &&str| {
        println!("{name}");
        crate::threads::panic_of(|| run(name, None)).is_err()
    };
    assert_eq!(Vec::from_iter(CASES.iter().map(|(name, _)| *name).filter(fails)), [""; 0]);
}

/// Three replicas with clients that push 100 kB, and one that makes small calls.
fn loaded(links: Links, clients: usize, planted: Planted) -> Rig {
    let mut rig = Rig::new(3, links, planted);
    rig.add_clients(clients, 3, 100_000);
    rig.add_clients(1, 1, 0);
    rig
}

/// Runs without a change of view or a failed call, at so many MB/s at least.
fn carries(rig: &mut Rig, time: u64, least: f64) -> Seen {
    let seen = rig.run(time);
    println!("{seen:?}");
    assert!(seen.views == 0 && seen.failed == 0 && seen.megabytes_a_second >= least, "{seen:?}");
    assert_eq!(seen.misjudged, 0, "losses and full queues are no narrow path");
    seen
}

fn fast_links(planted: Planted) {
    let seen = carries(&mut loaded(FAST, 48, planted), SECOND / 2, 130.0);
    assert!(seen.slowest_small_call < 30 * MILLISECOND);
}

fn loss(planted: Planted) {
    carries(&mut loaded(Links { loss: 10, ..FAST }, 48, planted), SECOND, 120.0);
}

fn heavy_loss(planted: Planted) {
    carries(&mut loaded(Links { loss: 200, ..FAST }, 6, planted), 3 * SECOND, 4.0);
}

fn slow_links(planted: Planted) {
    let seen = carries(&mut loaded(SLOW, 12, planted), 10 * SECOND, 1.1);
    assert!(seen.dropped_at_queues * 100 < seen.datagrams * 15);
}

/// The only sender fills its own link, so each of its turns would wait in that queue. It becomes passive, once.
fn nine_on_slow_links(planted: Planted) {
    let mut rig = Rig::new(9, Links { queue: 250_000, ..SLOW }, planted);
    rig.add_clients(1, 1, 500_000);
    let seen = rig.run(10 * SECOND);
    assert_eq!(
        (seen.views, seen.other_turns, seen.failed, seen.misjudged),
        (1, 1, 0, 0),
        "{seen:?}"
    );
    assert!(seen.megabytes_a_second >= 0.09, "{seen:?}");
}

/// As during a TCP transfer that keeps the links' queues full.
fn foreign_queue(planted: Planted) {
    let mut rig = loaded(MEDIUM, 24, planted);
    rig.links.foreign_queue = 10 * MILLISECOND;
    carries(&mut rig, 5 * SECOND, 4.0);
}

/// What a replica has asked for fits its buffer while it is paused.
fn pauses(planted: Planted) {
    let mut rig = loaded(FAST, 48, planted);
    for _ in 0..8 {
        rig.nodes[2].paused_until = rig.now + 5 * MILLISECOND;
        assert_eq!(rig.run(60 * MILLISECOND).dropped_at_buffers, 0);
    }
}

fn slow_disk(planted: Planted) {
    let mut rig = loaded(FAST, 48, planted);
    rig.nodes[2].disk_rate = 10_000_000;
    assert!(carries(&mut rig, 2 * SECOND, 10.0).unwritten < 34 << 20);
}

/// The links would need half a minute for what arrives at once.
fn overload(planted: Planted) {
    let seen = carries(&mut loaded(SLOW, 400, planted), 12 * SECOND, 1.0);
    assert!(seen.refused > 300 && seen.slowest_refusal < 3 * SECOND);
}

/// Replica 2 has just returned from a pause, under full load.
fn far_behind(planted: Planted) -> Rig {
    let mut rig = Rig::new(3, MEDIUM, planted);
    rig.add_clients(24, 2, 100_000);
    rig.nodes[2].paused_until = rig.now + 2 * SECOND;
    rig.run(2 * SECOND);
    assert_eq!(rig.members(), 2);
    rig
}

fn catching_up(planted: Planted) {
    let mut rig = far_behind(planted);
    let seen = rig.run(9 * SECOND);
    println!("{seen:?}");
    assert!(rig.members() == 3 && seen.failed == 0 && seen.megabytes_a_second > 2.0, "{seen:?}");
}

fn stuck_replica(planted: Planted) {
    let mut rig = far_behind(planted);
    rig.run(SECOND);
    rig.nodes[2].is_stuck = true;
    rig.run(2_200 * MILLISECOND);
    carries(&mut rig, SECOND, 15.0);
}
