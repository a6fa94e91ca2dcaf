"""The files for macOS. Their program cannot run here, so this checks what macOS and pip would look at."""

import os
import runpy
import tarfile
import zipfile
from pathlib import Path

from checks import Checks
from support import CHECKOUT, OLDEST_MACOS, Release, attempt, run

Program = runpy.run_path(str(CHECKOUT / "deploy/release/macho.py"))["Program"]
# Each Mac has these.
SYSTEM_LIBRARIES = {"/usr/lib/libSystem.B.dylib", "/usr/lib/libiconv.2.dylib", "/usr/lib/libcharset.1.dylib"}
PROGRAM, NOTICES = Path("macos/bin/ftqueue"), Path("macos/share/doc/ftqueue/NOTICES")


def archive(checks: Checks, release: Release) -> None:
    Path("macos").mkdir()
    run("bash", "-ec", release.block("macos-arm64").replace("~/.local", str(Path("macos").resolve())), cwd=release.folder)
    checks.true("the archive's program is executable", os.access(PROGRAM, os.X_OK))
    with tarfile.open(release.macos_archive) as mac, tarfile.open(release.tarball) as linux:
        ours, theirs = ({name.partition("/")[2] for name in it.getnames()} for it in (mac, linux))
    checks.equal("it has Linux's files but those of systemd", ours, {it for it in theirs if not it.startswith("lib")})
    checks.equal("no two names differ only in case", len({it.lower() for it in ours}), len(ours))
    text = NOTICES.read_text()
    for words in ["The Rust Project Developers", "Tokio Contributors", "Zig contributors"]:
        checks.true(f"the notices for macOS have {words}", words in text)
    checks.true("the notices for macOS claim no glibc", "libc6-dev" not in text)


def program(checks: Checks, release: Release) -> None:
    found, content = Program(PROGRAM), PROGRAM.read_bytes()
    checks.equal("the oldest macOS", found.oldest_macos, (OLDEST_MACOS, 0))
    checks.true("the page names that macOS", f"macOS {OLDEST_MACOS} " in release.page.read_text())
    checks.true("it links libSystem", "/usr/lib/libSystem.B.dylib" in found.libraries(), found.libraries())
    checks.equal("libraries that a Mac lacks", set(found.libraries()) - SYSTEM_LIBRARIES, set())
    checks.equal("libraries that it links twice, which macOS refuses", len(found.libraries()), len(set(found.libraries())))
    checks.true("it has a valid ad-hoc signature", found.is_signed_ad_hoc())
    middle = len(content) // 2
    Path("damaged").write_bytes(content[:middle] + bytes([content[middle] ^ 1]) + content[middle + 1 :])
    checks.true("a changed byte breaks the signature", not Program(Path("damaged")).is_signed_ad_hoc())


def wheel(checks: Checks, release: Release) -> None:
    name = f"ftqueue_bin-{release.version}"
    with zipfile.ZipFile(release.macos_wheel) as packed:
        script = packed.getinfo(f"{name}.data/scripts/ftqueue")
        checks.true("the wheel has the archive's program", packed.read(script) == PROGRAM.read_bytes())
        checks.equal("its mode", script.external_attr >> 16 & 0o777, 0o755)
        checks.true("its notices", packed.read(f"{name}.dist-info/extra_metadata/NOTICES") == NOTICES.read_bytes())
        tags = [it for it in packed.read(f"{name}.dist-info/WHEEL").decode().splitlines() if it.startswith("Tag:")]
    checks.equal("its tags", tags, [f"Tag: py3-none-macosx_{OLDEST_MACOS}_0_arm64"])
    download = ["ftqueue-venv/bin/pip", "download", "--no-index", "--no-deps", "--find-links", release.folder, "ftqueue-bin"]
    for platform, fits in [("26_0_arm64", True), (f"{OLDEST_MACOS - 1}_0_arm64", False), ("26_0_x86_64", False)]:
        checks.equal(f"pip takes it for {platform}", attempt(*download, f"--platform=macosx_{platform}").returncode == 0, fits)
