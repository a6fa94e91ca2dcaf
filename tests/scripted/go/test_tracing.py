"""The hooks of docs/guide/tracing.md."""

import os
import re
import shutil
from pathlib import Path

from ftqueue.testing import Cluster
from test_library import LIBRARY, ROOT, run

PROGRAMS = Path(__file__).parent / "tracing"
SPANS = [
    "create charge under request: Unset",
    "create later under request: Unset",
    "create later under request: Unset",
    "create mail under process charge: Unset",
    "process charge under create charge: Unset",
    "process later under nothing: Unset",
    "process mail under create mail: Error",
    "request under nothing: Unset",
]


def hooks(language: str) -> str:
    [code] = re.findall(rf"(?ms)^```{language}\n(.*?)^```$", (ROOT / "docs/guide/tracing.md").read_text())
    return code


def spans(command: str, folder: Path) -> list[str]:
    with Cluster(1) as cluster:
        printed = run(f"timeout 90 {command}", folder, **cluster.environment)
    return sorted(line for line in printed.splitlines() if " under " in line)


def test_go_with_the_sdk_of_opentelemetry(tmp_path: Path) -> None:
    modules = {"ftqueue": LIBRARY}
    for name in ("go.opentelemetry.io/otel", "golang.org/x/sys"):
        # Each becomes one module that requires nothing, because no proxy is at hand. A fixed folder keeps Go's cache valid.
        modules[name] = Path(os.environ["DEBIAN_GO"], name)
        for file in list(modules[name].rglob("go.mod")):
            file.unlink()
        (modules[name] / "go.mod").write_text(f"module {name}\ngo 1.17\n")
    lines = "".join(f"require {name} v0.0.0\nreplace {name} => {folder}\n" for name, folder in modules.items())
    (tmp_path / "go.mod").write_text(f"module shop\ngo 1.26\n{lines}")
    (tmp_path / "hooks.go").write_text(hooks("go"))
    shutil.copy(PROGRAMS / "main.go", tmp_path)
    run("go build", tmp_path)
    assert spans("./shop", tmp_path) == SPANS


def test_typescript(tmp_path: Path) -> None:
    shutil.copytree(PROGRAMS, tmp_path, dirs_exist_ok=True)
    (tmp_path / "hooks.mts").write_text(hooks("ts"))
    api = tmp_path / "node_modules/@opentelemetry/api"
    api.mkdir(parents=True)
    (api / "package.json").write_text('{"type": "module", "exports": "./index.js"}')
    (api / "index.js").write_text('export * from "../../../sdk.mjs";')
    (tmp_path / "node_modules/ftqueue").symlink_to(ROOT / "clients/typescript")
    assert spans("node main.mjs", tmp_path) == SPANS
