"""Reads an exception together with those inside it and behind it."""

import contextlib
import gc
import os
import sysconfig
import traceback
from collections.abc import Iterator
from types import FrameType

from .._plain.convert import seconds
from .job import FlowError, JobStopped, Reject, Retry, Snooze

# In bytes: what the cluster keeps of an error, and what the frame can take of that.
_ROOM = 1000
_FRAME_ROOM = 250
_MOST_SHOWN = 8
# Python reads all causes of each exception that it formats. So a job that retries by recursion would block its worker for long.
_MOST_FORMATTED = 50
# These are decisions, not faults, so their reason says all.
_CHOSEN = (Retry, Reject, JobStopped)
_STANDARD = (sysconfig.get_path("stdlib") + os.sep, "<frozen ")


def leaves(error: BaseException) -> list[BaseException]:
    """The members of a group, at any depth; or else the exception itself."""
    if isinstance(error, BaseExceptionGroup):
        return [leaf for inner in error.exceptions for leaf in leaves(inner)]
    return [error]


def longest_retry(errors: list[BaseException]) -> Retry | None:
    retries = [error for error in errors if isinstance(error, Retry)]
    return max(retries, key=lambda it: -1 if it.delay is None else seconds(it.delay), default=None)


def only_retries(error: BaseException) -> bool:
    """Whether the job asks to run again, and nothing else went wrong."""
    return all(isinstance(leaf, Retry) for leaf in leaves(error))


def describe(error: BaseException) -> str:
    """A job's last error: the exception, its causes, and where the user's code was. Equal failures get equal text."""
    related = list(_related(error))
    texts: dict[str, str] = {}
    for link, each in related:
        texts.setdefault(_text(each, is_one_of_many=len(related) > _MOST_FORMATTED), link)
    parts = [link + text for text, link in texts.items()]
    if len(parts) > _MOST_SHOWN:
        # The root cause is the last.
        parts[_MOST_SHOWN - 2 : -1] = [f"; {len(parts) - _MOST_SHOWN + 1} more"]
    # The frame of a group is only the end of its `async with`.
    faults = [each for _, each in related if not isinstance(each, _CHOSEN)]
    faults.sort(key=lambda each: isinstance(each, BaseExceptionGroup))
    place = _place(faults)
    return "".join(_fitted(parts, _ROOM - len(place.encode()))) + place


def free_frames(error: BaseException) -> None:
    """Frees the local variables of a failed job, such as a file with a lock. A log handler can keep its traceback."""
    for _, each in list(_related(error, hidden=True)):
        for frame, _ in traceback.walk_tb(each.__traceback__):
            # Clearing would close a coroutine that has only passed the exception on, and still waits.
            # Python tracks a frame only once it has ended.
            if gc.is_tracked(frame):
                with contextlib.suppress(RuntimeError):
                    frame.clear()
                    # Before Python 3.13, this read empties the copy that an error reporter has made.
                    len(frame.f_locals)
        BaseException.with_traceback(each, None)


def _related(error: BaseException, *, hidden: bool = False) -> Iterator[tuple[str, BaseException]]:
    """Each exception once, with the words that link it to the one before."""
    seen, rest = set(), [("", error)]
    while rest:
        link, each = rest.pop()
        if id(each) in seen:
            continue
        seen.add(id(each))
        yield link, each
        is_explained = each.__suppress_context__ or (isinstance(each, _CHOSEN) and _text(each) != type(each).__name__)
        if each.__context__ is not None and (hidden or not is_explained):
            rest.append(("; while handling ", each.__context__))
        if each.__cause__ is not None:
            rest.append(("; caused by ", each.__cause__))
        if isinstance(each, BaseExceptionGroup):
            rest += [("; with ", inner) for inner in reversed(each.exceptions)]


def _text(error: BaseException, *, is_one_of_many: bool = False) -> str:
    with contextlib.suppress(Exception):
        if isinstance(error, Snooze):
            return f"snoozed: {error}".removesuffix(": ")
        if isinstance(error, (*_CHOSEN, FlowError)):
            return str(error) or type(error).__name__
        if is_one_of_many and (error.__cause__ is not None or error.__context__ is not None):
            return f"{type(error).__name__}: {error}".removesuffix(": ")
        return "".join(traceback.format_exception_only(error)).strip()
    return type(error).__name__


def _fitted(parts: list[str], room: int) -> list[str]:
    """Cuts the longest parts, so that one long message hides no cause."""
    encoded = [part.encode(errors="backslashreplace") for part in parts]
    for done, at in enumerate(sorted(range(len(parts)), key=lambda at: len(encoded[at]))):
        encoded[at] = encoded[at][: room // (len(parts) - done)]
        room -= len(encoded[at])
    return [part.decode(errors="ignore") for part in encoded]


def _place(errors: list[BaseException]) -> str:
    """The innermost frame of the user's code, in the first exception that has one."""
    stacks = [list(traceback.walk_tb(error.__traceback__)) for error in errors]
    foreign = [[entry for entry in stack if _is_foreign(entry[0])] for stack in stacks]
    own = [[entry for entry in stack if is_own(entry[0])] for stack in foreign]
    # An application can be installed like a library. It is then the package that the worker has called.
    called = [[entry for entry in stack if package(entry[0]) == package(stack[0][0])] for stack in foreign]
    for stack in filter(None, [*own, *called, *stacks]):
        frame, line = stack[-1]
        place = f"{frame.f_code.co_filename}:{line}, in {frame.f_code.co_name}"
        return f" (at {place.encode(errors='backslashreplace')[-_FRAME_ROOM:].decode(errors='ignore')})"
    return ""


def package(frame: FrameType) -> str:
    return str(frame.f_globals.get("__name__")).partition(".")[0]


def is_own(frame: FrameType) -> bool:
    """Whether it is in no library."""
    return _is_foreign(frame) and not _is_installed(frame)


def _is_installed(frame: FrameType) -> bool:
    return any(folder in frame.f_code.co_filename for folder in ("site-packages", "dist-packages"))


def _is_foreign(frame: FrameType) -> bool:
    """Whether it is neither Python's nor ours."""
    return package(frame) != "ftqueue" and (_is_installed(frame) or not frame.f_code.co_filename.startswith(_STANDARD))
