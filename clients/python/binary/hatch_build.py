"""Puts the static program into the wheel: FTQUEUE_BINARY, or the one that deploy/build-binary.sh builds.

A program for macOS is given by FTQUEUE_BINARY too, with its notices in FTQ_NOTICES.
"""

import os
import runpy
import shutil
import subprocess
import tempfile
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

# A static program needs no library, so it gets the oldest tags of its architecture, also for musl systems such as Alpine.
PLATFORMS = {
    "amd64": "manylinux_2_5_x86_64.manylinux1_x86_64.musllinux_1_1_x86_64",
    "arm64": "manylinux_2_17_aarch64.manylinux2014_aarch64.musllinux_1_1_aarch64",
    "riscv64": "manylinux_2_31_riscv64.musllinux_1_2_riscv64",
}
FIND_PROGRAM = 'set -euo pipefail; source "$1"; write_notices "$2"; printf "%s\\n" "$binary" "$architecture"'


class ProgramHook(BuildHookInterface):
    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        checkout = Path(self.root).parents[2]
        self._scratch = tempfile.TemporaryDirectory()
        notices = Path(self._scratch.name, "NOTICES")
        macho = runpy.run_path(str(checkout / "deploy/release/macho.py"))
        binary = os.environ.get("FTQUEUE_BINARY", "")
        if os.path.isfile(binary) and macho["is_macho"](Path(binary)):
            major, minor = macho["Program"](Path(binary)).oldest_macos
            # pip knows only whole versions since macOS 11.
            platform = f"macosx_{major + bool(minor)}_0_arm64"
            shutil.copyfile(os.environ["FTQ_NOTICES"], notices)
        else:
            command = ["bash", "-c", FIND_PROGRAM, "bash", str(checkout / "deploy/static-binary.sh"), str(notices)]
            binary, architecture = subprocess.check_output(command, text=True).splitlines()
            if architecture not in PLATFORMS:
                raise ValueError(f"no wheel tag is known for the architecture of {binary}")
            platform = PLATFORMS[architecture]

        # The wheel keeps the file's mode, and the original can have any.
        program = Path(shutil.copyfile(binary, Path(self._scratch.name, "ftqueue")))
        program.chmod(0o755)

        build_data["tag"] = f"py3-none-{platform}"
        build_data["pure_python"] = False
        build_data["shared_scripts"] = {str(program): "ftqueue"}
        build_data["extra_metadata"] = {str(path): path.name for path in [*checkout.glob("LICENSE-*"), notices]}

    def finalize(self, version: str, build_data: dict[str, Any], artifact_path: str) -> None:
        self._scratch.cleanup()
