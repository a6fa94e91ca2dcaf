"""Stops tasks in a worker's main process: cancelled ones, as `revoke(terminate=True)` would, and prefetched ones."""

import weakref
from datetime import UTC, datetime
from typing import Any

from celery import signals
from celery.concurrency.base import BasePool
from celery.worker import state

from .._logger import log
from . import _celery
from ._leases import Cancelled

# Celery 5.5 checks a request again only if its id is revoked or it can expire.
_NEVER = datetime(9000, 1, 1, tzinfo=UTC)
# Celery gives a transport no other way to the pool.
_consumers: weakref.WeakSet[Any] = weakref.WeakSet()
# By request, while the pool of threads has it. Celery itself drops the future.
_futures: weakref.WeakValueDictionary[Any, Any] = weakref.WeakValueDictionary()
_PREFORK, _THREADS = "celery.concurrency.prefork", "celery.concurrency.thread"


def _note_consumer(sender: object, **_: object) -> None:
    _consumers.add(sender)
    if hasattr(_channel_of(sender), "draining"):
        _watch_pool(sender)


def _channel_of(consumer: Any) -> Any:
    return getattr(consumer.task_consumer, "channel", None)


def _watch_pool(consumer: Any) -> None:
    """Celery has no signal between the end of its loop and its wait for the pool."""
    pool = consumer.pool
    kind, stop, apply, flush = type(pool).__module__, pool.stop, pool.on_apply, pool.flush

    def drain_and_stop() -> None:
        # A cold shutdown calls it again, in a signal handler.
        pool.stop = stop
        if not (_celery.is_in_warm_shutdown() and (channel := _channel_of(consumer))):
            stop()
            return
        # Elsewhere, as with gevent, a task can be on its way into the pool, and its request does not show that.
        with channel.draining(gives_back=bool(consumer.hub) and kind in (_PREFORK, _THREADS)):
            stop()

    def apply_and_note(*arguments: Any, **options: Any) -> Any:
        result = apply(*arguments, **options)
        _futures[getattr(options.get("accept_callback"), "__self__", None)] = result.f
        return result

    def flush_unless_draining() -> None:
        # Celery 5.7 would forget a task that is in a child's pipe. It would run, get no ack, and run again.
        if not _celery.is_in_warm_shutdown():
            flush()

    pool.stop = drain_and_stop
    if kind == _PREFORK and flush:
        pool.flush = flush_unless_draining
    if kind == _THREADS:
        pool.on_apply = apply_and_note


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
            except Exception:  # noqa: BLE001 - the result backend can raise anything, which must not end the worker
                log.exception("cannot revoke the task %s", request.id)


def forget(request: Any) -> bool:
    """Keeps a prefetched task from starting here. False if the pool has begun it, or still can."""
    # Another strategy, such as that of celery-batches, runs a task and leaves no sign on its request.
    if request.task.Strategy != "celery.worker.strategy:default":
        return False
    future = _futures.get(request)
    if request.time_start or (request._apply_result and not (future and future.cancel())):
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
