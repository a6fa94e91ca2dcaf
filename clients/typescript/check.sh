#!/usr/bin/env bash
# Checks the TypeScript package: lint, types, tests, and its README with the installed archive.
#
#   clients/typescript/check.sh BINARY [TEST FILE…]    BINARY is the program ftqueue
#
# Installs its tools into target/typescript. Ends with `N passed, N failed`. The step `python` checks src/generated.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
FTQUEUE_BINARY=$(realpath "${1:?usage: check.sh BINARY [TEST FILE…]}")
export FTQUEUE_BINARY
shift
if ! command -v micromamba >/dev/null; then
    echo "SKIPPED: it needs micromamba"
    exit 0
fi
source "$root/clients/typescript/install.sh"
cd "$root/clients/typescript"
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

# Debian's own build of Node has @types/node. It is only unpacked, because another Node may be installed.
if [ ! -d node_modules/@types/node ]; then
    apt-get update -qq
    version=$(apt-cache madison nodejs | awk '/dfsg/ && !found++ { print $3 }')
    (cd "$scratch" && apt-get download -qq "nodejs=$version" && dpkg-deb --extract ./*.deb nodejs)
    mkdir -p node_modules
    cp -r "$scratch/nodejs/usr/share/nodejs/@types" node_modules
fi

# Users' tools, which the package must work with. Debian's Jest can be installed only with Debian's Node.
export OLD_TOOLS=${node_tools:?}/../old DEBIAN_NODE=$node_tools/../debian/usr/share/nodejs
conda_install "$OLD_TOOLS" nodejs=18 esbuild=0.28.0
if [ ! -f "$node_tools/../debian/installed" ]; then
    apt-get update -qq
    mapfile -t jest < <(apt-cache depends --recurse --important jest | grep -E '^(jest$|node-)')
    apt_unpack "$node_tools/../debian" "${jest[@]}"
fi

passed=0
failed=0
check() {
    if "$@"; then passed=$((passed + 1)); else failed=$((failed + 1)) && echo "FAILED: $*"; fi
}

run_tests() {
    node --test --test-reporter=spec --test-concurrency=3 --test-timeout=500000 --test-force-exit "${@:-tests/*.test.ts}" |
        tee "$scratch/output"
}

# The oldest Node that the package supports, and the newest. These tests cover what depends on Node's version:
# HTTP/2 and TLS, the second thread, promise hooks, the inspector, and signals.
other_node() (
    conda_install "$node_tools/../node-$1" "nodejs=$1" || exit
    PATH=$node_tools/../node-$1/bin:$PATH
    local names=("TLS checks the name" "ends only one worker" "keeps its shutdown timeout" "loads a preload")
    node --experimental-strip-types --test --test-reporter=tap --test-timeout=500000 --test-force-exit \
        "${names[@]/#/--test-name-pattern=}" tests/{client,blocks}.test.ts >"$scratch/other" &&
        for name in "${names[@]}"; do grep -q "^ *ok .*$name" "$scratch/other" || { echo "no test: $name" && exit 1; }; done && exit
    cat "$scratch/other"
    exit 1
)

check biome ci --colors=off --error-on-warnings
check tsc --noEmit
check tsc --project tests
check run_tests "$@"
if [ $# = 0 ]; then
    for version in 22.12.0 26.10.0; do check other_node "$version"; done
fi

echo "$((passed + $(grep -c '^✔' "$scratch/output" || true))) passed, $failed failed"
[ "$failed" = 0 ]
