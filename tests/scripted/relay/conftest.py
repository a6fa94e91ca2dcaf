import os
import shutil
import sys
from collections.abc import Iterator
from pathlib import Path

import ftqueue
import pytest
from database import Postgres
from ftqueue.testing import Cluster
from support import BINARY, HERE, ROOT, shell

GO_MODULES = ["github.com/lib/pq", "golang.org/x/crypto", "golang.org/x/text"] + [
    f"github.com/jackc/{name}"
    for name in ("pgx/v4", "pgconn", "pgtype", "pgio", "pgpassfile", "pgservicefile", "pgproto3/v2", "chunkreader/v2")
]


@pytest.fixture(scope="session")
def server() -> Iterator[Postgres]:
    # A crash of its processes leaves what the system has cached, so the tests need no real flush.
    with Postgres("fsync=off", "synchronous_commit=off", "wal_writer_delay=10s") as postgres:
        yield postgres


@pytest.fixture
def postgres(server: Postgres) -> Postgres:
    """With an empty outbox, and a table of orders."""
    server.sql("DROP SCHEMA public CASCADE; CREATE SCHEMA public; CREATE TABLE orders (id text PRIMARY KEY)")
    server.create_outbox(BINARY)
    server.sql("CHECKPOINT")
    return server


@pytest.fixture
def cluster(monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    with Cluster(1) as cluster:
        for name, value in cluster.environment.items():
            monkeypatch.setenv(name, value)
        yield cluster


@pytest.fixture
def client(cluster: Cluster) -> ftqueue.Client:
    return cluster.client(timeout=60)


@pytest.fixture(scope="session")
def senders(tmp_path_factory: pytest.TempPathFactory) -> dict[str, list[str]]:
    """The command of each sender in senders/. It takes the database's URL."""
    folder, debian = tmp_path_factory.mktemp("senders"), Path(os.environ["DEBIAN"])
    shutil.copytree(HERE / "senders", folder, dirs_exist_ok=True)
    modules = {name: debian / "gocode/src" / name for name in GO_MODULES}
    lines = ["module shop\ngo 1.26\nrequire ftqueue v0.0.0", f"replace ftqueue => {ROOT}/clients/go"]
    for name, source in modules.items():
        # Each then requires nothing, so no proxy is needed.
        (source / "go.mod").write_text(f"module {name}\ngo 1.17\n")
        major = name.rpartition("/v")[2] if "/v" in name else 0
        lines += [f"require {name} v{major}.0.0", f"replace {name} => {source}"]
    (folder / "go.mod").write_text("\n".join(lines))
    (folder / "node_modules").mkdir()
    (folder / "node_modules/ftqueue").symlink_to(ROOT / "clients/typescript")
    shell("go build -ldflags=-w", folder)
    return {
        "sql": [sys.executable, f"{folder}/plain.py"],
        "python": [sys.executable, f"{folder}/alchemy.py"],
        "pq": [f"{folder}/shop", "pq"],
        "pgx": [f"{folder}/shop", "pgx"],
        "typescript": ["env", f"NODE_PATH={debian}/nodejs", "node", f"{folder}/main.cjs"],
    }
