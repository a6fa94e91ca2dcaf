"""A replica ignores fields that it does not know. This keeps callers from being misled."""

from ..errors import Error, InvalidRequest, Unsupported
from . import failure, pb
from .link import Link
from .steps import Steps, Try

PROBE = "CheckLeases"


def lacks_topics(request: object, error: Error) -> bool:
    """Whether the replica took a batch for a topic for one whose queue has no name."""
    if not (isinstance(request, pb.CommitRequest) and isinstance(error, InvalidRequest)):
        return False
    return any(batch.topic and f"pushes[{at}].queue" in error.message for at, batch in enumerate(request.pushes))


def check(link: Link, what: str, timeout: float) -> Steps[Error | None]:
    """Returns an error unless the replica knows `what`. It makes a call of the same release that writes nothing.

    The answer is not remembered: gRPC can connect a link to another replica without notice.
    """
    answer = yield Try(link, pb.METHODS[PROBE][0], pb.CheckLeasesRequest(leases=[1]).SerializeToString(), timeout)
    if isinstance(answer, Unsupported):
        return failure.too_old(link.endpoint, what)
    if isinstance(answer, Error):
        answer.outcome = "not_executed"
        return answer
    return None
