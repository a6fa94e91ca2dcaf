"""The times of schedules, compared with those of cronsim, which imitates Debian's cron."""

import itertools
import json
import random
import subprocess
from datetime import UTC, datetime, timedelta

import pytest
from cronsim import CronSim, CronSimError

import ftqueue
from ftqueue._tasks.cron import check_cron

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
            stored = client.set_schedule("q", str(number), cron)
            found = [stored.next_time]
        except ftqueue.Error as error:
            assert "never occurs" in str(error), cron
            found = []
        check(cron, began, found)
        if found:
            # `--declare --check` must not take the stored spelling for drift.
            assert check_cron(stored.cron) == check_cron(cron), cron


def test_the_three_times_that_the_command_prints(cluster):
    for cron in ["0 0 1-7 * */7", "0 0 */2 * MON", "0 0 1,15 * FRI", "0 0 L 2 *", "0 9 * * MON#1", "0 9 * 2 5#5"]:
        command = [cluster.program, "schedule", "set", "q", "s", cron, "", "--json", "--timeout=30s"]
        began = datetime.now(UTC)
        printed = json.loads(subprocess.run(command, capture_output=True, check=True).stdout)["next_times_ms"]
        assert len(printed) == 3
        check(cron, began, [datetime.fromtimestamp(time / 1000, UTC) for time in printed])


def test_a_declaration_refuses_the_same_expressions_as_the_cluster(client):
    entries = "* ? 0 1 7 8 13 24 31 60 L 5L mon FRI#L 1#6 feb x 5-1 1-5 SAT-SUN SUN-MON */0 */7 */61 2/3 1W 1,2"
    crons = ["@daily", "@Weekly ", "@often", "every hour", "", "* * * *", "0 * * * * *", "TZ=UTC @daily"]
    crons += ["CRON_TZ=Asia/Tokyo 0 3 * * *", "0 0 30 2 *", "0 0 30 2 MON", "0 0 29,30 2 *", "0 0 31 4,6 */2"]
    intervals = (
        "10s 1h30m 30m1h 1s1s 90m 0s 1.5s 500ms 10 1d 8784h 8785h -1s 300d 367d 1w2d 1.5h 2days 1M 1H 1year 1x 2000ms"
    )
    crons += ["@every", "TZ=Asia/Tokyo @every 1s", *(f"@every {each}" for each in intervals.split())]
    crons += ["* " * place + entry + " *" * (4 - place) for entry in entries.split() for place in range(5)]

    def accepts(error, call, *arguments):
        try:
            call(*arguments)
        except error:
            return False
        return True

    here = {cron for cron in crons if accepts(ValueError, check_cron, cron)}
    assert here == {cron for cron in crons if accepts(ftqueue.InvalidRequest, client.set_schedule, "q", "s", cron)}
