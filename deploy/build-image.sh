#!/usr/bin/env bash
# Builds the static binary and an image that holds only it and its licence notices.
#
#   deploy/build-image.sh [TAG]                          the tag is `ftqueue` unless given
#   FTQUEUE_BINARY=FILE deploy/build-image.sh [TAG]      packs an existing static binary, of any architecture
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)
tag=${1:-ftqueue}

binary='' architecture=''
source "$root/deploy/static-binary.sh"

# Without a platform the engine takes the binary for one of its own.
engine=$(docker version --format '{{.Server.Arch}}')
architecture=${architecture:-$engine}
platform=
if [ "$architecture" != "$engine" ]; then
    platform=linux/$architecture
    echo "warning: the image is for $platform, like its binary; this engine is for linux/$engine" >&2
fi

context=$(mktemp -d)
trap 'rm -rf "$context"' EXIT
mkdir "$context/data"
cp "$binary" "$context/ftqueue"
# The binary may come from anywhere, with any mode; the user in the image is not its owner.
chmod 0755 "$context/ftqueue"
write_notices "$context/NOTICES"
docker build --quiet ${platform:+--platform "$platform"} --tag "$tag" --file "$root/deploy/Dockerfile" "$context"
