"""Jobs of the sample task `play`, whose code the test writes. README.md has its calls."""

import json
from typing import NamedTuple

import ftqueue
from bench import QUEUE
from flow import OTHER_CODE, Flow


def step(name, **options):
    return {"step": name, **options}


def wait(*names, **options):
    return {"wait": names, **options}


def deploy(bench, calls):
    """Each later run makes these calls."""
    new = bench.folder / "play.new"
    new.write_text(json.dumps(calls))
    new.replace(bench.folder / "play.json")


class Rest(NamedTuple):
    """Why no worker has a job."""

    state: str  # done, dead, waiting or stalled
    detail: str = ""  # the error, or the signal's name


class Play(Flow):
    """With `calls`, it deploys them first."""

    def __init__(self, bench, calls=None, **settings):
        if calls is not None:
            deploy(bench, calls)
        super().__init__(bench, "play", **settings)

    def rest(self):
        """None while the job runs, or can run soon."""
        try:
            job = self.job()
        except ftqueue.NotFound:
            return Rest("done")
        if job.state == "dead":
            return Rest("dead", job.last_error)
        if job.state != "delayed":
            return None
        if job.saved and job.saved.wait_for and job.saved.wait_for.state == "waiting":
            return Rest("waiting", job.saved.wait_for.name)
        return Rest("stalled", job.last_error) if job.last_error.startswith(OTHER_CODE) else None

    def until(self, state):
        """Waits until the job rests, which must be in this state. Gives the detail."""
        rest = self.bench.until(f"job {self.id} is {state}", self.rest)
        assert rest.state == state, rest
        return rest.detail

    def waits(self, name):
        """A sleep has the empty name. A wait for a signal can come after one."""
        if name:
            self.bench.until("no sleep is left", lambda: (rest := self.rest()) and rest != Rest("waiting", ""))
        assert self.until("waiting") == name
        return self

    def outcomes(self):
        self.until("done")
        return self.returned()

    def signal(self, name, value=True):
        return self.client.send_signal(QUEUE, self.id, name, json.dumps(value))

    def goes_on(self):
        """Waits until a stalled job has found fitting code."""
        self.bench.until("it goes on", lambda: (rest := self.rest()) and rest.state != "stalled")
        return self

    def noted(self):
        lines = map(str.split, (self.bench.folder / "notes").read_text().split("\n")[:-1])
        return [what for what, id, _ in lines if int(id) == self.id]

    def steps(self):
        """The name of each step whose function has run, as often as it has."""
        return [what.removeprefix("step:") for what in self.noted() if what.startswith("step:")]
