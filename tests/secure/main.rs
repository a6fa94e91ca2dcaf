//! Secured clusters of real processes on loopback: TLS, callers and their rights, and files that change under load.

mod certificates;
mod changes;
#[allow(dead_code, reason = "shared with the tests of calm clusters, which use more of it")]
#[path = "../cluster/cluster.rs"]
mod cluster;
mod commands;
mod connections;
mod line;
mod load;
mod pki;
mod rights;
mod site;
mod table;
mod text;
#[allow(dead_code, reason = "shared with the tests for operators, which use more of it")]
#[path = "../operator/tool.rs"]
mod tool;
