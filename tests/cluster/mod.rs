//! Real `ftqueue serve` processes on the loopback, called over gRPC.

mod answer_sizes;
mod attacks;
mod calls;
#[allow(clippy::module_inception, reason = "the benchmarks include this file by itself")]
mod cluster;
mod deadlines;
mod fields;
mod flags;
mod floods;
mod health;
mod hostile;
mod keys;
mod large;
mod names;
mod once;
mod queues;
mod raw;
mod reflection;
mod rivals;
mod stopping;
mod victim;
mod work;

pub(crate) use cluster::*;

/// The sizes of cluster for which what holds for any size is tested.
const SIZES: [usize; 2] = [1, 3];
