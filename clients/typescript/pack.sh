#!/usr/bin/env bash
# Builds the archive that `npm install` takes, and prints its path. Needs npm, and tsc 5.7 or later.
#
#   clients/typescript/pack.sh FOLDER
set -euo pipefail

package=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
folder=$(realpath "${1:?usage: pack.sh FOLDER}")
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
cd "$scratch"

cp "$package"/{package.json,README.md} "$package"/../../LICENSE-* .
# check.sh checks the types, which needs those of Node.
node "$package/build.mjs" dist
name=$(npm pack --offline --no-update-notifier --loglevel=error)
# The Helm chart has npm's name for it.
archive=$folder/ftqueue-typescript-${name#ftqueue-}
mv "$name" "$archive"
echo "$archive"
