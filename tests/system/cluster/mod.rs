//! Real `ftqueue serve` processes on the loopback, called over gRPC.

mod answer_sizes;
mod attacks;
mod calls;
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
mod terms;
mod timing;
mod victim;
pub(crate) mod work;

// The tests find the harness's clusters under this module's name.
pub(crate) use crate::support::cluster::*;

/// The sizes of cluster for which what holds for any size is tested.
const SIZES: [usize; 2] = [1, 3];
