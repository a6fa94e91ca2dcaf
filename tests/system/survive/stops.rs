//! Replicas that are told to stop (SIGTERM) and started again, one after the other, as an upgrade does.

use super::rounds::{others, rounds};
use crate::calls::Call;
use crate::cluster::Cluster;
use crate::load::{Load, now, tell};

const SIZE: usize = 3;

/// The others refuse nothing, and every caller learns what became of its call. The pause depends on the machine, so it
/// is only printed: the simulator's story `21-leave` shows that nobody waits for a timeout.
#[tokio::test]
async fn a_rolling_restart_leaves_no_call_unknown() {
    let mut cluster = Cluster::start(SIZE).await;
    let mut load = Load::start(&cluster).await;
    let mut stops = Vec::new();
    for _ in 0..rounds() {
        for id in cluster.all() {
            let told = now();
            cluster.replicas[id].stop().await;
            load.goes_on(&others(SIZE, id)).await;
            cluster.replicas[id].start();
            load.goes_on(&cluster.all()).await;
            stops.push((id, told, now()));
        }
    }
    let calls = load.end(&cluster).await;
    let mut pauses = Vec::new();
    for (id, told, back) in stops {
        for other in others(SIZE, id) {
            pauses.push(calls.longest_pause(other, told, back) as f64 / 1e6);
            let refused = calls.within(other, told, back).find(|call| call.error.is_some());
            assert!(refused.is_none(), "while r{id} stopped r{other} refused {refused:?}");
        }
    }
    pauses.sort_by(f64::total_cmp);
    let (usual, longest) = (pauses[pauses.len() / 2], pauses[pauses.len() - 1]);
    tell(&format!("a stop pauses the others for {usual:.0} ms, at most {longest:.0} ms"));
    // The one that stops refuses calls; at once, and surely.
    let unknown =
        |call: &&Call| call.error.as_ref().is_some_and(|error| error.outcome == "unknown");
    let unknown: Vec<_> = calls.0.iter().filter(unknown).collect();
    assert!(unknown.is_empty(), "{unknown:?}");
}
