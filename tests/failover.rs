//! Real clusters that lose a replica under load: the system tests that are quick also without optimisation.

#[allow(dead_code, unused_imports, reason = "the other system tests use the rest of the harness")]
mod support;

use support::{calls, cluster, load, tool};

#[path = "system/survive"]
mod survive {
    mod client;
    mod kills;
    mod rounds;
    mod stops;
}
