"""Long logs and long values."""

import re

import ftqueue
from bench import PATIENCE, QUEUE
from flow import parents
from play import Play, step, wait

pytestmark = parents

MIB = 1 << 20
# The checkpoint of 16 KiB, or as much for the archive, and the rest of the request.
SAVE_BYTES = 20 << 10
# Most of it is in the archive, and its end is in the checkpoint.
LONG = [step("first"), step("rows", size=100_000), {"steps": 500}, step("last")]
OUTCOMES = ["first", 100_000, sum(range(500)), "last"]


def test_values_of_1_mib_come_back_after_a_wait(bench):
    # In JSON, a text has two quotes.
    calls = [step("a", size=MIB - 2), step("b"), step("c", size=MIB - 2), wait("go")]
    flow = Play(bench, calls).waits("go")
    flow.signal("go")
    assert (flow.outcomes(), flow.steps()) == ([MIB - 2, "b", MIB - 2, True], ["a", "b", "c"])


def test_a_longer_value_makes_the_job_dead_at_once_and_the_error_names_the_step(bench):
    flow = Play(bench, [step("report", size=MIB + 1), step("mail")])
    error = flow.until("dead")
    assert "report" in error and re.search("1 MiB|1,?048,?576", error)
    assert flow.steps() == ["report"]


def test_a_spawn_follows_a_long_value_and_reads_its_input_only_until_it_has_finished(bench):
    calls = [step("ids", size=2000 * 39), {"spawn": "rows", "count": 30, "lazy": True}, {"join": True}, wait("go")]
    flow = Play(bench, calls).waits("go")
    flow.signal("go")
    assert flow.outcomes() == [2000 * 39, sum(n * n for n in range(30)), True]
    assert (flow.steps(), flow.noted().count("input")) == (["ids"], 1)


def test_a_save_is_as_short_after_thousands_of_steps_as_at_the_start(bench, proxy):
    count = 2000
    flow = Play(bench, [{"steps": count}, wait("go")], ftqueue_endpoints=proxy.endpoint).waits("go")
    sizes = [request.ByteSize() for request in proxy.requests("Save")]
    assert count <= len(sizes) < 1.1 * count
    assert max(sizes) < SAVE_BYTES

    flow.signal("go")
    assert flow.outcomes() == [sum(range(count)), True]
    assert len(proxy.requests("Save")) < len(sizes) + 5, "saved steps have run again"


def test_a_loop_reads_hundreds_of_signals(bench):
    flow = Play(bench, [{"loop": "item"}])
    for round in range(10):
        # A job keeps 32 unread signals.
        for number in range(30):
            flow.signal("item", f"order {round}-{number} " + "x" * 300)
        flow.waits("item")
    flow.signal("item", "end")
    assert flow.outcomes() == [300]


def test_a_retry_resumes_after_a_long_log_or_starts_again_without_it(bench):
    flow = Play(bench, [*LONG, step("ship", fail="reject")])
    flow.until("dead")
    assert bench.client.change_items(QUEUE, "retry", [flow.id], from_start=True) == 1
    flow.until("dead")
    bench.open()
    assert bench.client.retry_items(QUEUE) == 1
    assert flow.outcomes() == [*OUTCOMES, "ship"]
    assert flow.steps() == ["first", "rows", "last", "ship"] * 2 + ["ship"]


def test_a_failure_handler_gets_each_step_of_a_long_log(bench):
    """The samples have no handlers, so an app of the test reads what they have saved."""
    flow = Play(bench, [*LONG, wait("paid")]).waits("paid")
    bench.worker.terminate()
    bench.worker.wait(PATIENCE)

    found = {}
    app = ftqueue.App(bench.cluster.endpoints, queue=QUEUE)
    app.task(lambda job: None, name="play", on_failure=lambda job, failure, _: found.update(failure.steps), undoes=True)
    app.declare()
    bench.client.change_items(QUEUE, "cancel", [flow.id])
    app.run(until_empty=True)
    assert found == {"first": "first", "rows": "x" * 100_000, "last": "last"} | {f"s{n}": n for n in range(500)}
