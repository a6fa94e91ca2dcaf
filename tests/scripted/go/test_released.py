"""The module keeps the names and signatures of the last release, and finishes what that release has stored."""

from pathlib import Path

from ftqueue.testing import Cluster
from test_library import LIBRARY, ROOT, run

# Release 0.6.0.
COMMIT = "7c10ea0"
STORED = ROOT / "tests/released/go-0.6.0"
# Each is an upgrade step in the changelog.
REMOVED = [
    "ftqueue.Config has the field Defaults string",
    "ftqueue/api.ChangeFlowRequest is comparable",
    "ftqueue/api.Policy has the field PrivateResults *bool",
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


def test_the_released_api_is_kept(tmp_path: Path) -> None:
    run(f"git archive --output {tmp_path}/go.tar {COMMIT}:clients/go; tar -xf {tmp_path}/go.tar -C {tmp_path}", ROOT)
    assert broken(tmp_path, LIBRARY) == REMOVED


class Restored(Cluster):
    def start(self, replica: int, *flags: str) -> None:
        name = ("--cluster-name", "restored")
        run(f"{self.program} restore {STORED}/all.backup --id {replica} --data replica-{replica} {' '.join(name)}", self.folder)
        super().start(replica, *name, *flags)


def test_stored_flows_results_and_deploy_notes_go_on(tmp_path: Path) -> None:
    run(f"go build -o {tmp_path}/apps {STORED}/main.go {STORED}/tasks.go", LIBRARY)
    with Restored(1) as cluster:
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
