//! Programs that use the Rust client.
//!
//! Each `release_*` file uses all that its release made public. The test is that it compiles. Never adapt one to a change.

mod jobs;
#[allow(dead_code, reason = "it only has to compile")]
mod release_0_1;
#[allow(dead_code, reason = "it only has to compile")]
mod release_0_2;
#[allow(dead_code, reason = "it only has to compile")]
mod release_0_3;
