//! Which faults a test repeats, and how often.

/// How often a test does what it does.
pub(super) fn rounds() -> usize {
    let set = std::env::var("FTQ_ROUNDS").ok();
    let is_full = std::env::var("FTQ_FULL").is_ok_and(|full| full == "1");
    set.map_or(if is_full { 2 } else { 1 }, |rounds| {
        rounds.parse().expect("FTQ_ROUNDS is a number")
    })
}

/// The replicas of a cluster but for one.
pub(super) fn others(size: usize, but: usize) -> Vec<usize> {
    (0..size).filter(|id| *id != but).collect()
}
