//! The harness of the system tests. The benchmarks include it too, so nothing here may import from `crate`.

pub(crate) mod backlog;
pub(crate) mod behind;
pub(crate) mod bystander;
pub(crate) mod calls;
pub(crate) mod capacity;
pub(crate) mod cluster;
pub(crate) mod connection;
mod cores;
pub(crate) mod dev_cluster;
pub(crate) mod files;
pub(crate) mod load;
pub(crate) mod long_log;
pub(crate) mod pool;
pub(crate) mod process;
#[allow(dead_code, reason = "shared with the simulator, which uses more of it")]
#[path = "../sim/random.rs"]
pub(crate) mod random;
#[allow(dead_code, reason = "shared with examples/relay.rs, which uses more of it")]
pub(crate) mod relay;
pub(crate) mod scenarios;
pub(crate) mod skip;
pub(crate) mod tmpfs;
pub(crate) mod tool;
