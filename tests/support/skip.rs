//! Tests that need more than an ordinary user has.

use std::io::{Write as _, stderr};

/// Reports that this test cannot run here. Cargo has no such verdict, so `.ci/run` counts these lines as skipped tests.
///
/// # Panics
/// Under CI as root, where every test must run.
pub(crate) fn skip(why: &str) {
    let is_ci = std::env::var("CI").is_ok_and(|value| value == "true");
    assert!(!(is_ci && rustix::process::geteuid().is_root()), "CI must run this test: {why}");
    // Tests hold back what `eprintln!` writes.
    stderr().write_all(format!("NOT RUN: {why}\n").as_bytes()).unwrap();
}
