#!/usr/bin/env bash
# Builds the manual into target/manual/site. Checks its links, and those in all sources.
#
# Installs mdBook by micromamba. Prints each link that leads nowhere.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
site=${CARGO_TARGET_DIR:-$root/target}/manual/site

python3 "$root/tests/scripted/manual/links.py"
mdbook_install
rm -rf "$site"
python3 "$root/deploy/release/manual.py" "$site"
python3 "$root/tests/scripted/manual/built.py" "$site"
