"""manage.py ftqueue_worker"""

import os
import re
import subprocess
import sys

import pytest
from django.conf import settings
from django.core import checks
from django.core.management import CommandError, call_command, load_command_class
from support import TIMEOUT, manage, stop, until


def test_it_has_the_flags_of_the_plain_worker():
    plain = subprocess.check_output([sys.executable, "-m", "ftqueue", "--help"], text=True)
    ours = load_command_class("ftqueue.django", "ftqueue_worker").create_parser("manage.py", "").format_help()
    flags = set(re.findall(r"--[a-z-]+", plain))
    assert "--lease" in flags and flags <= set(re.findall(r"--[a-z-]+", ours))


def test_it_can_only_declare(client):
    with pytest.raises(CommandError, match="differs from the code"):
        call_command("ftqueue_worker", "--declare", "--check")
    call_command("ftqueue_worker", "--declare")
    call_command("ftqueue_worker", "--declare", "--check")
    assert [schedule.name for schedule in client.list_schedules("default")] == ["report"]


def test_a_system_check_asks_for_health_checks_of_lasting_connections(monkeypatch):
    monkeypatch.setitem(settings.DATABASES["default"], "CONN_HEALTH_CHECKS", True)
    [warning] = checks.run_checks(tags=["ftqueue"])
    assert "'other'" in warning.msg and "Set CONN_HEALTH_CHECKS" in warning.hint
    monkeypatch.setitem(settings.DATABASES["other"], "CONN_MAX_AGE", 0)
    assert not checks.run_checks(tags=["ftqueue"])


@pytest.mark.parametrize("flags", [["--concurrency", "0"], ["--declare", "--no-declare"], ["--declare", "--reload"]])
def test_wrong_flags_are_named(client, flags):
    with pytest.raises(CommandError, match=flags[0].lstrip("-")):
        call_command("ftqueue_worker", *flags)


def test_it_reloads_also_after_a_broken_edit(client, tmp_path):
    project, began = tmp_path / "project", tmp_path / "began"
    project.mkdir()
    (project / "__init__.py").touch()
    (project / "settings.py").write_text('INSTALLED_APPS = ["ftqueue.django", "project"]')

    def edit(version, rest):
        (project / "new").write_text(f"open({str(began)!r}, 'w').write({version!r})\n{rest}")
        os.replace(project / "new", project / "tasks.py")

    def wait_for(version):
        until(lambda: began.exists() and began.read_text() == version)

    task = f"""
from ftqueue.django import get_app
get_app().task(lambda job: open({str(began)!r}, 'w').write('job'), name='note')
"""
    edit("first", task)
    with manage("ftqueue_worker", "--reload", "--settings=project.settings", PYTHONPATH=str(tmp_path)) as worker:
        wait_for("first")
        edit("broken", "1 / 0")
        wait_for("broken")
        edit("mended", task)
        wait_for("mended")
        client.send("default", "{}")
        wait_for("job")
        stop(worker)


def test_logging_does_not_silence_a_worker_whose_settings_import_the_library(client, tmp_path, capfd):
    (tmp_path / "logged.py").write_text(
        "import ftqueue\n"
        "INSTALLED_APPS, FTQUEUE_APP, LOGGING = ['ftqueue.django'], 'logged.app', {'version': 1}\n"
        "app = ftqueue.App()\n"
        "app.task(lambda job: 1 / 0, name='divide', max_attempts=1)\n"
    )
    client.send("default", "{}")
    with manage("ftqueue_worker", "--until-empty", "--settings=logged", PYTHONPATH=str(tmp_path)) as worker:
        assert worker.wait(TIMEOUT) == 0
    assert "failed: ZeroDivisionError" in capfd.readouterr().err
