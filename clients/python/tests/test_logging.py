"""The worker's log under the application's own logging configuration."""

import subprocess
import sys

import pytest
from support import TIMEOUT, python

pytestmark = pytest.mark.ftqueue(replicas=1)
APP = """
import logging.config, os

def configure(**loggers):
    handlers = dict(console={{"class": "logging.StreamHandler"}})
    logging.config.dictConfig(dict(version=1, handlers=handlers, root=dict(handlers=["console"]), loggers=loggers))

{setup}
import ftqueue
app = ftqueue.App()

@app.task(max_attempts=1)
def fail(job):
    raise ValueError("boom")

@app.task(max_attempts=1)
def crash(job):
    os.kill(os.getpid(), 9)
"""


@pytest.fixture
def log_of(client, tmp_path):
    def run(task, setup, *flags):
        (tmp_path / "shop.py").write_text(APP.format(setup=setup))
        client.send("default", "{}", headers={"task": task})
        command = [sys.executable, "-m", "ftqueue", "shop", "--until-empty", *flags]
        return subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=TIMEOUT, check=True).stderr

    return run


@pytest.mark.parametrize("processes", ["0", "1"])
def test_dict_config_does_not_silence_a_failure(log_of, processes):
    assert "failed: ValueError: boom" in log_of("fail", "configure()", "--processes", processes)


def test_dict_config_does_not_silence_the_supervisor(log_of):
    assert "killed by signal 9" in log_of("crash", "configure()")


@pytest.mark.parametrize(
    "setup",
    [
        "configure(ftqueue=dict(level='CRITICAL'))",
        "configure(); logging.getLogger('ftqueue').setLevel('CRITICAL')",
        "logging.getLogger('ftqueue').disabled = True",
    ],
)
def test_an_app_can_still_ask_for_silence(log_of, setup):
    assert "boom" not in log_of("fail", setup)


def test_dict_config_does_not_silence_a_relay_command():
    program = """
        import collections, logging.config
        from ftqueue._outbox import command
        logging.config.dictConfig({"version": 1})
        with command.until_signal(collections.defaultdict(int)):
            print(logging.getLogger("ftqueue").isEnabledFor(logging.WARNING))
    """
    assert python(program) == "True\n"
