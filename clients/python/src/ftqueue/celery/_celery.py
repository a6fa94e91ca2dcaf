"""What the transport must know of Celery, or tell it. A program that uses only kombu imports none of Celery here."""

import sys
from typing import Any

from ._callers import variables_of


def allow_mingle_and_gossip(driver_type: str) -> None:
    """Celery starts these only for the transports that it lists."""
    if steps := sys.modules.get("celery.worker.consumer"):
        for name in ("Mingle", "Gossip"):
            if step := getattr(steps, name, None):
                step.compatible_transports.add(driver_type)


def is_for_events(exchange: str) -> bool:
    """Events differ from other messages to a topic exchange only by the setting `event_exchange`."""
    state = sys.modules.get("celery._state")
    apps = list(state._get_active_apps()) if state else []
    return exchange == "celeryev" or any(app.configured and app.conf.event_exchange == exchange for app in apps)


def connecting_worker() -> Any:
    """The worker's consumer, if that is making this connection."""
    return variables_of("celery.worker.consumer.consumer", "ensure_connected").get("self")


def is_mingling() -> bool:
    return bool(variables_of("celery.worker.consumer.mingle", "send_hello"))


def continuing_task() -> str | None:
    """The id of a worker's task, if Celery is sending what follows it: a retry, a replacement, a link or a callback."""
    running = variables_of("celery.app.trace", "trace_task")
    if not running or running["eager"] or not variables_of("celery.app.base", "send_task"):
        return None
    has_ended = running["state"] or variables_of("celery.app.trace", "on_error")
    is_continued = has_ended or any(variables_of("celery.app.task", call) for call in ("retry", "replace"))
    return str(running["uuid"]) if is_continued else None


def is_in_warm_shutdown() -> bool:
    """Whether the call comes from a worker's warm shutdown, and no cold one has followed."""
    if not variables_of("celery.worker.worker", "stop"):
        return False
    # It can be the exit code 0.
    cold = sys.modules["celery.worker.state"].should_terminate
    return cold is None or cold is False


def result_expires() -> float | None:
    """In seconds, if rpc:// is storing a result, and results expire."""
    storing = variables_of("celery.backends.rpc", "store_result")
    return storing["self"].expires if storing else None
