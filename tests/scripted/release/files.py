"""What can be checked in the files without installing them."""

import hashlib
import re
import zipfile
from pathlib import Path

from checks import Checks
from support import CHECKOUT, Release, bash, objections, run

LINTIAN_ACCEPTS = [
    # The program is static, and has line tables for backtraces.
    "statically-linked-binary", "shared-library-lacks-prerequisites", "unstripped-binary-or-object",
    # The package is not from Debian's archive: it has CHANGELOG.md, no mailbox, and the licence's own notice.
    "no-changelog", "bogus-mail-host", "copyright-without-copyright-notice",
    # deb-systemd-invoke cannot stop the instances of a template.
    "maintainer-script-calls-systemctl",
]


def digest(content):
    return hashlib.sha256(content).hexdigest()


def checksums(checks, release):
    run(*bash(release.block("sha256sum")), cwd=release.folder)
    expected = [release.tarball, release.deb, release.image, release.chart, release.wheel, release.program_wheel, release.page, release.sources]
    expected += [release.macos_archive, release.macos_wheel] if release.has_macos else []
    names = sorted(path.name for path in [*expected, release.npm, release.manual])
    checks.equal("the folder's files", sorted(it.name for it in release.folder.iterdir()), sorted([*names, "SHA256SUMS"]))
    listed = sorted(line[66:] for line in (release.folder / "SHA256SUMS").read_text().splitlines())
    checks.equal("the files with a checksum", listed, names)


def same_program(checks, release):
    Path("tarball").mkdir()
    run("tar", "-xzf", release.tarball, "-C", "tarball", "--strip-components=1")
    run("dpkg-deb", "--extract", release.deb, "deb")
    program = digest(Path("tarball/bin/ftqueue").read_bytes())
    checks.equal("the package has the tarball's program", digest(Path("deb/usr/bin/ftqueue").read_bytes()), program)
    with zipfile.ZipFile(release.program_wheel) as wheel:
        packed = wheel.read(f"ftqueue_bin-{release.version}.data/scripts/ftqueue")
    checks.equal("the wheel has the tarball's program", digest(packed), program)
    checks.equal("the program's version", run("tarball/bin/ftqueue", "--version").split()[1], release.version)


def chart(checks, release):
    values = ["--set", "image.repository=ftqueue,clusterKeySecret=key,trustedNetwork=true"]
    run("helm", "lint", "--strict", release.chart, *values)
    images = set(re.findall(r'image: "(.*)"', run("helm", "template", "ftqueue", release.chart, *values)))
    checks.equal("the chart names the image", images, {f"ftqueue:{release.version}"})


def manual(checks: Checks, release: Release) -> None:
    run("tar", "-xzf", release.manual)
    faults = objections("python3", CHECKOUT / "tests/scripted/manual/built.py", f"ftqueue-manual-{release.version}")
    checks.equal("the manual is whole outside the checkout", faults, 0)


def lintian(checks, release):
    flags = ["--allow-root", "--tag-display-limit=0", "--suppress-tags", ",".join(LINTIAN_ACCEPTS)]
    # Checking all manual pages is slow. installed.py renders them.
    flags += ["--dont-check-part", "documentation/manual"]
    checks.equal("lintian accepts the package", objections("lintian", *flags, release.deb), 0)
