"""The times of schedules, compared with those of cronsim, which imitates Debian's cron."""

import itertools
import json
import random
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from cronsim import CronSim, CronSimError

import ftqueue

pytestmark = pytest.mark.ftqueue(replicas=1)


def times(cron, after, count):
    try:
        return list(itertools.islice(CronSim(cron, after), count))
    except CronSimError:
        return []


def check(cron, began, found):
    """`found` must be the first times after some moment since `began`."""
    first, last = times(cron, began, 1), times(cron, datetime.now(UTC) + timedelta(seconds=1), 1)
    assert bool(found) == bool(first), cron
    if found:
        assert first[0] <= found[0] <= last[0], cron
        assert found == times(cron, found[0] - timedelta(seconds=1), len(found)), cron


def field(pick, least, most, special=()):
    def entry():
        first, last = sorted(pick.randint(least, most) for _ in range(2))
        step = pick.randint(2, 7)
        plain = ["*", f"*/{step}", f"*/{step}", f"{first}", f"{first}-{last}", f"{first}-{last}/{step}"]
        return pick.choice([*plain, f"{first}/{step}", *special])

    return ",".join(entry() for _ in range(pick.choice([1, 1, 2])))


def test_the_next_time_of_any_expression(client):
    pick = random.Random(1)
    for number in range(500):
        nth = [f"{pick.randint(0, 7)}#{pick.randint(1, 5)}", f"{pick.randint(0, 7)}L"]
        days = [field(pick, 1, 31, ["L"]), field(pick, 1, 12), field(pick, 0, 7, nth)]
        cron = " ".join([field(pick, 0, 59), field(pick, 0, 23), *days])
        began = datetime.now(UTC)
        try:
            found = [client.set_schedule("q", str(number), cron).next_time]
        except ftqueue.Error as error:
            assert "never occurs" in str(error), cron
            found = []
        check(cron, began, found)


def test_the_three_times_that_the_command_prints(cluster):
    for cron in ["0 0 1-7 * */7", "0 0 */2 * MON", "0 0 1,15 * FRI", "0 0 L 2 *", "0 9 * * MON#1", "0 9 * 2 5#5"]:
        command = [cluster.program, "schedule", "set", "q", "s", cron, "", "--json", "--timeout=30s"]
        began = datetime.now(UTC)
        printed = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)["next_times_ms"]
        assert len(printed) == 3
        check(cron, began, [datetime.fromtimestamp(time / 1000, UTC) for time in printed])


def test_the_stored_spelling_of_a_declared_cron_is_no_drift(client):
    app = ftqueue.App(name="shop")
    for cron in ["@Weekly ", "CRON_TZ=Asia/Tokyo 0 3 * * sat-sun", "@every 90m", "0 0 ? feb FRI#L"]:
        app.task(lambda job: None, name=cron, cron=cron)
    app.declare()
    assert (len(client.list_schedules("default")), app._differences()) == (4, [])


def test_a_malformed_cron_is_refused_by_its_name_before_anything_is_stored(client):
    app = ftqueue.App(name="shop")
    app.task(lambda job: None, name="right", cron="@daily")
    app.task(lambda job: None, name="wrong", cron="0 0 30 2 *")
    for start in (app.declare, app.run):
        with pytest.raises(ftqueue.InvalidRequest, match=r"never occurs.*schedule wrong"):
            start()
    assert list(client.list_queues()) == []
