"""The worker's log under the application's own logging configuration."""

import subprocess
import sys

import pytest
from support import TIMEOUT, python

import ftqueue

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


FACTORY = """
logging.basicConfig(level="INFO", format="%(part)s: %(message)s")
def factory(*args, **kwargs):
    record = logging.LogRecord(*args, **kwargs)
    record.part = {}
    return record
logging.setLogRecordFactory(factory)
"""
BROKEN = {
    "factory": FACTORY.format("1 / 0"),
    "logger": "logging.basicConfig(level='INFO'); logging.getLogger('ftqueue').addFilter(lambda _: 1 / 0)",
    "handler": "logging.basicConfig(level='INFO'); logging.root.handlers[0].addFilter(lambda _: 1 / 0)",
}


def test_a_record_factory_gets_the_name_and_level_of_the_supervisors_line(log_of):
    lines = log_of("crash", FACTORY.format("record.name.upper() + str(record.levelno + 1)")).splitlines()
    assert any(line.startswith("FTQUEUE41: ") and "killed by signal 9" in line for line in lines), lines


def test_a_record_names_the_code_that_has_logged_it(log_of):
    assert "outcome.py" in log_of("fail", "logging.basicConfig(format='%(filename)s')").splitlines()


@pytest.mark.parametrize("broken", BROKEN)
@pytest.mark.parametrize(
    ("task", "processes", "why"), [("fail", "0", "boom"), ("fail", "1", "boom"), ("crash", "1", "killed by signal 9")]
)
def test_a_line_that_cannot_be_logged_goes_to_standard_error(log_of, client, broken, task, processes, why):
    lines = log_of(task, BROKEN[broken], "--processes", processes).splitlines()
    job = client.get_item("default", id=1)
    assert (job.state, job.attempts) == ("dead", 1)
    assert why in job.last_error
    assert any(why in line and "logging raised ZeroDivisionError" in line for line in lines), lines


def test_dict_config_does_not_silence_a_relay_command():
    program = """
        import collections, logging.config
        from ftqueue._outbox import command
        logging.config.dictConfig({"version": 1})
        with command.until_signal(collections.defaultdict(int)):
            print(logging.getLogger("ftqueue").isEnabledFor(logging.WARNING))
    """
    assert python(program) == "True\n"


@pytest.mark.parametrize("parameter", ["period", "ü" * 600], ids=["short", "cut"])
def test_a_job_that_has_failed_before_warns_once_that_it_waits_for_other_code(ftqueue_fake, caplog, parameter):
    old, new = ftqueue.App(), ftqueue.App()
    before = old.task(lambda job, **arguments: 1 / 0, name="report")
    after = new.task(lambda job: None, name="report")
    before.send(**{parameter: "day"})
    ftqueue_fake.run_one(old, before, raise_errors=False)
    for _ in range(2):
        ftqueue_fake.run_one(new, after, raise_errors=False)
    assert [it.levelname for it in caplog.records if "waits for another worker" in it.message] == ["WARNING"]
