"""The module keeps the names and signatures of the last release, and finishes what that release has stored."""

import json
from pathlib import Path

import pytest
from ftqueue import NewItem
from ftqueue.testing import Cluster
from processes import wait_for
from test_library import LIBRARY, ROOT, run

# Release 0.6.0.
COMMIT = "7c10ea0"
STORED = ROOT / "tests/released/go-0.6.0"
# Each is an upgrade step in the changelog.
REMOVED = [
    "ftqueue.Config has the field Defaults string",
    "ftqueue/api.ChangeFlowRequest is comparable",
    "ftqueue/api.Policy has the field PrivateResults *bool",
    "ftqueue/api.SignalWait is comparable",
]
BEFORE = """package sample
type Open interface{ A() }
type Plain struct{ Kept, Retyped int }
func (Plain) Method() {}
func Gone() {}
func Longer(int) {}
func Renamed(a int) {}
const Limit = 1
"""
AFTER = """package sample
type Open interface{ A(); B() }
type Plain struct{ Kept int; Retyped string; Added []int }
func (*Plain) Method() {}
func Longer(int, ...int) {}
func Renamed(b int) {}
func Added() {}
const Limit = 2
"""


def broken(before: Path, after: Path) -> list[str]:
    old, new = (set(run(f"go run {Path(__file__).parent}/names/main.go", each).splitlines()) for each in (before, after))
    assert old
    return sorted(old - new)


@pytest.fixture(scope="module")
def released(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("released")
    run(f"git archive --output {folder}/go.tar {COMMIT}:clients/go; tar -xf {folder}/go.tar -C {folder}", ROOT)
    return folder


def test_the_released_api_is_kept(released: Path) -> None:
    assert broken(released, LIBRARY) == REMOVED


def test_workers_of_both_releases_share_flows_and_repeat_no_step(released: Path, tmp_path: Path) -> None:
    for name, module in {"old": released, "new": LIBRARY}.items():
        run(f"go build -o {tmp_path}/{name} {Path(__file__).parent}/mixed/main.go", module)
    with Cluster(1) as cluster:
        client = cluster.client()

        def work(program: str, queue: str, timeout: str = "1h") -> list[str]:
            return run(f"./{program} {queue} {timeout}", tmp_path, **cluster.environment).split()

        def send(queue: str, size: int) -> int:
            return client.push(queue, [NewItem(json.dumps({"Size": size}), headers={"task": "order"})])[0]

        def old_worker_leaves_it(queue: str, id: int) -> None:
            client.send_signal(queue, id, "paid", "true")
            assert work("old", queue) == []
            assert client.get_item(queue, id=id).last_error.startswith("waits for a worker with other code")
            client.change_items(queue, "retry_now", [id])

        for first, second in ("old", "new"), ("new", "old"):
            id = send(first, 10)
            assert work(first, first) == ["read"]
            client.send_signal(first, id, "paid", "true")
            assert work(second, first) == ["ship-10"]

        id = send("archived", 100_000)
        assert work("new", "archived") == ["read"]
        old_worker_leaves_it("archived", id)
        assert work("new", "archived") == ["ship-100000"]

        # A retry takes back the timeout. The old worker must not die of it again.
        id = send("retried", 10)
        wait_for("the timeout", lambda: not work("new", "retried", "0s") and client.get_item("retried", id=id).state == "dead")
        client.retry_items("retried")
        assert work("new", "retried") == []
        old_worker_leaves_it("retried", id)
        assert work("new", "retried") == ["ship-10"]


class Restored(Cluster):
    def start(self, replica: int, *flags: str) -> None:
        name = ("--cluster-name", "restored")
        run(f"{self.program} restore {STORED}/all.backup --id {replica} --data replica-{replica} {' '.join(name)}", self.folder)
        super().start(replica, *name, *flags)


def test_stored_flows_results_and_deploy_notes_go_on(tmp_path: Path) -> None:
    run(f"go build -o {tmp_path}/apps {STORED}/main.go {STORED}/tasks.go", LIBRARY)
    with Restored(1) as cluster:
        run(f"{cluster.program} resume --restored", tmp_path, **cluster.environment)
        assert run("./apps finish", tmp_path, **cluster.environment) == "ok\n"


def test_the_comparison_finds_breaks_and_passes_additions(tmp_path: Path) -> None:
    for name, source in {"before": BEFORE, "after": AFTER}.items():
        (tmp_path / name).mkdir()
        (tmp_path / name / "go.mod").write_text("module sample\n")
        (tmp_path / name / "sample.go").write_text(source)
    assert broken(tmp_path / "before", tmp_path / "after") == [
        "sample.Gone is func[]() ()",
        "sample.Limit is const untyped int 1",
        "sample.Longer is func[](int) ()",
        "sample.Open needs only [A]",
        "sample.Plain has the field Retyped int",
        "sample.Plain has the method Method func[]() ()",
        "sample.Plain is comparable",
    ]
