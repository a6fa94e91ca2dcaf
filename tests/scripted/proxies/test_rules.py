"""What each client must do behind any proxy. nginx plays the part, with TLS, so that it takes both versions of HTTP."""

import asyncio

import ftqueue
import pytest
from processes import wait_for
from stage import NAME, Stage

from clients import BRIEF, PATIENT, Trip

CONNECT, GRPC = "proxy_pass http://q0:7001;", "grpc_pass grpc://q0:7001;"
WAYS = {
    "Python": ("Python", CONNECT),
    "Python-grpc_pass": ("Python", GRPC),
    "TypeScript": ("TypeScript", CONNECT),
    "Go": ("Go", CONNECT),
    "commands": ("commands", GRPC),
}


def nginx(stage: Stage, settings: str, passing: str = CONNECT, beside: str = "") -> dict[str, str]:
    return stage.proxy("nginx", f"server {{ listen 7000 ssl http2; {settings} location / {{ {passing} }} }} {beside}")


def start_all(stage: Stage, settings: str, **options: int) -> dict[str, Trip]:
    """Each way gets its own proxy. FOLDER stands for its sample's folder."""
    return {
        way: stage.trip(
            client, nginx(stage, settings.replace("FOLDER", str(stage.folder / way)), passing), way, **options
        )
        for way, (client, passing) in WAYS.items()
    }


def assert_all(trips: dict[str, Trip], expected: str = "works", seconds: int = 2 * PATIENT) -> None:
    outcomes = {way: trip.outcome(seconds) for way, trip in trips.items()}
    wrong = {way: it for way, it in outcomes.items() if not (it == "works" if expected == "works" else expected in it)}
    assert not wrong, "\n".join(f"{way}: {outcome[-1000:]}" for way, outcome in wrong.items())


@pytest.mark.parametrize(
    "response",
    ["404 '404 page not found'", *(pytest.param(it, marks=pytest.mark.thorough) for it in ("403", "200 '<html>'"))],
)
def test_a_worker_outlasts_a_proxy_without_a_backend_and_runs_its_job_once(stage: Stage, response: str) -> None:
    settings = f"""
        access_log FOLDER.log combined if=$is_away;
        set $is_away 0;
        if (-f FOLDER/ran) {{ set $is_away 1; return {response}; }}
    """
    trips = start_all(stage, settings)
    for way, trip in trips.items():
        log = stage.folder / f"{way}.log"
        # A refusal would have ended the calls after two tries each.
        wait_for("many tries", lambda: log.read_text().count("\n") >= 12 or trip.process.poll() is not None)  # noqa: B023
        (stage.folder / way / "ran").unlink(missing_ok=True)
    assert_all(trips)


@pytest.mark.thorough
def test_an_outage_at_the_proxy_is_named(stage: Stage) -> None:
    assert_all(start_all(stage, "return 404;", timeout=BRIEF), "not a replica's (HTTP 404")


def test_a_request_that_is_too_large_fails_at_once(stage: Stage) -> None:
    trips = start_all(stage, "client_max_body_size 20k;", timeout=10 * PATIENT, length=30_000)
    assert_all(trips, "raise its limit to 2 MiB", seconds=PATIENT)


def test_a_proxy_can_close_each_connection(stage: Stage) -> None:
    assert_all(start_all(stage, "keepalive_requests 1;"))


def test_a_proxy_can_route_by_the_tls_name_and_the_version_of_connect(stage: Stage) -> None:
    settings = f"""
        set $seen "$ssl_server_name $host $request_method $content_type $http_connect_protocol_version";
        if ($seen !~ "^{NAME} {NAME} (GET|POST application/grpc|POST .* 1$)") {{ return 421; }}
    """
    assert_all(start_all(stage, settings, timeout=20))


def test_a_response_can_be_gzipped_unasked(stage: Stage) -> None:
    inner = stage.address()
    zipping = f"server {{ listen {inner}; gzip on; gzip_types *; gzip_min_length 1; location / {{ {CONNECT} }} }}"
    passing = f"proxy_pass http://{inner}; proxy_http_version 1.1; proxy_set_header Accept-Encoding gzip;"
    variables = nginx(stage, "", passing, zipping)
    assert_all({client: stage.trip(client, variables, timeout=20) for client in ("Python", "TypeScript", "Go")})


@pytest.mark.parametrize(
    ("client", "protocol"),
    [("Python", ""), ("Python", "proto h2"), ("TypeScript", ""), ("Go", ""), ("commands", "proto h2")],
)
def test_the_poll_of_a_stopped_worker_takes_no_job(stage: Stage, client: str, protocol: str) -> None:
    # Without `abortonclose`. And without heartbeats, whose next one would show HAProxy that the worker has gone.
    settings = "listen ftqueue\n mode http\n bind :7000\n http-request del-header heartbeat-ms\n server q0 q0:7001"
    direct = stage.cluster.client(timeout=PATIENT)
    wait_for("the end of earlier polls", lambda: not direct.status().get("open_calls"))
    worker = stage.trip(client, stage.proxy("HAProxy", f"{settings} {protocol}\n"), length=0)
    # A poll is the only call that stays open.
    seen: list[bool] = []
    wait_for("a poll", lambda: seen.append("open_calls" in direct.status()) or seen[-10:] == [True] * 10)
    worker.process.terminate()
    assert worker.process.wait(PATIENT) == 0
    direct.send(worker.queue, "x")
    assert [item.attempts for item in direct.receive(worker.queue, wait=10)] == [1]


def async_client(variables: dict[str, str], timeout: int = PATIENT) -> ftqueue.AsyncClient:
    endpoint, ca = variables["FTQUEUE_ENDPOINTS"], variables["FTQUEUE_TLS_CA"]
    return ftqueue.AsyncClient(endpoint, tls_ca=ca, tls_name=NAME, timeout=timeout, failover_after=20)


def test_python_takes_a_body_that_is_no_message_for_an_outage(stage: Stage) -> None:
    client = async_client(nginx(stage, "default_type application/proto; return 200 'text';"), timeout=2)
    with pytest.raises(ftqueue.Unavailable, match="not a replica's"):
        asyncio.run(client.send("q", "x"))


def test_python_splits_merged_sends_beside_many_receives(stage: Stage) -> None:
    async def main() -> None:
        client = async_client(nginx(stage, "client_max_body_size 20k;"))
        waiting = [asyncio.create_task(client.receive(f"wait-{at}", wait=600)) for at in range(40)]
        ids = await asyncio.gather(*(client.send("merged", 1000 * "x") for _ in range(300)))
        assert len(set(ids)) == (await client.get_queue("merged")).ready == 300
        await asyncio.gather(*(client.send(f"wait-{at}", "x") for at in range(40)))
        assert all(await asyncio.gather(*waiting))

    asyncio.run(main())
