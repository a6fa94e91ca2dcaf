# Sourced by the scripts of this folder: installs a browser, and Python packages into $work/venv.
# shellcheck shell=bash

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
here=$root/tests/scripted/console
target=${CARGO_TARGET_DIR:-$root/target}
work=$target/console

command -v chromium >/dev/null || apt_install chromium fonts-inter fonts-dejavu-core
venv_install "$work/venv" "$here/requirements.txt"
