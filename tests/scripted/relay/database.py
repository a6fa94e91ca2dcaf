"""A real PostgreSQL that can crash, and PgBouncer before it. Both listen on free ports of 127.0.0.1."""

import contextlib
import os
import shutil
import signal
import subprocess
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import psycopg
from ports import reserve_port
from processes import wait_for

PROGRAMS = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
# Both refuse to run as root.
USER = "postgres" if os.geteuid() == 0 else None


def answers(url: str) -> bool:
    with contextlib.suppress(psycopg.OperationalError), psycopg.connect(url):
        return True
    return False


class Postgres(contextlib.ExitStack):
    """`settings` are the server's, such as "fsync=off". The user `shop` needs no password."""

    def __init__(self, *settings: str) -> None:
        super().__init__()
        self.folder = Path(self.enter_context(tempfile.TemporaryDirectory(prefix="ftqueue-postgres-")))
        self.port = reserve_port(self).split(":")[1]
        self.url = f"postgres://shop@127.0.0.1:{self.port}/postgres"
        self.data = self.folder / "data"
        self._settings = [f"port={self.port}", f"unix_socket_directories={self.folder}", "listen_addresses=127.0.0.1"]
        self._settings += ["restart_after_crash=off", "log_min_messages=panic", *settings]
        if USER:
            shutil.chown(self.folder, USER)
        self._run(PROGRAMS / "initdb", "-D", self.data, "-N", "-A", "trust", "-U", "shop", "-E", "UTF8").wait()
        self.start()

    def start(self) -> None:
        self._server = self._run(PROGRAMS / "postgres", "-D", self.data, *(f"--{it}" for it in self._settings))
        wait_for("PostgreSQL", lambda: answers(self.url))

    def crash(self, log_writer: int | None = None) -> None:
        """All its processes end at once. What they have not written of the log is lost."""
        os.kill(log_writer or self.log_writer(), signal.SIGKILL)
        self._server.wait()

    def log_writer(self) -> int:
        query = "SELECT pid FROM pg_stat_activity WHERE backend_type = 'walwriter'"
        return int(wait_for("the log's writer", lambda: self.sql(query))[0][0])

    def sql(self, statement: str, *values: Any) -> list[tuple[Any, ...]]:
        with psycopg.connect(self.url, autocommit=True) as connection:
            cursor = connection.execute(statement, values or None)
            return cursor.fetchall() if cursor.description else []

    def create_outbox(self, program: str, *flags: str) -> None:
        self.sql(subprocess.check_output([program, "outbox-schema", *flags], text=True))

    def write(self, name: str, text: str) -> None:
        """A file of the server, which only it can read."""
        (self.data / name).write_text(text)
        (self.data / name).chmod(0o600)
        if USER:
            shutil.chown(self.data / name, USER)

    @contextlib.contextmanager
    def pooled(self, mode: str = "transaction") -> Iterator[str]:
        """The URL of a PgBouncer."""
        port = reserve_port(self).split(":")[1]
        self.write(
            "pgbouncer.ini",
            f"[databases]\npostgres = host=127.0.0.1 port={self.port} user=shop\n[pgbouncer]\nlisten_addr = 127.0.0.1\n"
            f"listen_port = {port}\nunix_socket_dir =\nauth_type = any\npool_mode = {mode}\nserver_login_retry = 0\n",
        )
        pooler = self._run("/usr/sbin/pgbouncer", "--quiet", self.data / "pgbouncer.ini")
        url = self.url.replace(self.port, port)
        wait_for("PgBouncer", lambda: answers(url))
        yield url
        pooler.kill()

    def _run(self, *command: str | Path) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(command, user=USER, cwd=self.folder, env={"LC_ALL": "C"}, stdout=subprocess.DEVNULL)
        self.enter_context(process)
        self.callback(process.send_signal, signal.SIGQUIT)
        return process
