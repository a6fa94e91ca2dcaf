//! Secured clusters of real processes on loopback: TLS, callers and their rights, and files that change under load.

mod certificates;
mod changes;
mod commands;
mod connections;
mod line;
mod load;
mod pki;
mod rights;
mod site;
mod table;
mod text;
