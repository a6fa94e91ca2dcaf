"""What Celery and kombu know about a call, but do not pass on to a transport."""

import inspect
from typing import Any


def variables_of(module: str, function: str) -> dict[str, Any]:
    """The local variables of that function, if the current call comes from it. Otherwise none."""
    frame = inspect.currentframe()
    while frame := frame and frame.f_back:
        if frame.f_code.co_name == function and frame.f_globals.get("__name__") == module:
            return dict(frame.f_locals)
    return {}
