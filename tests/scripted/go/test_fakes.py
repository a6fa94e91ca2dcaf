"""One table of cases runs against a cluster, and against the fakes of Python, TypeScript and Go.

A program makes the calls on each of the last two. It reads a line of JSON with `method`, and the request both as `bytes` and
as `json`. It writes one with either form of the response, or with `reason` and `message`. The methods `reset` and `advance`
make a new fake, and move its clock by `seconds`.
"""

import base64
import json
import subprocess
import time
from collections.abc import Iterator
from concurrent.futures import Future, ThreadPoolExecutor, wait
from datetime import UTC, datetime, timedelta
from pathlib import Path
from typing import Any

import ftqueue
import pytest
from fake_cases import CASES
from fake_steps import OTHER, TOPIC, After, Call, In, Near, Q, Refused
from ftqueue._plain import pb
from ftqueue._plain.steps import run
from ftqueue.testing import Cluster, FakeCluster
from google.protobuf.json_format import MessageToDict, ParseDict
from test_library import LIBRARY

# The messages in which an application gives a setting or an option.
MESSAGES = [pb.NewItem, pb.PushRequest, pb.SetQueueRequest, pb.Policy, pb.Schedule, pb.Subscription]
OUTPUT_ONLY = {f"Schedule.{name}" for name in ("next_time", "last_time", "skipped", "last_skipped_time")}
# It deletes a queue, and the ids of all later queues begin higher.
LAST = "Policy.max_idle"
LEASES = ("lease", "leases", "acks", "lost", "cancelled")


class Real:
    patience = 90

    def __init__(self, client: ftqueue.Client) -> None:
        self._session = client._session

    def call(self, method: str, request: Any) -> Any:
        return run(self._session.call(method, request))

    def advance(self, seconds: float) -> None:
        pass


class Python(Real):
    patience = 0

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._fake = FakeCluster()
        super().__init__(self._fake._client)

    def advance(self, seconds: float) -> None:
        self._fake.advance(seconds)


class Foreign:
    patience = 0

    def __init__(self, process: subprocess.Popen[str]) -> None:
        self._process = process

    def reset(self) -> None:
        self._ask(method="reset")

    def advance(self, seconds: float) -> None:
        self._ask(method="advance", seconds=seconds)

    def call(self, method: str, request: Any) -> Any:
        data = base64.b64encode(request.SerializeToString()).decode()
        said, response = self._ask(method=method, bytes=data, json=MessageToDict(request)), pb.METHODS[method][1]
        if "reason" in said:
            raise ftqueue.Error(said["message"], reason=said["reason"])
        return (
            ParseDict(said["json"], response()) if "json" in said else response.FromString(base64.b64decode(said["bytes"] or ""))
        )

    def _ask(self, **order: Any) -> dict[str, Any]:
        print(json.dumps(order), file=self._process.stdin, flush=True)
        return json.loads(self._process.stdout.readline())


class Play:
    """One run of a case."""

    def __init__(self, target: Real | Foreign, name: str) -> None:
        self._target, self._name = target, name
        self._leases: list[int] = []

    def run(self) -> None:
        for number, step in enumerate(CASES[self._name], 1):
            call, deadline = step, 0.0
            if isinstance(step, After):
                self._target.advance(step.seconds)
                call, deadline = step.call, time.monotonic() + self._target.patience
            while (difference := self._try(call)) and time.monotonic() < deadline:
                time.sleep(0.1)
            assert not difference, f"step {number}, {call.method} {str(call.request)[:200]}: {difference[:500]}"

    def _try(self, call: Call) -> str:
        """Returns how the outcome differs from the expected one, if it does."""
        try:
            response = self._target.call(call.method, request := self.request(call))
            # A busy cluster needs more than one call.
            while call.method == "ChangeFlow" and response.next_page_token:
                request.page_token, before = response.next_page_token, response
                response = self._target.call(call.method, request)
                response.jobs += before.jobs
                response.descendants += before.descendants
        except ftqueue.Error as error:
            wanted = call.expected
            is_right = isinstance(wanted, Refused) and error.reason == wanted.reason and wanted.field in error.message
            # TypeScript refuses a negative duration before any call.
            return "" if is_right or (error.reason == "RangeError" and '"-1s"' in json.dumps(call.request)) else str(error)
        if isinstance(call.expected, Refused):
            return f"it was not refused with {call.expected}"
        if call.method == "Receive":
            self._leases += [item.lease for item in response.items]
        got = MessageToDict(response, preserving_proto_field_name=True, always_print_fields_with_no_presence=True)
        return difference(self._filled(call.expected), got, "response")

    def request(self, call: Call) -> Any:
        return ParseDict(self._filled(call.request), getattr(pb, f"{call.method}Request")())

    def _filled(self, value: Any, field: str = "") -> Any:
        match value:
            case dict():
                return {name: self._filled(it, name) for name, it in value.items()}
            case list():
                return [self._filled(it, field) for it in value]
            case In(seconds):
                return (datetime.now(UTC) + timedelta(seconds=seconds)).isoformat(timespec="milliseconds")
            case str():
                for word in (Q, OTHER, TOPIC):
                    value = value.replace(word, f"{list(CASES).index(self._name):03}-{word[1:-1]}")
            case int() if field in LEASES and self._leases:
                return self._leases[value - 1]
        return value


def difference(expected: Any, got: Any, path: str) -> str:
    match expected:
        case dict() if isinstance(got, dict):
            parts = (difference(it, got.get(name), f"{path}.{name}") for name, it in expected.items())
        case list() if len(expected) == len(got):
            parts = (difference(it, got[at], f"{path}[{at}]") for at, it in enumerate(expected))
        case Near(least, most) if got and least <= float(got.removesuffix("s")) <= most:
            return ""
        case _:
            # JSON has 64-bit numbers as text.
            return "" if str(expected) == str(got) else f"{path} is {got}, not {expected}"
    return "; ".join(filter(None, parts))


@pytest.fixture(scope="module")
def on_cluster() -> Iterator[dict[str, Future[None]]]:
    """The cases wait for the cluster's clock, so several run at once."""
    with Cluster(1) as cluster, ThreadPoolExecutor(8) as threads:
        real = Real(cluster.client(timeout=60))
        runs = {name: threads.submit(Play(real, name).run) for name in CASES if name != LAST}
        wait(runs.values())
        yield runs | {LAST: threads.submit(Play(real, LAST).run)}


@pytest.fixture(scope="module", params=["python", "typescript", "go"])
def fake(request: pytest.FixtureRequest, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Python | Foreign]:
    if request.param == "python":
        yield Python()
        return
    command = ["node", Path(__file__).parent / "fake_calls.mjs"]
    if request.param == "go":
        command = [tmp_path_factory.mktemp("go") / "calls"]
        subprocess.run(["go", "build", "-o", *command, "./internal/fakecalls"], cwd=LIBRARY, check=True)
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield Foreign(process)


@pytest.mark.parametrize("name", CASES)
def test_on_a_cluster(name: str, on_cluster: dict[str, Future[None]]) -> None:
    on_cluster[name].result()


@pytest.mark.parametrize("name", CASES)
def test_on_a_fake(name: str, fake: Python | Foreign) -> None:
    fake.reset()
    Play(fake, name).run()


def given(message: Any) -> Iterator[str]:
    for field, value in message.ListFields():
        yield f"{message.DESCRIPTOR.name}.{field.name}"
        if field.message_type and not field.message_type.GetOptions().map_entry:
            for inner in [value] if hasattr(value, "ListFields") else value:
                yield from given(inner)


@pytest.mark.parametrize(
    "field", sorted({f"{it.DESCRIPTOR.name}.{field.name}" for it in MESSAGES for field in it.DESCRIPTOR.fields} - OUTPUT_ONLY)
)
def test_each_setting_and_option_has_a_case_that_gives_it(field: str) -> None:
    cases = [name for name in CASES if name.partition(":")[0] == field]
    calls = [(name, step) for name in cases for step in CASES[name] if isinstance(step, Call)]
    assert any(field in given(Play(None, name).request(call)) for name, call in calls), "add a case to fake_cases.py"
