# Sourced by the relay's tests and its benchmark, once they have set $root. Sets $work, which has the venv.
# shellcheck shell=bash

source "${root:?}/tests/scripted/harness/install.sh"
work=$(realpath -m "${CARGO_TARGET_DIR:-$root/target}/relay")
export PYTHONPATH=$PYTHONPATH:$root/tests/scripted/relay

apt_install postgresql pgbouncer
venv_install "$work/venv" "$root/tests/scripted/relay/requirements.txt"
go_install
