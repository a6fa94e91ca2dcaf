"""Items that this worker's code cannot run: it lacks their task, or their arguments do not fit.

During a deploy or a rollback, a worker of another release can run them. So they wait, for as long as the cluster decides.
"""

from ..values import Item
from .arguments import HEADER
from .job import Retry

# Each job of Django's backend has this header.
DJANGO = "django.using"
# The cluster reports a stall if an error begins with this.
OTHER_CODE = "waits for a worker with other code: "


class OtherCode(Retry):
    """The item goes back as a misfit. Its last error begins with `lead`."""

    def __init__(self, error: Exception, lead: str = "") -> None:
        super().__init__(f"{type(error).__name__}: {error}")
        self.lead = lead


def unknown_task(item: Item) -> Exception:
    if item.topic:
        return OtherCode(LookupError(f"this worker has no task for the topic {item.topic!r}"))
    name = item.headers.get(HEADER, "")
    # Django names a task by its path.
    how = "leave a task at that path" if DJANGO in item.headers else f"keep its name with @app.task(name={name!r})"
    cure = f". If it was renamed or moved, {how}" if name else ""
    return OtherCode(LookupError(f"this worker has no task {name!r}{cure}"))


def unfit_arguments(why: str) -> Exception:
    cure = "Give a new parameter a default, and keep an old one until its jobs are done"
    return OtherCode(TypeError(f"{why}. {cure}"), OTHER_CODE)
