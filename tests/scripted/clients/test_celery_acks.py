"""With only its broker changed, Celery loses no task at a crash. What the app has set still holds."""

import json
import subprocess
import sys

import pytest
from processes import wait_for

ANNOTATED = {"annotated": {"acks_late": False}}
BY_DEFAULT = [["plain", "based", "late", "fails"], ["plain", "based", "late"]]


@pytest.mark.parametrize("pool", ["prefork", "solo", "threads", "gevent"])
def test_a_running_task_outlasts_a_kill_of_its_worker(site, pool, tmp_path):
    gate = tmp_path / "gate"
    worker = site.worker("--pool", pool)
    site.send("wait", "order", str(gate))
    wait_for("the start", lambda: worker.said("started"))
    # It takes long enough to start for an early ack to arrive.
    other = site.worker("--pool", pool, "--hostname", "other")
    worker.kill()
    gate.touch()
    site.wait_until()
    assert other.said("started") == ["order"]


@pytest.mark.parametrize(
    ("namespace", "settings", "expected"),
    [
        (None, {"task_annotations": ANNOTATED}, BY_DEFAULT),
        (None, {"CELERY_ANNOTATIONS": ANNOTATED}, BY_DEFAULT),
        ("CELERY", {"CELERY_TASK_ANNOTATIONS": ANNOTATED}, BY_DEFAULT),
        (None, {"task_acks_late": False}, [["late"], ["late"]]),
        (None, {"CELERY_ACKS_LATE": False}, [["late"], ["late"]]),
        ("CELERY", {"CELERY_TASK_ACKS_LATE": False}, [["late"], ["late"]]),
        (None, {"task_annotations": ANNOTATED, "task_reject_on_worker_lost": False}, [BY_DEFAULT[0], []]),
    ],
)
def test_only_what_is_not_set_gets_the_default(site, namespace, settings, expected):
    command = [sys.executable, "programs/with_settings.py", json.dumps([site.broker, namespace, settings])]
    ran = subprocess.run(command, stdout=subprocess.PIPE, text=True, timeout=120, check=True)
    assert json.loads(ran.stdout) == expected
