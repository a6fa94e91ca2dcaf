"""The notices in each file that has the program, and the sources that glibc's licence asks for."""

import re
import runpy
import tomllib
import zipfile
from pathlib import Path

from checks import Checks
from support import CHECKOUT, Release, run

NOTICES = Path("tarball/share/doc/ftqueue/NOTICES")


def notices(checks: Checks, release: Release) -> None:
    text = NOTICES.read_text()
    # The program's messages for panics have the paths of the crates that it really contains.
    paths = re.findall(rb"/registry/src/[\w.-]+/([\w-]+?)-(\d+\.\d+\.[\w.+-]+)/", Path("tarball/bin/ftqueue").read_bytes())
    crates = {b" ".join(it).decode() for it in paths}
    checks.true("the program names its crates", len(crates) > 50, crates)
    checks.equal("crates without a notice", [it for it in crates if f"\n{it} (" not in text], [])
    for words in ["GNU LESSER GENERAL PUBLIC LICENSE", "The Rust Project Developers", "Tokio Contributors", "third_party/fiat/LICENSE"]:
        checks.true(f"the notices have {words}", words in text)
    checks.true("the package has the notices", Path("deb/usr/share/doc/ftqueue/NOTICES").read_text() == text)
    with zipfile.ZipFile(release.program_wheel) as wheel:
        checks.true("the wheel has the notices", [wheel.read(it).decode() for it in wheel.namelist() if "NOTICES" in it] == [text])


def sources(checks: Checks, release: Release) -> None:
    folder = Path("sources")
    folder.mkdir()
    run("tar", "-xzf", release.sources, "-C", folder, "--strip-components=1")
    (version,) = re.findall(r"libc6-dev (\S+)\.\n", NOTICES.read_text())
    checks.equal("glibc's sources have the notices' version", (folder / "glibc/debian/changelog").read_text().split()[1], f"({version})")
    for pattern in ["glibc/glibc-*.tar.*", "src/main.rs", "deploy/build-binary.sh", "docs/reference/licences.md"]:
        checks.true(f"the sources have {pattern}", any(folder.glob(pattern)))
    locked = tomllib.loads((folder / "Cargo.lock").read_text())["package"]
    checks.equal("the sources have each crate", len(list(folder.glob("vendor/*/Cargo.toml"))), len(locked) - 1)
    settings = tomllib.loads((folder / ".cargo/config.toml").read_text())
    checks.equal("cargo uses those crates", settings["source"]["vendored-sources"], {"directory": "vendor"})


def refusals(checks: Checks, _release: Release) -> None:
    of_crates = runpy.run_path(str(CHECKOUT / "deploy/release/notices.py"))["of_crates"]
    Path("crate").mkdir()
    for licence, words in [
        ("GPL-3.0-only", "more than a notice"),
        ("(MIT OR ISC) AND MPL-2.0", "more than a notice"),
        (None, "more than a notice"),
        ("MIT OR GPL-3.0-only", "no licence file"),
    ]:
        try:
            said = str(list(of_crates([{"name": "new", "version": "1.0.0", "license": licence, "manifest_path": "crate/Cargo.toml"}])))
        except SystemExit as refusal:
            said = str(refusal)
        checks.true(f"an empty crate under {licence} stops the release", words in said, said)
