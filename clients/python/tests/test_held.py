"""A worker on a cluster that has not finished its upgrade."""

from support import Refusal, counts, until
from test_deploys import working
from test_flows_faults import proxy

import ftqueue


def test_a_worker_says_so_and_begins_once_the_upgrade_has_finished(shared, caplog):
    app, ran, is_old = ftqueue.App(), [], [True]
    app.task(lambda job: ran.append(job), name="mail", on_failure=lambda job, failure, arguments: None).send()

    def check(request, send):
        if is_old:
            raise Refusal("UNIMPLEMENTED", "")
        return send(request)

    with proxy(shared, CheckRelease=check) as replica, working(app):
        until(lambda: len(replica.requests) > 2)
        assert {type(it).__name__ for it in replica.requests} == {"CheckReleaseRequest"}
        assert "finished its upgrade" in caplog.text and "no on_failure" not in caplog.text
        is_old.clear()
        until(lambda: ran)
    assert counts(app.client, "default") == (0, 0, 0, 0)
