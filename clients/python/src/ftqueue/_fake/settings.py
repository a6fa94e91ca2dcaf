"""A queue's settings and overrides, as requests change them."""

import copy
from collections.abc import Iterator
from typing import Any

from .._plain import convert, pb
from .._tasks.rules import DEFAULT_ATTEMPTS
from ..errors import Full
from . import checks

_OF_QUEUE = ("paused", "lease_duration", "max_attempts")


class Settings:
    def __init__(self, name: str) -> None:
        policy = pb.Policy(max_leased_per_group=1, retry_delay={"seconds": 1}, max_retry_delay={"seconds": 600})
        # A response has each field, except for rates that are off.
        for field in policy.DESCRIPTOR.fields:
            if not field.message_type:
                setattr(policy, field.name, getattr(policy, field.name))
            elif field.message_type.name == "Duration":
                getattr(policy, field.name).SetInParent()
        self._plain = pb.Queue(
            name=name,
            max_attempts=DEFAULT_ATTEMPTS,
            default_attempts=True,
            lease_duration={"seconds": 60},
            policy=policy,
        )
        _tidy(self._plain.policy)
        # By their names: the field of the request, and its value.
        self._overrides: dict[str, tuple[str, Any]] = {}

    def change(self, request: pb.SetQueueRequest) -> None:
        self._change_maps(request)
        cleared = (
            self._overrides if "*" in request.clear_overrides else map(convert.override_name, request.clear_overrides)
        )
        for name in list(cleared):
            self._overrides.pop(name, None)
        for field, value in _given(request):
            if request.as_override:
                self._overrides[convert.override_name(field)] = (field, value)
            else:
                _set(self._plain, field, value)
        if request.default_attempts:
            self._plain.max_attempts, self._plain.default_attempts = DEFAULT_ATTEMPTS, True

    def in_force(self) -> pb.Queue:
        queue = copy.deepcopy(self._plain)
        for field, value in self._overrides.values():
            _set(queue, field, value)
        if self._overrides:
            beneath = {name: getattr(self._plain, name) for name in (*_OF_QUEUE, "policy")}
            queue.overrides.CopyFrom(pb.Overrides(settings=sorted(self._overrides), **beneath))
        return queue

    def _change_maps(self, request: pb.SetQueueRequest) -> None:
        queue = self._plain
        texts = {**queue.annotations, **request.annotations}
        texts = {key: text for key, text in texts.items() if key not in request.remove_annotations}
        if len(texts) > 200 or sum(len(f"{key}{text}".encode()) for key, text in texts.items()) > 64 << 10:
            message = "a queue can have 200 annotations, with 64 KiB"
            raise Full(message, code="RESOURCE_EXHAUSTED", reason="ANNOTATIONS_FULL", outcome="executed")
        handled = {name for name in (*queue.on_failure, *request.on_failure) if request.on_failure.get(name, True)}
        attempts = {name: most for name, most in {**queue.task_attempts, **request.task_attempts}.items() if most}
        checks.require(len(handled) <= 200, "on_failure", "can have 200 tasks")
        checks.require(len(attempts) <= 200, "task_attempts", "can have 200 tasks")
        queue.on_failure[:] = sorted(handled)
        queue.annotations.clear()
        queue.annotations.update(texts)
        queue.task_attempts.clear()
        queue.task_attempts.update(attempts)


def _given(request: pb.SetQueueRequest) -> Iterator[tuple[str, Any]]:
    yield from ((field.name, value) for field, value in request.ListFields() if field.name in _OF_QUEUE)
    yield from ((field.name, value) for field, value in request.policy.ListFields())


def _set(queue: pb.Queue, field: str, value: Any) -> None:
    target, policy = queue if field in _OF_QUEUE else queue.policy, queue.policy
    if hasattr(value, "nanos"):
        getattr(target, field).FromSeconds(value.seconds + bool(value.nanos))
    elif isinstance(value, pb.Rate):
        getattr(target, field).CopyFrom(value)
    else:
        setattr(target, field, value)
    if field == "max_attempts":
        queue.default_attempts = False
    elif field == "max_per_hour":
        policy.ClearField("rate")
    elif field == "rate":
        policy.max_per_hour = checks.per_hour(value)
    _tidy(policy)


def _tidy(policy: pb.Policy) -> None:
    """Clears what a response leaves out."""
    if not policy.rate.count or (policy.rate.period.seconds == 3600 and not policy.rate.burst):
        policy.ClearField("rate")
    if not policy.rate_per_group.count:
        policy.ClearField("rate_per_group")
    for name in ("exempt_wakes", "keep_arguments"):
        if not getattr(policy, name):
            policy.ClearField(name)
