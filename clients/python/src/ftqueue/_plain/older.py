"""A replica of release 0.3.0 ignores `NewItem.replace`. This keeps such an item from reaching it."""

from ..errors import Error, Unsupported
from . import failure, pb
from .link import Link
from .steps import Steps, Try


def replaces(request: object) -> bool:
    """Whether a request has an item with `replace`. A Push never has: items with options travel in a Commit."""
    if isinstance(request, pb.CommitRequest):
        return any(item.replace for batch in request.pushes for item in batch.items)
    return isinstance(request, pb.SetScheduleRequest) and request.schedule.item.replace


def check_replace(link: Link, timeout: float) -> Steps[Error | None]:
    """Returns an error unless the replica knows `replace`. It makes a call of the same release that writes nothing.

    The answer is not remembered: gRPC can connect a link to another replica without notice.
    """
    answer = yield Try(
        link, pb.METHODS["CheckLeases"][0], pb.CheckLeasesRequest(leases=[1]).SerializeToString(), timeout
    )
    if isinstance(answer, Unsupported):
        return failure.too_old(link.endpoint, "the option replace")
    if isinstance(answer, Error):
        answer.outcome = "not_executed"
        return answer
    return None
