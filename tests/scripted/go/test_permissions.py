"""A parent in Go, whose worker can start children but cannot read their results."""

import hashlib
import json
from pathlib import Path

import ftqueue
import pytest
from ftqueue.testing import Cluster
from processes import Program, wait_for
from test_library import LIBRARY, run

STARTS = 'work = ["jobs"]\npush = ["other"]\n'


class Guarded(Cluster):
    def start(self, replica: int, *flags: str) -> None:
        for name in ("admin", "parent"):
            run(f"{self.program} token {name} --admin > {name}", self.folder)
        self.options["token_file"] = str(self.folder / "admin")
        super().start(replica, f"--callers={self.grant(STARTS)}", *flags)

    def grant(self, permissions: str) -> Path:
        def section(name: str) -> str:
            digest = hashlib.sha256((self.folder / name).read_bytes().strip()).hexdigest()
            return f'[callers.{name}]\ntokens = ["sha256:{digest}"]\n'

        draft = self.folder / "draft"
        draft.write_text(f"{section('admin')}admin = true\n{section('parent')}{permissions}")
        return draft.replace(self.folder / "callers.toml")

    def worker(self, program: Path, caller: str, queue: str) -> Program:
        return Program([program], **self.environment | {"FTQUEUE_TOKEN_FILE": str(self.folder / caller), "ONLY_QUEUE": queue})


def test_a_parent_waits_only_if_it_needs_results(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    sample = tmp_path / "sample"
    run(f"go build -o {sample} ../../tests/scripted/workers/samples/go/*.go", LIBRARY)
    monkeypatch.chdir(tmp_path)
    family = {"task": "square", "queue": "other", "count": 2, "window": 10, "rounds": 1}
    with Guarded(1) as cluster, cluster.worker(sample, "parent", "jobs"), cluster.worker(sample, "admin", "other"):
        client = cluster.client()
        [reader] = client.push("jobs", [ftqueue.NewItem(json.dumps(family), headers={"task": "parent"})])
        client.push("jobs", [ftqueue.NewItem("{}", headers={"task": "forget"})])

        def left() -> list[ftqueue.Item]:
            return list(client.list_items("jobs"))

        wait_for("the refusal", lambda: [(job.id, bool(job.last_error)) for job in left()] == [(reader, True)])
        wait_for("the wait", lambda: [(job.state, job.attempts) for job in left()] == [("delayed", 0)])
        assert "RIGHT_MISSING" in left()[0].last_error
        cluster.grant(f'{STARTS}read = ["other"]\n')
        wait_for("the parent's end", lambda: not left())
