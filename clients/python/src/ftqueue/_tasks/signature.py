"""Which functions can be tasks, and which arguments they take."""

import contextlib
import inspect
import re
from collections.abc import Callable, Mapping
from typing import Any

from .._json.hints import signature_of
from .job import Job, Reject

_NAMES_OF_A_JOB = re.compile(r".*job.*|_.*|j|t|self|task|ctx|context|attempt|unused", re.IGNORECASE)
_ONLY_OF_A_JOB = {"then", "attempts", "item", "cancelled", "follow_ups", "step", "spawn", "progress"}
_TYPES_OF_ARGUMENTS = re.compile(r"(str|int|float|bool|bytes|list|dict|tuple|set|UUID|Decimal|date|datetime)\b")
# The names that `**kwargs` takes can differ at each send.
_MAX_FORMS = 100


class Binder:
    """Names the arguments of a task's sends. `Signature.bind` is slow, so it checks each form of a call only once."""

    def __init__(self, signature: inspect.Signature) -> None:
        self.signature = signature
        self.defaults = {name: it.default for name, it in signature.parameters.items() if it.default is not it.empty}
        # By the count of positional arguments and the names of the others.
        self._orders: dict[tuple[object, ...], list[str]] = {}

    def by_name(self, args: tuple[Any, ...], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        """In the order of the parameters, so that equal calls have equal bodies. Raises `TypeError` as a call would."""
        parameters, form = self.signature.parameters, (len(args), *kwargs)
        if (order := self._orders.get(form)) is None:
            bound = self.signature.bind(*args, **kwargs)
            order = [*list(parameters)[: len(bound.args)], *bound.kwargs]
            if len(self._orders) < _MAX_FORMS:
                self._orders[form] = order
        given = dict(zip(parameters, args, strict=False), **kwargs)
        return {name: given[name] for name in order}


def signature_without_job(function: Callable[..., object], name: str) -> inspect.Signature:
    """Raises `TypeError` if the function cannot be a task, or seems to lack the job."""
    if is_generator(function):
        raise TypeError(f"the task {name} cannot be a generator")
    parameters = list(signature_of(function).parameters.values())
    if not parameters or parameters[0].kind > inspect.Parameter.POSITIONAL_OR_KEYWORD:
        raise TypeError(f"the first parameter of the task {name} must take the job, as in def {name}(job, ...)")
    if any(each.kind in (each.POSITIONAL_ONLY, each.VAR_POSITIONAL) for each in parameters[1:]):
        raise TypeError(f"arguments travel by name, so the task {name} cannot have *args or positional-only ones")
    if not _looks_like_job(parameters[0], function):
        cure = "add `job` before it, or annotate it with ftqueue.Job"
        raise TypeError(f"the parameter {parameters[0].name!r} of the task {name} would get the job: {cure}")
    return inspect.Signature(parameters[1:])


def is_generator(function: Callable[..., object]) -> bool:
    calls = (function, type(function).__call__)
    return any(inspect.isgeneratorfunction(each) or inspect.isasyncgenfunction(each) for each in calls)


def check_ran(returned: object, name: str) -> None:
    """Raises `Reject` if a task's function has returned its work undone."""
    if returned is None:
        return
    if isinstance(returned, contextlib.ContextDecorator | contextlib.AsyncContextDecorator):
        returned = getattr(returned, "gen", None)
    if (inspect.isgenerator(returned) and returned.gi_frame) or (inspect.isasyncgen(returned) and returned.ag_frame):
        raise Reject(f"the task {name} returned a generator, so its code did not run: a task cannot yield")
    if inspect.iscoroutine(returned) and inspect.getcoroutinestate(returned) == inspect.CORO_CREATED:
        returned.close()
        raise Reject(f"the task {name} returned a coroutine, so its code did not run: an await is missing")


def _looks_like_job(first: inspect.Parameter, function: Callable[..., object]) -> bool:
    """Any name is allowed, so this is a guess. One sign is enough: the annotation, the name or the use."""
    hint = getattr(first.annotation, "__forward_arg__", first.annotation)
    text = "" if hint is first.empty else getattr(hint, "__name__", str(hint))
    if hint in (Job, object) or re.search(r"Job|\bAny\b", f"{hint}"):
        return True
    if _TYPES_OF_ARGUMENTS.match(text):
        return False
    code = getattr(inspect.unwrap(function), "__code__", None)
    return bool(_NAMES_OF_A_JOB.fullmatch(first.name)) or not code or not _ONLY_OF_A_JOB.isdisjoint(code.co_names)
