"""A wrong callers file or token file ends no worker that has begun, and makes no job dead."""

import hashlib
import subprocess

import ftqueue
import pytest
from bench import PATIENCE, QUEUE, SAMPLES, Bench, only
from ftqueue.testing import Cluster
from proxy import Proxy

forwarding = only("supervisor", "python", "go", "typescript", "rust")
probed = only("supervisor", "python", "go", "typescript")
three_replicas = pytest.mark.parametrize("replicas", [3])

# The token and the permissions that a callers file has for the worker, and the cluster's reason for a refusal.
RIGHT = ("worker", 'work = ["*"]\npush = ["*"]', "")
NO_PUSH = ("worker", 'work = ["*"]', "lacks the right push")
NO_WORK = ("worker", 'push = ["other"]', "lacks the right work")
ROTATED = ("next", RIGHT[1], "does not have the token")
wrong_files = pytest.mark.parametrize("wrong", [ROTATED, NO_WORK], ids=["token", "permission"])
TWICE = "another worker may run it too"


class Guarded(Cluster):
    """Each replica has its own callers file."""

    def start(self, replica, *flags):
        if replica == 0:
            for name in ("admin", "worker", "next"):
                token = subprocess.run([self.program, "token", name, "--admin"], check=True, capture_output=True).stdout
                (self.folder / name).write_bytes(token)
            self.options["token_file"] = str(self.folder / "admin")
            self.environment["FTQUEUE_TOKEN_FILE"] = str(self.folder / "worker")
        super().start(replica, f"--callers={self.write(replica, RIGHT)}", *flags)

    def write(self, replica, entry):
        def section(name, token, permissions):
            digest = hashlib.sha256((self.folder / token).read_bytes().strip()).hexdigest()
            return f'[callers.{name}]\ntokens = ["sha256:{digest}"]\n{permissions}\n'

        draft = self.folder / "draft"
        draft.write_text(section("admin", "admin", "admin = true") + section("worker", *entry[:2]))
        return draft.replace(self.folder / f"callers-{replica}.toml")

    def refuses(self, replica):
        """Whether it refuses the worker a receive or a push."""
        with ftqueue.Client(self.endpoints[replica], token_file=str(self.folder / "worker"), timeout=30) as client:
            try:
                client.send("unused", "{}")
                client.receive("unused", wait=0)
            except ftqueue.Error as error:
                return error.reason in ("TOKEN_INVALID", "RIGHT_MISSING")
        return False


@pytest.fixture
def replicas():
    return 1


@pytest.fixture(params=SAMPLES)
def bench(request, replicas, tmp_path):
    with Guarded(replicas) as cluster:
        bench = Bench(SAMPLES[request.param], cluster, tmp_path)
        yield bench
        bench.close()
        print(*(line[:300] for line in bench.log().splitlines()[-15:]), sep="\n")


def break_file(bench, replica, wrong):
    bench.cluster.write(replica, wrong)
    bench.until("the replica has read the file", lambda: bench.cluster.refuses(replica))


def until_logged(bench, since, *texts):
    bench.until("it logs the reason", lambda: any(text in bench.log()[since:] for text in texts))


@three_replicas
@wrong_files
def test_a_worker_finds_the_replica_that_accepts_it(bench, wrong):
    break_file(bench, 0, wrong)
    break_file(bench, 1, wrong)
    ids = bench.send("sleep", 20)
    bench.start()
    assert bench.until_settled() == []
    assert sorted(bench.begun()) == ids


@forwarding
@three_replicas
def test_a_follow_up_that_one_replica_refuses_waits_for_another(bench):
    bench.set(max_attempts=1, lease=600)
    break_file(bench, 0, NO_PUSH)
    ids = bench.send("forward")
    with Proxy(bench.cluster.endpoints[0]) as refusing, Proxy(bench.cluster.endpoints[1]) as away:
        with away.cut():
            bench.start(ftqueue_endpoints=f"{refusing.endpoint},{away.endpoint}")
            bench.until("it insists", lambda: len(refusing.times("Commit")) > 3 or bench.jobs("dead"))
        assert bench.until_settled() == []
    assert (bench.begun(), bench.client.get_queue("other").ready) == (ids, 1)


@forwarding
@three_replicas
def test_a_follow_up_that_most_replicas_refuse_fails_its_job(bench):
    bench.set(max_attempts=1)
    for replica in range(2):
        break_file(bench, replica, NO_PUSH)
    bench.send("forward")
    with Proxy(bench.cluster.endpoints[2]) as away, away.cut():
        bench.start(ftqueue_endpoints=",".join([*bench.cluster.endpoints[:2], away.endpoint]))
        [job] = bench.until_settled()
    assert NO_PUSH[2] in job.last_error


@wrong_files
def test_a_worker_that_is_refused_from_its_start_ends(bench, wrong):
    break_file(bench, 0, wrong)
    bench.start()
    assert bench.worker.wait(PATIENCE) != 0
    assert wrong[2] in bench.log()


@probed
def test_a_release_that_lacks_a_permission_ends_before_it_changes_anything(bench):
    def stored():
        schedules = [it.name for it in bench.client.list_schedules(QUEUE)]
        subscriptions = [(it.queue, it.pattern) for it in bench.client.list_subscriptions()]
        return schedules, subscriptions, [it.name for it in bench.client.list_queues()]

    others = "".join(f'{it} = ["*"]\n' for it in ("push", "read", "subscribe", "publish"))
    others += f'manage = ["{QUEUE}", "pdf", "ftqueue.releases.*"]\n'
    break_file(bench, 0, ("worker", f'{others}work = ["{QUEUE}", "ftqueue.*"]'))
    bench.start(topic="paid", topic_queue=QUEUE, cron_queue=QUEUE, app="shop")
    bench.send("sleep")
    assert bench.until_settled() == []
    bench.worker.terminate()
    assert bench.worker.wait(PATIENCE) == 0
    before, ids = stored(), bench.send("sleep")
    assert before[:2] == (["report"], [(QUEUE, "paid")])

    bench.start(topic="sent", topic_queue="pdf", app="shop")
    assert bench.worker.wait(PATIENCE) == 1
    assert "lacks the right work on queue pdf" in bench.log()
    assert stored() == before
    assert [(it.id, it.attempts) for it in bench.jobs("ready")] == [(*ids, 0)]


def start_job(bench, **settings):
    bench.set(max_attempts=1, lease=600)
    ids = bench.send("hold")
    bench.start(**settings)
    bench.until("the job runs", bench.begun)
    return ids, len(bench.log())


def finish_while_refused(bench, ids, mend):
    bench.open()
    bench.until("the job has gone on to its end", bench.done)
    ids += bench.send("sleep")
    mend()
    assert bench.until_settled() == []
    assert bench.begun() == ids


def test_a_worker_waits_until_the_callers_file_has_its_token_again(bench):
    ids, since = start_job(bench)
    break_file(bench, 0, ROTATED)
    until_logged(bench, since, ROTATED[2])
    finish_while_refused(bench, ids, lambda: bench.cluster.write(0, RIGHT))


def test_a_worker_waits_until_it_has_its_permission_again(bench):
    # No job runs meanwhile: to a caller without `work`, CheckLeases reports each lease as lost.
    ids = bench.send("sleep")
    bench.start()
    assert bench.until_settled() == []
    break_file(bench, 0, NO_WORK)
    until_logged(bench, 0, NO_WORK[2])
    bench.cluster.write(0, RIGHT)
    ids += bench.send("sleep")
    assert (bench.until_settled(), bench.begun()) == ([], ids)


@pytest.mark.parametrize("state", ["missing", "empty"])
def test_a_worker_waits_for_its_next_token(bench, state):
    ids, since = start_job(bench)
    file = bench.cluster.folder / "worker"
    file.unlink()
    if state == "empty":
        file.touch()
    bench.cluster.write(0, ROTATED)
    until_logged(bench, since, ROTATED[2], str(file))
    finish_while_refused(bench, ids, lambda: (bench.cluster.folder / "next").replace(file))


@probed
@wrong_files
def test_a_refused_worker_is_live_but_not_ready(bench, wrong):
    bench.start(health="127.0.0.1:0")
    bench.until("it is ready", lambda: bench.probe("/readyz")[0] == 200)
    bench.cluster.write(0, wrong)
    bench.until("it is not ready", lambda: bench.probe("/readyz")[0] == 503)
    assert bench.probe("/livez")[0] == 200
    bench.cluster.write(0, RIGHT)
    bench.until("it is ready again", lambda: bench.probe("/readyz")[0] == 200)


def test_a_worker_warns_once_of_a_lease_that_it_cannot_renew(bench, proxy):
    bench.set(lease=6)
    [id] = bench.send("hold")
    bench.start(ftqueue_endpoints=proxy.endpoint)
    bench.until("the job runs", bench.begun)
    with proxy.cut():
        until_logged(bench, 0, TWICE)
        bench.until("the lease has ended", lambda: bench.client.get_queue(QUEUE).leased == 0)
        ticks = len(bench.notes("tick"))
        bench.until("the job goes on", lambda: len(bench.notes("tick")) > ticks + 20)
        [warning] = [line for line in bench.log().splitlines() if TWICE in line]
    assert f"job {id}" in warning
