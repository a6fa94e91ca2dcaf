# Sourced by the suites that run TypeScript, once they have set $root. Puts Node and its tools on PATH, and builds dist/.
# shellcheck shell=bash

source "${root:?}/tests/scripted/harness/install.sh"

node_tools=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/typescript/tools")
conda_install "$node_tools" nodejs=22.22.3 biome=2.4.10 typescript=5.9.3
# The `tsc` in bin/ works only in an activated environment.
export PATH=$node_tools/lib/node_modules/typescript/bin:$node_tools/bin:$PATH

node "$root/clients/typescript/build.mjs" "$root/clients/typescript/dist"
