"""Finding a replica that serves, and the replicas that have joined since the client was set up."""

import functools
import queue
from collections.abc import Callable
from typing import Any

from google.protobuf.json_format import MessageToDict

from ..errors import Error
from . import failure, pb
from .link import Link
from .settings import Settings, is_endpoint

# How many seconds an endpoint has before the next one is tried in parallel, as in RFC 8305.
_HEAD_START = 0.25
_HEALTH = "/grpc.health.v1.Health/Check"
_SERVING = b"\x08\x01"


def connect(endpoints: list[str], settings: Settings) -> Link | Error:
    """The first replica that serves. If none does, one that answers, so that the caller learns its reason."""
    waiting = list(endpoints)
    results: queue.SimpleQueue[tuple[Link, bytes | Error]] = queue.SimpleQueue()
    running: dict[Link, Callable[[], object]] = {}
    answering: list[Link] = []
    failures: list[str] = []

    def report(link: Link, result: bytes | Error) -> None:
        results.put((link, result))

    try:
        while waiting or running:
            if waiting:
                link = Link(waiting.pop(0), settings)
                # A DNS lookup can take longer than `failover_after`.
                timeout = max(settings.failover_after, settings.timeout / 2)
                running[link] = link.start(_HEALTH, b"", timeout, functools.partial(report, link))
            try:
                link, result = results.get(timeout=_HEAD_START if waiting or answering else None)
            except queue.Empty:
                if waiting:
                    continue
                break
            del running[link]
            if result == _SERVING:
                return link
            if isinstance(result, Error) and result.reason in ("NOT_CONNECTED", "CONNECTION_LOST", "NO_ANSWER"):
                failures.append(result.message)
                link.close()
            else:
                answering.append(link)
    except (OSError, ValueError) as error:
        return failure.not_connected(str(error))
    finally:
        for link in running:
            link.close()
    return answering[0] if answering else failure.not_connected(f"no replica answers: {'; '.join(failures)}")


def current_endpoints(link: Link, known: list[str], settings: Settings) -> list[str] | None:
    """The endpoints of the cluster's replicas, if these have ever changed and the replica at `link` answers."""
    configuration = _status(link, settings).get("configuration", {})
    if int(configuration.get("number", 0)) <= 1:
        return None
    places = [place for place in configuration.get("places", []) if is_endpoint(place.get("endpoint", ""))]
    return [place["endpoint"] for place in places if place["endpoint"] in known or _is_verified(place, settings)]


def _is_verified(place: dict[str, Any], settings: Settings) -> bool:
    """Whether the expected replica answers at its endpoint. From here, 127.0.0.1:7001 may lead to another cluster."""
    if (settings.token or settings.token_file) and not settings.tls_ca:
        # The given endpoints may be proxies that encrypt. Any other would get the token unencrypted.
        return False
    try:
        status = _status(Link(place["endpoint"], settings), settings)
    except (OSError, ValueError):
        return False
    return "incarnation" in status and all(status.get(key) == place.get(key) for key in ("replica", "incarnation"))


def _status(link: Link, settings: Settings) -> dict[str, Any]:
    answer = link.call(pb.METHODS["Status"][0], b"", settings.failover_after)
    if isinstance(answer, Error):
        return {}
    return MessageToDict(pb.StatusResponse.FromString(answer), preserving_proto_field_name=True)
