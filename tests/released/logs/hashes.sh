#!/usr/bin/env bash
# Prints the hashes that the state machine of a released commit gives for a file of logs.
#
#     tests/released/logs/hashes.sh COMMIT FILE
#
# It compiles only that state machine, unchanged, with the replay of the working copy.
set -euo pipefail

commit=${1:?a commit}
logs=$(realpath "${2:?a file of logs}")
cd "$(dirname "$0")/../../.."
crate=target/released-logs/$commit
mkdir -p "$crate"
git archive "$commit" Cargo.lock src/model src/core src/test_tools.rs | tar -xC "$crate"
cp -rp src/core/jobs/queue/tests/logs/replay "$crate/src/core/jobs/queue/"
cd "$crate"

echo 'pub(crate) mod replay;' >>src/core/jobs/queue/mod.rs
if ! grep -q ': Self = Self(5);' src/model/types.rs; then
    cat >src/core/jobs/queue/replay/level_5.rs <<'END'
pub(super) fn add_to_answer<Q, E>(_: &Q, _: &E, _: &mut Vec<u8>) {}
pub(super) fn sizes<Q>(_: &Q) -> Option<[u64; 7]> { None }
END
fi
cat >src/main.rs <<'END'
#![allow(warnings)]
mod model;
mod test_tools;
mod core {
    pub(crate) mod blocks;
    pub(crate) mod planted;
    pub(crate) mod jobs {
        pub(crate) mod packed;
        pub(crate) mod queue;
        pub(crate) mod tree;
    }
}

fn main() {
    let file = std::fs::read(std::env::args().nth(1).unwrap()).unwrap();
    for log in core::jobs::queue::replay::read(&file) {
        log.replay().for_each(|line| println!("{line}"));
    }
}
END
cat >Cargo.toml <<'END'
[package]
name = "replay"
edition = "2024"

[workspace]

[features]
default = ["server"]
server = []

[dependencies]
bytes = "1"
flate2 = { version = "1", default-features = false, features = ["zlib-rs"] }
humantime = "2"
ring = "0.17"
tracing = { version = "0.1", default-features = false }
twox-hash = { version = "2", default-features = false, features = ["std", "xxhash3_64", "xxhash3_128"] }
unicode-normalization = "0.1"

[lints.cargo]
unused_dependencies = "allow"

[profile.test]
debug = false
END
cargo run --quiet --profile test --target-dir ../target -- "$logs"
