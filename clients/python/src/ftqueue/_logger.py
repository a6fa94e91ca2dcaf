"""Keeps the log of a command that imports the application after this package."""

import logging

# Nothing logs to it. `dictConfig` and `fileConfig` disable it together with its parent, unless they name the parent.
# That tells their default from an application that has set `disabled` itself.
_WITNESS = logging.getLogger("ftqueue._witness")


def enable_again() -> None:
    """Undoes `disable_existing_loggers` for the logger `ftqueue`. Its level and handlers stay."""
    if _WITNESS.disabled:
        _WITNESS.disabled = logging.getLogger("ftqueue").disabled = False
