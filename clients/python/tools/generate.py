"""Writes all tracked files that follow from proto/. It needs the packages of requirements.txt.

python clients/python/tools/generate.py [--check]
"""

import re
import subprocess
import sys
import tempfile
import tomllib
from pathlib import Path
from typing import Any

import api
import console
import golang
import typescript
from google.protobuf import descriptor_pb2

ROOT = Path(__file__).resolve().parents[3]
PLAIN = "clients/python/src/ftqueue/_plain"
SERVICE_CONFIG = "deploy/grpc-service-config.json"
HEADER = "Generated from proto/ by clients/python/tools/generate.py. Do not edit.\n"
OF_PACKAGE = ["ftqueue/v1/ftqueue.proto", "ftqueue/v1/queues.proto", "ftqueue/v1/testing.proto"]


def generate() -> dict[str, str]:
    """The content of each generated file, by its path."""
    with tempfile.TemporaryDirectory() as folder:
        protoc = [sys.executable, "-m", "grpc_tools.protoc", f"--proto_path={ROOT / 'proto'}", "--include_imports"]
        outputs = [f"--pyi_out={folder}", f"--descriptor_set_out={folder}/set"]
        subprocess.run([*protoc, *outputs, *OF_PACKAGE, "ftqueue/v1/monitor.proto"], check=True)
        descriptors = Path(folder, "set").read_bytes()
        stubs = "".join(Path(folder, name.replace(".proto", "_pb2.pyi")).read_text() for name in OF_PACKAGE)
        subprocess.run([*protoc, "--include_source_info", outputs[1], *OF_PACKAGE], check=True)
        commented = Path(folder, "set").read_bytes()
    calls = api.calls(descriptors)
    return {
        "clients/go/api/generated.go": golang.package(calls, commented),
        f"{PLAIN}/descriptors.py": f"# {HEADER}{_descriptors(descriptors)}",
        f"{PLAIN}/pb.pyi": f"# {HEADER}# mypy: ignore-errors\n{_stubs(stubs)}",
        f"{PLAIN}/calls.py": f"# {HEADER}{_table(calls)}",
        **typescript.files(calls, HEADER),
        "src/server/console/proto.d.ts": f"// {HEADER}{console.types(calls)}",
        SERVICE_CONFIG: _service_config(calls),
    }


def _descriptors(descriptors: bytes) -> str:
    """Without our options: calls.py has them, and the package's pool then needs no descriptor.proto."""
    files = [file for file in descriptor_pb2.FileDescriptorSet.FromString(descriptors).file if file.name in OF_PACKAGE]
    for file in files:
        file.DiscardUnknownFields()
        file.ClearField("extension")
        file.dependency[:] = [name for name in file.dependency if name != "google/protobuf/descriptor.proto"]
    data = descriptor_pb2.FileDescriptorSet(file=files).SerializeToString()
    lines = "".join(f"    {data[at : at + 64]!r}\n" for at in range(0, len(data), 64))
    return f"FILES = (\n{lines})\n"


def _stubs(stubs: str) -> str:
    # All messages are in one module here, so the stubs need not import each other.
    for line, alias in re.findall(r"^(from ftqueue\.v1 import \w+ as (\w+)\n)", stubs, re.MULTILINE):
        stubs = stubs.replace(line, "").replace(f"{alias}.", "")
    # That module has nothing but messages.
    stubs = re.sub(r"^(\w+: .*\n|class \w+\(int, .*\n( .*\n)+)", "", stubs, flags=re.MULTILINE)
    return stubs + "\nMETHODS: dict[str, tuple[str, type[_message.Message]]]\n"


def _table(calls: list[Any]) -> str:
    rows = ""
    for call in calls:
        if call.containing_service.file.name in OF_PACKAGE:
            row = (api.option(call, "repeat"), list(api.overrides(call)))
            rows += f"    {call.name!r}: Call{row!r},\n"
    release = tomllib.loads((ROOT / "clients/python/pyproject.toml").read_text())["project"]["version"]
    return f"from .call import Call\n\nRELEASE = {release!r}\nCALLS = {{\n{rows}}}\n"


def _service_config(calls: list[Any]) -> str:
    """The file as it is, but with today's list of the calls that gRPC must not retry."""
    rows = sorted(
        f'        {{ "service": "{call.containing_service.full_name}", "method": "{call.name}" }}'
        for call in calls
        if api.option(call, "repeat") == "REPEAT_UNSAFE" and call.containing_service.name != "Testing"
    )
    before, after = re.split(r'(?:.*"method":.*\n)+', (ROOT / SERVICE_CONFIG).read_text())
    return before + ",\n".join(rows) + "\n" + after


def main() -> None:
    for name, content in generate().items():
        if sys.argv[1:] != ["--check"]:
            (ROOT / name).write_text(content)
        elif (ROOT / name).read_text() != content:
            sys.exit(f"{name} is stale: run clients/python/check.sh --generate")


if __name__ == "__main__":
    main()
