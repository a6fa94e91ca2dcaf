"""The Go library's own checks, and its README as a newcomer follows it."""

import os
import re
import subprocess
from pathlib import Path

import pytest
from ftqueue.testing import Cluster
from processes import Program, wait_for

ROOT = Path(__file__).resolve().parents[3]
LIBRARY = ROOT / "clients/go"
SAMPLES = ["../../tests/scripted/workers/samples/go/*.go", "../../tests/scripted/proxies/samples/trip.go"]


def run(script: str, folder: Path, **variables: str) -> str:
    ran = subprocess.run(
        ["sh", "-ec", script], cwd=folder, env=os.environ | variables, capture_output=True, text=True, check=False
    )
    if ran.returncode:
        pytest.fail(f"{script}\n{ran.stdout}{ran.stderr}", pytrace=False)
    return ran.stdout


def blocks(language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```$", (LIBRARY / "README.md").read_text(), re.MULTILINE | re.DOTALL)


def test_format() -> None:
    assert run("gofmt -d clients/go examples/go tests/scripted/go tests/scripted/*/samples tests/released", ROOT) == ""


@pytest.mark.parametrize("source", ["./...", "../../examples/go/reports/main.go", *SAMPLES])
def test_linters(source: str) -> None:
    # Its default linters include go vet and staticcheck. In another module, it would analyse the standard library again.
    run(f"golangci-lint run --allow-parallel-runners {source}", LIBRARY)


def test_with_the_race_detector() -> None:
    with Cluster(1) as cluster:
        run("go test -race -vet=off -count=1 ./...", LIBRARY, FTQ_TEST_ENDPOINT=cluster.endpoints[0])


def test_the_readme_installs_the_last_commit_and_works_on_a_secured_cluster(tmp_path: Path) -> None:
    run("git init -q --bare git.example.com/ftqueue.git; mkdir shop shop/tour", tmp_path)
    run('git -C */ftqueue.git fetch -q --depth 1 "file://$ROOT" HEAD:refs/heads/main', tmp_path, ROOT=str(ROOT))
    shop = tmp_path / "shop"
    # Each URL leads into the folder, so nothing leaves this machine.
    variables = {
        "GIT_ALLOW_PROTOCOL": "file:https",
        "GIT_CONFIG_COUNT": "1",
        "GIT_CONFIG_KEY_0": f"url.file://{tmp_path}/.insteadOf",
        "GIT_CONFIG_VALUE_0": "https://",
        "GOMODCACHE": str(tmp_path / "modules"),
        "GOFLAGS": "-modcacherw",
    }
    [install] = blocks("sh")
    run(f"go mod init shop\n{install}", shop, **variables)
    module = Path(run("go list -m -f {{.Dir}} ftqueue", shop, **variables).strip())
    for licence in ("LICENSE-MIT", "LICENSE-APACHE"):
        assert (module / licence).read_text() == (ROOT / licence).read_text()

    first, *rest, test = blocks("go")
    tour = first.replace("check(worker.RunUntilSignal(ctx))", "".join(rest))
    (shop / "main.go").write_text(first)
    (shop / "main_test.go").write_text(test)
    (shop / "tour/main.go").write_text(tour.replace('"ftqueue"', '"errors"; "ftqueue"; "ftqueue/api"; "time"'))
    run("go test -vet=off .; go build -o bin/ ./...", shop, **variables)

    with Cluster(3, secure=True) as cluster:
        with Program([shop / "bin/shop"], **cluster.environment) as program:
            wait_for("the first mail", lambda: program.said("mail"))
            program.process.terminate()
            assert program.ended() == 0
        assert list(cluster.client().list_items("default")) == []
        promised = re.findall(r"fmt\.Println.* // (.*)", tour)
        printed = run("bin/tour", shop, **cluster.environment).splitlines()
        assert sorted(line for line in printed if not line.startswith("mail")) == sorted(promised)
        assert "CREDENTIALS_MISSING" in run("! bin/shop 2>&1", shop, **cluster.environment | {"FTQUEUE_TOKEN_FILE": ""})
