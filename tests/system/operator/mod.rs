//! What an operator has at hand, on real processes: `ftqueue status`, `ftqueue inspect`, `ftqueue backup`, `ftqueue
//! restore`, `--durability async`, metrics, and what becomes of a replica whose disk is full.

mod backup_series;
mod backups;
#[cfg(feature = "planted-bugs")]
mod bugs;
mod contents;
mod differences;
mod disk_full;
mod durability;
mod format_4;
mod format_5;
mod format_6;
mod format_7;
mod held;
mod held_flows;
mod inspect;
mod key_window;
mod logs;
pub(crate) mod metrics;
mod other_cluster;
mod paused_restore;
mod recover;
mod released;
mod replica_count;
mod starts;
mod status;
