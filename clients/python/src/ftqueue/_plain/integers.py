"""The calls of the service FTQueue, for queues of 64-bit integers. `request_id` works as it does for `push`."""

from . import pb
from .session import Session
from .steps import Steps


def qcreate(session: Session, label: int, *, request_id: str | None = None) -> Steps[int]:
    """Returns the id of the queue with this label, and creates the queue if needed."""
    return int((yield from session.call_once("QCreate", pb.QCreateRequest(label=label), request_id)).queue_id)


def qdestroy(session: Session, queue_id: int, *, request_id: str | None = None) -> Steps[None]:
    """Deletes a queue and all its items."""
    yield from session.call_once("QDestroy", pb.QDestroyRequest(queue_id=queue_id), request_id)


def qid(session: Session, label: int) -> Steps[int | None]:
    """The id of the queue with this label, or None."""
    answer: pb.QIdResponse = yield from session.call("QId", pb.QIdRequest(label=label))
    return None if answer.queue_id == -1 else answer.queue_id


def qpush(session: Session, queue_id: int, item: int, *, request_id: str | None = None) -> Steps[None]:
    """Adds an integer at the tail of a queue."""
    yield from session.call_once("QPush", pb.QPushRequest(queue_id=queue_id, item=item), request_id)


def qpop(session: Session, queue_id: int, *, request_id: str | None = None) -> Steps[int | None]:
    """Removes the first ready integer and returns it, or None."""
    answer: pb.QPopResponse = yield from session.call_once("QPop", pb.QPopRequest(queue_id=queue_id), request_id)
    return None if answer.empty else answer.item


def qtop(session: Session, queue_id: int) -> Steps[int | None]:
    """The first ready integer, or None. It stays in the queue."""
    answer: pb.QTopResponse = yield from session.call("QTop", pb.QTopRequest(queue_id=queue_id))
    return None if answer.empty else answer.item


def qsize(session: Session, queue_id: int) -> Steps[int]:
    """How many items of a queue are ready."""
    return int((yield from session.call("QSize", pb.QSizeRequest(queue_id=queue_id))).size)
