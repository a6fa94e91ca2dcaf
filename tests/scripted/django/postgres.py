"""A real PostgreSQL on a free port of 127.0.0.1, with a temporary folder."""

import os
import shutil
import signal
import socket
import subprocess
import tempfile
from pathlib import Path

import psycopg
from support import until


class Postgres:
    def __init__(self) -> None:
        self._programs = max(Path("/usr/lib/postgresql").glob("*/bin/initdb")).parent
        self._folder = Path(tempfile.mkdtemp(prefix="ftqueue-postgres-"))
        # PostgreSQL refuses to run as root.
        self._user = "postgres" if os.geteuid() == 0 else None
        if self._user:
            shutil.chown(self._folder, self._user)
        # It keeps others off the port while the server is down.
        self._reserved = socket.socket()
        self._reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self._reserved.bind(("127.0.0.1", 0))
        self.port: int = self._reserved.getsockname()[1]
        self._server: subprocess.Popen[bytes] | None = None
        assert self._run("initdb", "--no-sync", "--auth=trust", "--username=shop", "--encoding=UTF8").wait() == 0

    def start(self) -> None:
        """Starts it unless it runs, and waits until it answers."""
        if not self._server:
            self._server = self._run("postgres", "-F", "-h", "127.0.0.1", "-p", str(self.port), "-k", "")
            until(self._answers)

    def stop(self) -> None:
        """A fast shutdown, as by systemd: it ends all sessions."""
        if self._server:
            self._server.send_signal(signal.SIGINT)
            self._server.wait()
            self._server = None

    def close(self) -> None:
        self.stop()
        self._reserved.close()
        shutil.rmtree(self._folder)

    def _run(self, program: str, *arguments: str) -> subprocess.Popen[bytes]:
        command = [self._programs / program, "-D", self._folder, *arguments]
        return subprocess.Popen(command, user=self._user, cwd=self._folder, env={"LC_ALL": "C"})

    def _answers(self) -> bool:
        assert self._server and self._server.poll() is None, "PostgreSQL has ended"
        try:
            psycopg.connect(host="127.0.0.1", port=self.port, user="shop", dbname="postgres").close()
        except psycopg.OperationalError:
            return False
        return True
