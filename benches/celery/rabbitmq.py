"""Three nodes of RabbitMQ on loopback, with default settings."""

import contextlib
import os
import subprocess
from pathlib import Path

from ports import free_base_port, takes_connections
from processes import Program, wait_for

NODES = range(3)


class RabbitMq:
    def __init__(self, programs: Path, files: Path, cleanup: contextlib.ExitStack) -> None:
        self._programs, self._files = programs, files
        self._base, epmd = free_base_port(), str(free_base_port() + 1)
        files.mkdir()
        (files / "plugins").write_text("[].")
        (files / ".erlang.cookie").touch(0o600)
        (files / ".erlang.cookie").write_text(os.urandom(16).hex())
        self._environment = {
            "PATH": f"{programs}:{os.environ['PATH']}",
            "HOME": str(files),
            "ERL_EPMD_PORT": epmd,
            "ERL_FLAGS": "-kernel inet_dist_use_interface {127,0,0,1}",
            "RABBITMQ_USE_LONGNAME": "true",
        }
        # Otherwise the first node starts one that stays.
        cleanup.enter_context(Program([programs / "epmd", "-address", "127.0.0.1"], **self._environment))
        wait_for("epmd", lambda: takes_connections(f"127.0.0.1:{epmd}"))
        self.nodes = [cleanup.enter_context(self._launch(node)) for node in NODES]
        for node in NODES:
            wait_for("RabbitMQ", lambda node=node: takes_connections(self._endpoint(node)), 240)
        # The queue's leader is the node at which it is declared, so no client needs a further hop.
        self.address = f"amqp://{self._endpoint(0)}"

    def check_replication(self, queue: str) -> None:
        """A node that failed to join would serve alone, and much faster."""
        if (status := self._ask("rabbitmq-queues", "quorum_status", queue)).count("follower") != len(NODES) - 1:
            raise RuntimeError(f"the quorum queue is not on all nodes:\n{status}")

    def version(self) -> str:
        return self._ask("rabbitmqctl", "version").strip()

    def _ask(self, program: str, *words: str) -> str:
        environment = os.environ | self._environment | {"RABBITMQ_NODENAME": _name(0)}
        return subprocess.check_output([self._programs / program, *words], env=environment, text=True)

    def _endpoint(self, node: int) -> str:
        return f"127.0.0.1:{self._base + 1 + node}"

    def _launch(self, node: int) -> Program:
        settings = [
            f"listeners.tcp.1 = {self._endpoint(node)}",
            "distribution.listener.interface = 127.0.0.1",
            "cluster_formation.peer_discovery_backend = classic_config",
            *(f"cluster_formation.classic_config.nodes.{peer} = {_name(peer)}" for peer in NODES),
        ]
        config = self._files / f"{node}.conf"
        config.write_text("\n".join(settings) + "\n")
        return Program(
            [self._programs / "rabbitmq-server"],
            # With this, the script becomes the server instead of its parent.
            RUNNING_UNDER_SYSTEMD="true",
            RABBITMQ_NODENAME=_name(node),
            RABBITMQ_DIST_PORT=str(self._base + 101 + node),
            RABBITMQ_CONFIG_FILE=str(config),
            RABBITMQ_ENABLED_PLUGINS_FILE=str(self._files / "plugins"),
            RABBITMQ_MNESIA_BASE=str(self._files),
            RABBITMQ_LOG_BASE=str(self._files),
            **self._environment,
        )


def _name(node: int) -> str:
    return f"bench{node}@127.0.0.1"
