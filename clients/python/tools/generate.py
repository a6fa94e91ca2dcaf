"""Writes the package's messages and their types from proto/. It needs the packages of requirements.txt.

python clients/python/tools/generate.py [--check]
"""

import re
import subprocess
import sys
import tempfile
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1]
PROTOS = PACKAGE.parents[1] / "proto"
HEADER = "# Generated from proto/ by tools/generate.py. Do not edit.\n"


def generate() -> dict[str, str]:
    """The content of each generated file, by its name."""
    protos = ["ftqueue/v1/ftqueue.proto", "ftqueue/v1/queues.proto"]
    with tempfile.TemporaryDirectory() as folder:
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"--proto_path={PROTOS}"]
        subprocess.run([*protoc, f"--pyi_out={folder}", f"--descriptor_set_out={folder}/set", *protos], check=True)
        descriptors = Path(folder, "set").read_bytes()
        stubs = "".join(path.read_text() for path in sorted(Path(folder).rglob("*.pyi")))

    # All messages are in one module here, so the stubs need not import each other.
    for line, alias in re.findall(r"^(from ftqueue\.v1 import \w+ as (\w+)\n)", stubs, re.MULTILINE):
        stubs = stubs.replace(line, "").replace(f"{alias}.", "")
    stubs = re.sub(r"^DESCRIPTOR: .*\n", "", stubs, flags=re.MULTILINE)
    stubs += "\nMETHODS: dict[str, tuple[str, type[_message.Message]]]\n"

    lines = "".join(f"    {descriptors[at : at + 64]!r}\n" for at in range(0, len(descriptors), 64))
    return {
        "descriptors.py": f"{HEADER}FILES = (\n{lines})\n",
        "pb.pyi": f"{HEADER}# mypy: ignore-errors\n{stubs}",
    }


def main() -> None:
    for name, content in generate().items():
        path = PACKAGE / "src" / "ftqueue" / "_plain" / name
        if sys.argv[1:] != ["--check"]:
            path.write_text(content)
        elif path.read_text() != content:
            sys.exit(f"{name} is older than proto/: run clients/python/check.sh --generate")


if __name__ == "__main__":
    main()
