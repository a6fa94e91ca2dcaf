"""Stops the task of a cancelled item in a worker's main process, as Celery's `revoke(terminate=True)` would."""

import logging
import weakref
from datetime import UTC, datetime
from typing import Any

from celery import signals
from celery.concurrency.base import BasePool
from celery.worker import state

from . import _celery
from ._leases import Cancelled

log = logging.getLogger("ftqueue")
# Celery 5.5 checks a request again only if its id is revoked or it can expire.
_NEVER = datetime(9000, 1, 1, tzinfo=UTC)
# Celery gives a transport no other way to the pool.
_consumers: weakref.WeakSet[Any] = weakref.WeakSet()


def _note_consumer(sender: object, **_: object) -> None:
    _consumers.add(sender)
    _celery.warn_of_early_acks(sender)


def _note_request(request: Any, **_: object) -> None:
    if note := getattr(request.message.channel, "note_request", None):
        note(request)


signals.worker_ready.connect(_note_consumer)
signals.task_received.connect(_note_request)


def cancelled(channel: object, item: Cancelled) -> None:
    for request in list(state.requests.values()):
        if request.message.channel is channel and request.message.delivery_tag == item.lease:
            try:
                _stop(request)
            except Exception:
                # The result backend can raise anything, which must not end the worker.
                log.exception("cannot revoke the task %s", request.id)


def forget(request: Any) -> bool:
    """Keeps a prefetched task from starting here. False if the pool has it already."""
    if request.time_start or request._apply_result:
        return False
    # A real revocation would reach the result backend, while another worker runs the task.
    request._already_revoked = request.acknowledged = True
    request.expires = _NEVER
    state.reserved_requests.discard(request)
    if state.requests.get(request.id) is request:
        del state.requests[request.id]
    return True


def _stop(request: Any) -> None:
    if not request.time_start:
        _discard(request)
    pool = next((consumer.pool for consumer in _consumers if consumer.app is request.app), None)
    if pool and getattr(pool.terminate_job, "__func__", None) is not BasePool.terminate_job:
        # If the pool has the task but has not begun it, this takes effect when it begins.
        request.terminate(pool)
    elif request.time_start:
        log.warning("this pool cannot stop the task %s, so it runs to its end", request.id)


def _discard(request: Any) -> None:
    """Keeps a prefetched task from starting. Its id must not stay revoked, because an operator can retry the item."""
    request.expires = _NEVER
    state.revoked.add(request.id)
    try:
        request.revoked()
    finally:
        state.revoked.discard(request.id)
