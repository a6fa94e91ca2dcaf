"""Keys of different tasks and topics in one queue, and patterns of other brokers."""

import pytest

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


@pytest.fixture(params=["ftqueue_fake", "ftqueue_cluster"])
def any_cluster(request):
    return request.getfixturevalue(request.param)


def test_a_failed_job_gives_way_to_its_replacement_but_not_to_an_event(any_cluster):
    app, ran = ftqueue.App(name="shop"), []

    @app.task(keep_result=60, topics="edited")
    def render(job, draft):
        ran.append(draft)
        if ran == [1]:
            render.using(key="page", replace=True).send(2)
            raise ftqueue.Retry("busy", delay=0)
        return draft

    app.declare()
    first = render.using(key="page", replace=True).send(1)
    any_cluster.run(app)
    assert (ran, render.result(first, key="page")) == ([1, 2], 2)
    render.using(key="page", replace=True).send(3)
    app.publish("edited", {"draft": 4}, key="page", key_scope="render", replace=True)
    any_cluster.run(app)
    assert sorted(ran) == [1, 2, 3, 4]


@pytest.mark.parametrize("pattern", ["order.#", "order.>", "#", "order.+.paid"])
def test_the_wildcards_of_other_brokers_are_refused(any_cluster, pattern):
    app = ftqueue.App(name="shop")
    with pytest.raises(ValueError, match="no wildcard but"):
        app.task(lambda job: None, topics=pattern)
    with pytest.raises(ftqueue.InvalidRequest, match="wildcard"):
        app.client.subscribe("audit", pattern)
    assert all(app.client.subscribe("audit", it) for it in ("order.*", "lang.c#", "chat.#general"))
