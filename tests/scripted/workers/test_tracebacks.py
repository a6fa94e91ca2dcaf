"""A failed attempt keeps its whole traceback, and nothing waits for that."""

import json
import re
import subprocess

from bench import PATIENCE, QUEUE, Bench
from proxy import Proxy


def tracebacks(bench: Bench) -> list[str]:
    """Those that the job history has, oldest first."""
    flags = ["--kind=failed", "--tracebacks", "--json", "--limit=1000", f"--endpoints={bench.cluster.endpoints[0]}"]
    lines = subprocess.check_output([bench.cluster.program, "events", QUEUE, *flags], text=True).splitlines()
    return [event["traceback"] for event in map(json.loads, lines) if "traceback" in event]


def test_a_long_traceback_arrives_whole_though_the_worker_ends(bench: Bench) -> None:
    bench.set(max_attempts=1)
    bench.send("fail")
    bench.start()
    bench.until_settled()
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    bench.worker = None
    [text] = bench.until("it is in the job history", lambda: tracebacks(bench))
    assert re.search(r"cannot deliver (x{2000}|0{2000})", text)
    assert "HTTP 503" in text
    assert re.search(bench.sample.place, text)


def test_a_storm_sends_its_text_once_and_delays_no_release(bench: Bench, proxy: Proxy) -> None:
    bench.set(max_attempts=1)
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.send("fail")
    [text] = bench.until("the first traceback has arrived", lambda: tracebacks(bench))

    proxy.passes.clear()
    bench.send("fail")
    bench.until("a call is held", lambda: len(proxy.times("AddTracebacks")) > 1)
    bench.send("fail", 30)
    assert len(bench.until_settled()) == 32
    proxy.passes.set()
    # A held call can have reached its time limit, so only these are sure to arrive.
    bench.send("fail", 70)
    bench.until("they have the text", lambda: len(tracebacks(bench)) > 70)
    assert set(tracebacks(bench)) == {text}

    entries = [entry for call in proxy.requests("AddTracebacks") for entry in call.tracebacks]
    assert [entry.text for entry in entries if entry.text] == [text]
    times = proxy.times("AddTracebacks")
    assert len(entries) == len(times) <= times[-1] - times[0] + 3


def test_a_worker_works_and_ends_without_a_word_if_tracebacks_are_refused(bench: Bench, proxy: Proxy) -> None:
    proxy.refuses_tracebacks = True
    bench.set(max_attempts=1)
    bench.send("fail")
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("it has tried", lambda: proxy.times("AddTracebacks"))
    bench.send("fail")
    bench.send("sleep")
    assert len(bench.until_settled()) == 2
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    assert "AddTracebacks" not in bench.log()
