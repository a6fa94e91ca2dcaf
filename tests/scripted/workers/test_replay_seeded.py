"""Random edits, deploys and rollbacks meet waiting flows. The model in replay_model.py judges each job.

FTQ_SEEDS=50 runs the seeds 1 to 50, and FTQ_SEED=17 only that one.
"""

import itertools
import json
import os
import random

import pytest
import replay_model
from bench import QUEUE
from flow import parents
from play import Play, deploy, step, wait

ROUNDS = 12
ONLY_SEED = os.environ.get("FTQ_SEED")
SEEDS = [int(ONLY_SEED)] if ONLY_SEED else range(1, int(os.environ.get("FTQ_SEEDS", "3")) + 1)


class Developer:
    """Writes the releases."""

    def __init__(self, rng):
        self.rng = rng
        self.names = (f"call{number:03}" for number in itertools.count())
        self.releases = [[self.new_call(kind) for kind in ("step", "send", "wait", "step", "wait", "step", "wait")]]

    def new_call(self, kind=None):
        kind, name = kind or self.rng.choice(["step", "step", "send", "wait"]), next(self.names)
        return {"step": step(name), "send": {"send": name}, "wait": wait(name)}[kind]

    def release(self):
        """Edits the last release, or rolls back to one of the three before it."""
        change = self.rng.choice(["add", "unguard", "replace", "remove", "rename", *["guard", "roll back"] * 2])
        code = list(self.releases[-1])
        place = self.rng.randrange(len(code))
        match change:
            case "add":
                code.insert(self.rng.randint(0, len(code)), self.new_call())
            case "guard":
                call = self.new_call()
                code.insert(place, {"added": replay_model.identity(call)[1], "then": [call]})
            case "unguard":
                code = [each for call in code for each in call.get("then", [call])]
            case "replace":
                code[place] = {"added": next(self.names), "then": [self.new_call()], "else": [code[place]]}
            case "remove" if len(code) > 3:
                del code[place]
            case "rename" if "added" not in code[place]:
                code[place] = self.new_call(replay_model.identity(code[place])[0])
            case "roll back":
                code = self.rng.choice(self.releases[-4:-1] or self.releases)
        self.releases.append(code)
        return code


class Trial:
    """Real jobs, each with its model."""

    def __init__(self, bench):
        self.bench = bench
        self.jobs = []

    def unfinished(self):
        return [model for _, model in self.jobs if model.state != "done"]

    def round(self, code, signalled, *, start=False):
        """Deploys the code, and runs the stalled jobs, the waiting ones that `signalled` picks, and perhaps a new one."""
        print("deploy", json.dumps(code))
        bench = self.bench
        # A stalled job runs by itself. No run with the earlier code may count for this round.
        bench.set(paused=True)
        bench.until("no job runs", lambda: bench.client.get_queue(QUEUE).leased == 0)
        deploy(bench, code)
        if start:
            self.jobs.append((Play(bench), replay_model.Job()))
        woken = []
        for flow, model in self.jobs:
            if model.state == "stalled":
                bench.client.change_items(QUEUE, "retry_now", [flow.id])
            elif model.state == "waiting" and signalled(model):
                assert flow.signal(model.at, model.at)
                model.signals.add(model.at)
            elif model.state != "new":
                continue
            woken.append((flow, model, flow.noted().count("begin")))
        bench.set(paused=False)

        for flow, model, runs in woken:
            model.run(code)
            print(f"  job {flow.id} must be {model.state} {model.at}")
            bench.until("it has run", lambda flow=flow, runs=runs: flow.noted().count("begin") > runs)
            assert model.at in flow.until(model.state)
            assert flow.steps() == model.saved("step")
            if model.state == "done":
                assert flow.returned() == model.outcomes
        assert bench.client.get_queue("other").ready == sum(len(model.saved("send")) for _, model in self.jobs)


@parents
@pytest.mark.parametrize("seed", SEEDS)
def test_no_saved_call_repeats_and_a_job_stalls_only_where_the_rule_says(bench, seed):
    print(f"FTQ_SEED={seed}")
    rng = random.Random(seed)
    developer, trial = Developer(rng), Trial(bench)
    # So any failed attempt shows as a death.
    bench.set(max_attempts=1)
    bench.client.set_queue("other")
    trial.round(developer.releases[0], lambda _: False, start=True)
    for _ in range(ROUNDS):
        trial.round(developer.release(), lambda _: rng.random() < 0.5, start=True)

    while unfinished := trial.unfinished():
        oldest = unfinished[0]
        trial.round(oldest.fitting, lambda model, oldest=oldest: model.fitting == oldest.fitting)
        assert oldest.state != "stalled"
    assert bench.jobs() == []
