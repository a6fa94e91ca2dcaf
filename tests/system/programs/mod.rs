//! Programs that use the Rust client, and what the last release has promised to programs and scripts.

mod jobs;
mod surface;
#[allow(dead_code, reason = "it only has to compile")]
mod types;
