#!/usr/bin/env bash
# Packs the Debian package from a folder that deploy/release/lay-out.sh made.
#
#   deploy/debian/build.sh LAID_OUT VERSION ARCHITECTURE OUTPUT_FOLDER
set -euo pipefail
umask 022

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
laid_out=$1 version=$2 architecture=$3 output=$(realpath "$4")
package=$(mktemp -d)
trap 'rm -rf "$package"' EXIT
chmod 0755 "$package"
cp --recursive "$laid_out" "$package/usr"
cd "$package"

# /usr/local belongs to the administrator.
sed -i 's|/usr/local/bin/|/usr/bin/|' usr/lib/systemd/system/*.service
mv usr/share/zsh/{site-functions,vendor-completions}
gzip --best --no-name usr/share/man/man1/*.1
doc=usr/share/doc/ftqueue
cat "$here/copyright" "$doc/LICENSE-MIT" >"$doc/copyright"
install -D -m 0644 "$doc/deploy/needrestart.conf" etc/needrestart/conf.d/ftqueue.conf

size=$(du --summarize --apparent-size --block-size=1K usr | cut -f 1)
install -D -m 0755 -t DEBIAN "$here"/{postinst,prerm,postrm}
find etc -type f -printf '/%p\n' >DEBIAN/conffiles
sed "s/@VERSION@/$version/; s/@ARCHITECTURE@/$architecture/; s/@SIZE@/$size/" "$here/control" >DEBIAN/control
find usr -type f -print0 | sort --zero-terminated | xargs -0 md5sum >DEBIAN/md5sums
# Every dpkg reads gzip, and xz would take minutes for the line tables.
dpkg-deb --root-owner-group -Zgzip -z6 --build . "$output" >/dev/null
