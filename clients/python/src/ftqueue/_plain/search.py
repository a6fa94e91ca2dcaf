"""Finding a replica that serves, and the replicas that have joined since the client was set up."""

import functools
import queue
import threading
from collections.abc import Callable
from typing import Any, NamedTuple

from google.protobuf.json_format import MessageToDict

from ..errors import Error, Unsupported
from . import failure, pb
from .settings import Settings, is_endpoint
from .steps import run
from .transport.dialer import Address, Dialer, resolve
from .transport.link import Link

# How many seconds an endpoint or an address has before the next one is tried in parallel, as in RFC 8305.
_HEAD_START = 0.25
_SERVING = b"\x08\x01"


class _Found(NamedTuple):
    link: Link
    serves: bool


def connect(endpoints: list[str], settings: Settings) -> Link | Error:
    """The first replica that serves. If none does, one that answers, so that the caller learns its reason."""
    found = _race([(each, functools.partial(_at_endpoint, each, settings)) for each in endpoints], settings)
    if isinstance(found, _Found):
        return found.link
    if isinstance(found, Unsupported):
        return found
    cure = "; if the cluster has more replicas, list them all in the endpoints" if len(endpoints) == 1 else ""
    return failure.not_connected(f"no replica answers: {found.message}{cure}")


def _at_endpoint(endpoint: str, settings: Settings) -> _Found | Error:
    try:
        addresses = resolve(endpoint)
    except OSError as error:
        return failure.not_connected(f"{endpoint}: cannot resolve the name: {error}")
    if len(addresses) == 1:
        return _at_address(endpoint, addresses[0], settings)
    return _race([(endpoint, functools.partial(_at_address, endpoint, each, settings)) for each in addresses], settings)


def _at_address(endpoint: str, address: Address, settings: Settings) -> _Found | Error:
    try:
        link = Link(Dialer(endpoint, address, settings))
    except (OSError, ValueError) as error:
        return failure.not_connected(str(error))
    return health if isinstance(health := link.open(), Error) else _Found(link, health == _SERVING)


def _race(tries: list[tuple[str, Callable[[], _Found | Error]]], settings: Settings) -> _Found | Error:
    """Each try has its endpoint, and gets a thread. The links that lose are dropped, which closes them."""
    results: queue.SimpleQueue[tuple[str, _Found | Error]] = queue.SimpleQueue()
    running: list[str] = []
    answering: _Found | None = None
    errors: list[Error] = []

    def report(endpoint: str, find: Callable[[], _Found | Error]) -> None:
        results.put((endpoint, find()))

    while tries or running:
        if tries:
            running.append(tries[0][0])
            threading.Thread(target=report, args=tries.pop(0), name="ftqueue-connect", daemon=True).start()
        try:
            endpoint, result = results.get(timeout=_HEAD_START if tries or answering else settings.connect_timeout)
        except queue.Empty:
            if tries:
                continue
            break
        running.remove(endpoint)
        if isinstance(result, Error):
            errors.append(result)
        elif result.serves:
            return result
        else:
            answering = answering or result
    messages = [error.message for error in errors] + [f"{endpoint}: no answer came in time" for endpoint in running]
    if not (answering or running) and all(isinstance(error, Unsupported) for error in errors):
        # No retry can help.
        return errors[0]
    return answering or failure.not_connected("; ".join(dict.fromkeys(messages)))


def configuration_at(link: Link, settings: Settings) -> dict[str, Any]:
    """The cluster's list of replicas. It is empty unless the replica answers."""
    return dict(_status(link, settings).get("configuration", {}))


def current_endpoints(configuration: dict[str, Any], known: list[str], settings: Settings) -> list[str] | None:
    """The endpoints of the cluster's replicas, if these have ever changed."""
    if int(configuration.get("number", 0)) <= 1:
        return None
    places = [place for place in configuration.get("places", []) if is_endpoint(place.get("endpoint", ""))]
    return [place["endpoint"] for place in places if place["endpoint"] in known or _is_verified(place, settings)]


def _is_verified(place: dict[str, Any], settings: Settings) -> bool:
    """Whether the expected replica answers at its endpoint. From here, 127.0.0.1:7001 may lead to another cluster."""
    if (settings.token or settings.token_file) and not settings.tls_ca:
        # The given endpoints may be proxies that encrypt. Any other would get the token unencrypted.
        return False
    link = connect([place["endpoint"]], settings)
    status = {} if isinstance(link, Error) else _status(link, settings)
    return "incarnation" in status and all(status.get(key) == place.get(key) for key in ("replica", "incarnation"))


def _status(link: Link, settings: Settings) -> dict[str, Any]:
    answer = run(link.call(pb.METHODS["Status"][0], b"", settings.failover_after))
    status = None if isinstance(answer, Error) else failure.decode(pb.StatusResponse, answer)
    return {} if status is None else MessageToDict(status, preserving_proto_field_name=True)
