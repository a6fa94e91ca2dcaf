//! Secured clusters of real processes on loopback: TLS, callers and their rights, and files that change under load.

mod audit;
mod authorities;
mod certificates;
mod changes;
mod commands;
mod connect;
mod connections;
mod flows;
mod forgotten;
mod holder;
mod incidents;
pub(crate) mod line;
#[cfg(linux_calls)]
mod mounts;
mod moves;
mod new_callers;
mod pki;
mod recipes;
mod results;
mod rights;
mod signatures;
mod signer;
pub(crate) mod site;
mod table;
mod text;
mod topics;
