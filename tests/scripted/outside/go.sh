#!/usr/bin/env bash
# Generates the gRPC client of examples/go/secure.go, and builds that as FOLDER/bin/secure.
#
#   tests/scripted/outside/go.sh FOLDER
#
# Its libraries are Debian's packages, which are installed if they are missing. No module is downloaded.
set -euo pipefail

root=$(cd "$(dirname "${BASH_SOURCE[0]}")/../../.." && pwd)
source "$root/tests/scripted/harness/install.sh"
work=$(realpath -m "$1")

# Debian's default for golang/protobuf is version 1.3, which cannot read what protoc-gen-go makes.
packages=(golang-google-grpc-dev golang-github-golang-protobuf-1-5-dev
    protobuf-compiler libprotobuf-dev protoc-gen-go protoc-gen-go-grpc)
apt_install "${packages[@]}"
go_install

generate() {
    protoc -I "$root/proto" --go_out="$1" --go-grpc_out="$1" ftqueue/v1/ftqueue.proto ftqueue/v1/queues.proto
}

rm -rf "${work:?}/src" "$work/released"
mkdir -p "$work/src/example" "$work/released"

# Users also generate like this, and go_package must not rename their package.
cd "$work/released"
generate module=example,Mftqueue/v1/ftqueue.proto=example/pb,Mftqueue/v1/queues.proto=example/pb:.
diff <(echo 'package pb') <(grep --no-filename '^package ' pb/*.go | sort -u)

cd "$work/src/example"
cp "$root/examples/go/secure.go" .
generate .
export GO111MODULE=off GOPATH=$work:/usr/share/gocode
go build -o "$work/bin/secure" .
