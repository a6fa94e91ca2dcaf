//! What a replica counts and measures, for Prometheus and whatever reads its format.

mod comparisons;
mod families;
mod format;
mod queues;
mod resources;
mod security;
mod server;
mod source;
mod tasks;
mod usage;
mod writer;

pub(crate) use server::serve;
