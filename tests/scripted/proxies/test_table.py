"""The table of the manual's page: each client through each proxy."""

import re
import socket
from pathlib import Path

import pytest
from ftqueue.testing import Cluster
from stage import Stage

from clients import BRIEF, COMMANDS, PATIENT

PAGE = (Path(__file__).parents[3] / "docs/operations/proxies.md").read_text()
CURES = {
    "works": "works",
    "error 1": "turn HTTP/2 on in the proxy",
    "error 2": "let a proxy speak HTTP/2 to the replicas",
    "error 3": "needs HTTP/1.1 up to the proxy",
}
_HAPROXY = "listen ftqueue\n  mode %s\n  bind :7000\n  server q0 q0:7001\n"
_NGINX_GRPC = "server { listen 7000 %s; location / { grpc_pass grpc://q0:7001; } }"
_NGINX = "server { listen 7000 %s; location / { proxy_pass http://q0:7001; } }"


def recommended(proxy: str) -> str:
    return PAGE.partition(f"\n## {proxy}\n")[2].split("```")[1].partition("\n")[2]


def without(settings: str, *patterns: str) -> str:
    for pattern in patterns:
        settings, count = re.subn(pattern, "", settings, flags=re.DOTALL)
        assert count, pattern
    return settings


DEFAULTS = {
    ("nginx", "`grpc_pass`, with TLS"): _NGINX_GRPC % "ssl http2",
    ("nginx", "`grpc_pass`, with `listen … http2` and no TLS"): _NGINX_GRPC % "http2",
    ("nginx", "`proxy_pass`"): _NGINX % "",
    ("nginx", "`proxy_pass`, with TLS"): _NGINX % "ssl",
    ("nginx", "`proxy_pass`, with TLS and `http2`"): _NGINX % "ssl http2",
    ("HAProxy", "`mode tcp`"): _HAPROXY % "tcp",
    ("HAProxy", "`mode http`"): _HAPROXY % "http",
    ("Traefik", "defaults"): without(recommended("Traefik"), r" *healthCheck.*?\n").replace("h2c:", "http:"),
    ("Envoy", "defaults"): without(recommended("Envoy"), ", timeout: 70s", "typed_extension.*(?=load_assignment)"),
}
ROWS = [
    [cell.strip() for cell in line.split("|")[1:-1]]
    for line in PAGE.splitlines()
    if re.match(r"\| (nginx|HAProxy|Traefik|Envoy) \|", line)
]
assert len(ROWS) == len(DEFAULTS) + 4
ALWAYS = [["nginx", "as below"], ["nginx", "`proxy_pass`, with TLS and `http2`"], ["HAProxy", "as below"]]


@pytest.mark.parametrize(
    "row",
    [pytest.param(row, id=" ".join(row[:2]), marks=() if row[:2] in ALWAYS else pytest.mark.thorough) for row in ROWS],
)
def test_each_client_works_or_names_the_cure(stage: Stage, row: list[str]) -> None:
    proxy, settings, python, *others = row
    expected = dict(zip(COMMANDS, (CURES[cell] for cell in (python, python, *others)), strict=True))
    variables = stage.proxy(proxy, recommended(proxy) if settings == "as below" else DEFAULTS[proxy, settings])
    # The recommended settings must pass the largest job.
    length = 1_040_000 if settings == "as below" else 3000
    trips = {
        client: stage.trip(client, variables, timeout=PATIENT if cure == "works" else BRIEF, length=length)
        for client, cure in expected.items()
    }
    outcomes = {client: trip.outcome() for client, trip in trips.items()}
    wrong = {
        client: outcome
        for client, outcome in outcomes.items()
        if not (outcome == "works" if expected[client] == "works" else expected[client] in outcome)
    }
    assert not wrong, "\n".join(f"{client}: {outcome[-1000:]}" for client, outcome in wrong.items())


def test_each_client_leaves_a_paused_replica_behind_nginx(stage: Stage) -> None:
    # The kernel accepts its connections, as it does for a paused process.
    with socket.create_server(("127.0.0.1", 0)) as paused:
        settings = recommended("nginx").replace("q0:7001", f"127.0.0.1:{paused.getsockname()[1]}")
        # Each gets its own nginx, whose first choice is that replica.
        trips = {client: stage.trip(client, stage.proxy("nginx", settings)) for client in COMMANDS}
        assert {client: trip.outcome() for client, trip in trips.items()} == dict.fromkeys(COMMANDS, "works")


def test_each_client_leaves_a_replica_without_a_majority_behind_nginx(stage: Stage) -> None:
    with Cluster(3) as cut_off:
        cut_off.kill(1)
        cut_off.kill(2)
        settings = recommended("nginx").replace("q0:7001", cut_off.endpoints[0])
        trips = {client: stage.trip(client, stage.proxy("nginx", settings)) for client in COMMANDS}
        assert {client: trip.outcome() for client, trip in trips.items()} == dict.fromkeys(COMMANDS, "works")
