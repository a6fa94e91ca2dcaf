#!/usr/bin/env bash
# Lays out the program and its files in a new folder, as they belong below /usr/local.
#
#   deploy/release/lay-out.sh BINARY NOTICES FOLDER
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../.." && pwd)
binary=$1 notices=$2 folder=$3
share=$folder/share

install -D -m 0755 "$binary" "$folder/bin/ftqueue"
install -D -m 0644 -t "$folder/lib/systemd/system" "$root"/deploy/systemd/*.service
install -D -m 0644 "$root/deploy/systemd/ftqueue.sysusers" "$folder/lib/sysusers.d/ftqueue.conf"

mkdir -p "$share"/{bash-completion/completions,zsh/site-functions,fish/vendor_completions.d,man/man1}
"$binary" completions bash >"$share/bash-completion/completions/ftqueue"
"$binary" completions zsh >"$share/zsh/site-functions/_ftqueue"
"$binary" completions fish >"$share/fish/vendor_completions.d/ftqueue.fish"
"$binary" manual "$share/man/man1" >/dev/null

# The pages keep their folders, so that the links between them work.
doc=$share/doc/ftqueue
install -D -m 0644 -t "$doc" "$root"/{LICENSE-MIT,LICENSE-APACHE,README.md,CHANGELOG.md}
install -m 0644 "$notices" "$doc/NOTICES"
install -D -m 0644 -t "$doc/deploy" "$root"/deploy/{alerts.yml,grafana.json,systemd/needrestart.conf}
cp --recursive --no-preserve=mode "$root/docs" "$root/proto" "$doc"
