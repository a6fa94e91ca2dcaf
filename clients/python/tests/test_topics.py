"""Topics, `max_age` and `max_idle` in the plain client."""

import asyncio
from datetime import timedelta

import pytest
from support import Fake, counts, forward, refuse, until

import ftqueue
from ftqueue import NewItem, Published, Subscription

pytestmark = pytest.mark.ftqueue(replicas=1)


def test_each_subscribed_queue_gets_the_item(cluster, client):
    assert client.publish("order.paid", "nobody listens") == Published(stored=0, dropped=0)
    assert client.subscribe("billing", "order.*") and not client.subscribe("billing", "order.*")
    client.subscribe("audit", "*", lossy=True)
    assert client.publish("order.paid", "7", headers={"a": "b"}, priority=2).stored == 2
    assert asyncio.run(cluster.async_client(timeout=30).publish("user.new", "ada")).stored == 1
    [item] = client.receive("billing", max_items=9)
    assert (item.topic, item.body, item.headers, item.priority) == ("order.paid", b"7", {"a": "b"}, 2)

    billing = Subscription(queue="billing", pattern="order.*", lossy=False)
    audit = Subscription(queue="audit", pattern="*", lossy=True)
    first = client.list_subscriptions(limit=1)
    assert first + client.list_subscriptions(page_token=first.next_page_token) == [billing, audit]
    assert (client.list_subscriptions("billing"), client.list_subscriptions(topic="user.new")) == ([billing], [audit])
    assert client.unsubscribe("billing", "order.*") and not client.unsubscribe("billing", "order.*")
    assert client.publish("order.paid", "8").stored == 1


def test_a_full_queue_refuses_a_commit_unless_it_is_lossy(client):
    client.set_queue("small", max_items=1)
    client.subscribe("small", "t")
    client.subscribe("large", "t")
    client.send("work", "x")
    leased = client.receive("work")
    with pytest.raises(ftqueue.Full) as raised:
        client.commit(leased, {"next": ["y"]}, publishes={"t": ["a", "b"]})
    assert (raised.value.metadata["topic"], counts(client, "large")[0]) == ("t", 0)
    assert client.commit(leased, {"next": ["y"]}, publishes={"t": [NewItem("a")], "none": []}) == [1]
    assert (counts(client, "work"), counts(client, "large")[0]) == ((0, 0, 0, 0), 1)
    client.subscribe("small", "t", lossy=True)
    assert client.publish("t", "c") == Published(stored=1, dropped=1)


def test_a_repeated_publication_counts_once(cluster, client):
    def lose_answer(request):
        forward(cluster.endpoints[0], "Publish", request)
        refuse("UNAVAILABLE", "NO_VIEW")(request)

    client.subscribe("q", "t")
    with Fake(Publish=lose_answer) as fake, ftqueue.Client([fake.endpoint, *cluster.endpoints], timeout=30) as other:
        assert other.publish("t", "a").stored == 1 and fake.requests
    assert client.publish("t", "b", request_id="b") == cluster.client(timeout=30).publish("t", "b", request_id="b")
    assert [item.body for item in client.list_items("q")] == [b"a", b"b"]


def test_old_items_and_idle_queues_go(client):
    assert client.set_queue("aged", max_age=timedelta(seconds=1)).policy.max_age == 1
    assert client.set_queue("idle", max_idle=1).policy.max_idle == 1
    client.send("aged", "x")
    until(lambda: [(queue.name, queue.ready) for queue in client.list_queues()] == [("aged", 0)])
    assert client.set_queue("aged", max_age=0).policy.max_age == 0
