"""The package's logger, and how a command keeps it if it imports the application after this package."""

import logging

log = logging.getLogger("ftqueue")
FORMAT = "%(asctime)s %(levelname)s %(name)s: %(message)s"

# Nothing logs to it. `dictConfig` and `fileConfig` disable it together with its parent, unless they name the parent.
# That tells their default from an application that has set `disabled` itself.
_WITNESS = logging.getLogger("ftqueue._witness")


def enable_again() -> None:
    """Undoes `disable_existing_loggers` for the logger `ftqueue`. Its level and handlers stay."""
    if _WITNESS.disabled:
        _WITNESS.disabled = log.disabled = False
