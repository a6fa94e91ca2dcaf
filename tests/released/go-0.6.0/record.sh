#!/usr/bin/env bash
# Writes all.backup again.
#
#   record.sh PROGRAM CHECKOUT    the program ftqueue and the sources of commit 7c10ea0
#
# FTQUEUE_ENDPOINTS must name a new cluster of that program.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
go -C "$2/clients/go" run "$here/main.go" "$here/tasks.go" begin
"$1" backup --force "$here/all.backup"
