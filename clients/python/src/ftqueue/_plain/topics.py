"""The calls for topics. Each becomes a method of `Client` and of `AsyncClient`."""

from typing import Unpack

from .._logger import log
from ..values import ItemOptions, NewItem, Page, Published, Subscription
from . import convert, pb
from .queues import list_pages
from .session import Session
from .steps import Steps


def publish(
    session: Session, topic: str, body: bytes | str, *, request_id: str | None = None, **options: Unpack[ItemOptions]
) -> Steps[Published]:
    """Adds one item to every queue that subscribes to a topic, all or none. `commit` publishes several at once.

    The options hold in each queue. If no queue subscribes, it succeeds and stores nothing. `push` explains `request_id`.

    Raises:
        Full: A queue whose subscription is not lossy is full. `metadata["topic"]` names the topic.
    """
    return publish_item(session, topic, NewItem(body, **options), request_id)


def publish_item(session: Session, topic: str, item: NewItem, request_id: str | None) -> Steps[Published]:
    request = pb.PublishRequest(topic=topic, items=[convert.new_item(item)])
    answer = yield from session.call_once("Publish", request, request_id)
    return Published(stored=answer.stored, dropped=answer.dropped)


def subscribe(session: Session, queue: str, pattern: str, *, lossy: bool = False) -> Steps[bool]:
    """Makes a queue get what is published from now on, and creates the queue if needed.

    Args:
        pattern: A topic, or what topics begin with followed by `*`, such as `order.*`: 1 to 100 bytes.
        lossy: The queue loses items that do not fit into it. Otherwise their publisher is refused.

    Returns:
        Whether the subscription is new. After a failover it can be False although the first try has created it.
    """
    request = pb.SubscribeRequest(subscription=pb.Subscription(queue=queue, pattern=pattern, lossy=lossy))
    answer = yield from session.call("Subscribe", request)
    if answer.warning:
        log.warning("a subscription of queue %r: %s", queue, answer.warning)
    return bool(answer.created)


def unsubscribe(session: Session, queue: str, pattern: str) -> Steps[bool]:
    """Deletes a subscription. The queue keeps its items.

    Returns:
        Whether there was one. After a failover it can be False although the first try has deleted it.
    """
    return bool((yield from session.call("Unsubscribe", pb.UnsubscribeRequest(queue=queue, pattern=pattern))).removed)


def list_subscriptions(
    session: Session,
    queue: str | None = None,
    topic: str | None = None,
    *,
    limit: int | None = None,
    page_token: str = "",
) -> Steps[Page[Subscription]]:
    """Lists subscriptions: all, or the first `limit`. Raises `NotFound` if there is no such queue.

    Args:
        queue: Only those of this queue. Without it, the caller needs the right `read` on all queues.
        topic: Only those that match this topic.
    """
    request = pb.ListSubscriptionsRequest(queue=queue, topic=topic, page_token=page_token)
    return list_pages(
        session, "ListSubscriptions", request, limit, lambda answer: map(convert.subscription, answer.subscriptions)
    )
