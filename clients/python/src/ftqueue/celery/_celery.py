"""What the transport must know of Celery, or tell it. A program that uses only kombu imports none of Celery here."""

import logging
import sys
from typing import Any

from ._callers import variables_of

log = logging.getLogger("ftqueue")


def allow_mingle_and_gossip(driver_type: str) -> None:
    """Celery starts these only for the transports that it lists."""
    if steps := sys.modules.get("celery.worker.consumer"):
        for name in ("Mingle", "Gossip"):
            if step := getattr(steps, name, None):
                step.compatible_transports.add(driver_type)


def warn_of_early_acks(consumer: Any) -> None:
    """For a worker that has started."""
    if consumer.connection is None or consumer.connection.transport.driver_type != "ftqueue":
        return
    tasks = {name: task for name, task in consumer.app.tasks.items() if not name.startswith("celery.")}
    if unsafe := sorted(name for name, task in tasks.items() if not (task.acks_late and task.reject_on_worker_lost)):
        cure = "set task_acks_late and task_reject_on_worker_lost to True, and make them idempotent"
        log.warning("a crash loses running tasks, such as %s: %s", unsafe[0], cure)


def is_for_events(exchange: str) -> bool:
    """Events differ from other messages to a topic exchange only by the setting `event_exchange`."""
    state = sys.modules.get("celery._state")
    apps = list(state._get_active_apps()) if state else []
    return exchange == "celeryev" or any(app.configured and app.conf.event_exchange == exchange for app in apps)


def is_worker_connecting() -> bool:
    return bool(variables_of("celery.worker.consumer.consumer", "ensure_connected"))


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
