#!/usr/bin/env bash
# Checks examples/ruby: its linter, and its worker through faults and in a Python flow.
#
#   tests/scripted/ruby/run.sh BINARY [ARGUMENT OF PYTEST…]
#
# Installs Debian's Ruby, and the rest into target/ruby. Ends with `N passed, N failed`.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/ruby")
FTQUEUE_BINARY=$(realpath "${1:?usage: run.sh BINARY}")
shift
export FTQUEUE_BINARY RUBYLIB=$work/stubs

apt_install ruby ruby-grpc ruby-grpc-tools ruby-google-protobuf libprotobuf-dev rubocop
mkdir -p "$RUBYLIB"
grpc_tools_ruby_protoc -I "$root/proto" -I /usr/include --ruby_out="$RUBYLIB" --grpc_out="$RUBYLIB" ftqueue/v1/{ftqueue,queues}.proto
cd "$root/tests/scripted/ruby"
venv_install "$work/venv" requirements.txt

code=0
"$work/venv/bin/pytest" -p no:cacheprovider --quiet --tb=short -rfEp "$@" | tee "$work/output" || code=$?
echo "$(grep -c '^PASSED ' "$work/output") passed, $(grep -cE '^(FAILED|ERROR) ' "$work/output") failed"
exit "$code"
