"""run.py BINARY RELEASE FOLDER, inside isolation.py. RELEASE can be empty. It takes most commands from the manual."""

import contextlib
import json
import os
import re
import subprocess
import sys
import time
from datetime import datetime
from pathlib import Path

from checks import Checks
from control import get, run, until
from load import Load
from machine import create, kubernetes

PAGE = Path("docs/operations/kubernetes.md").read_text() + Path("docs/operations/kubernetes-maintenance.md").read_text()
DOMAIN = "ftqueue-pods.jobs.svc"
# The page says to add these to each command in a secured cluster.
CREDENTIALS = "--tls-ca /secrets/tls/ca.crt --token-file /dev/stdin < certs/admin.token"


def block(words):
    """The page's block of commands that has these words."""
    (found,) = (it for it in re.findall(r"^```sh\n(.*?)^```$", PAGE, re.MULTILINE | re.DOTALL) if words in it)
    return re.sub(r'kubectl exec (.* replicas set ".*")', rf"kubectl exec -i \1 {CREDENTIALS}", found)


def shell(commands):
    ran = subprocess.run(["bash", "-eo", "pipefail", "-c", commands], capture_output=True, text=True, timeout=400, check=False)
    assert ran.returncode == 0, f"{commands}\n{ran.stdout}{ran.stderr}"
    return ran.stdout


def upgrade(values, check=True):
    return run("helm", "upgrade", "ftqueue", os.environ["chart"], "--reuse-values", f"--set={values}", check=check)


def pods():
    return get("pods", "--selector=app.kubernetes.io/name=ftqueue")["items"]


def uids():
    return [pod["metadata"]["uid"] for pod in pods()]


def readiness(pod):
    return next((it for it in pod["status"].get("conditions", []) if it["type"] == "Ready"), {})


def wait_for(*ready):
    until(f"the pods' readiness is {ready}", lambda: tuple(readiness(pod).get("status") == "True" for pod in pods()) == ready)


def is_terminating(name):
    return "deletionTimestamp" in get("pod", name)["metadata"]


def hook_runs():
    """This PID namespace has only the processes of the node."""
    return "--require-spare" in run("busybox", "ps", "-o", "args").stdout


def fetch(url):
    token = Path("certs/admin.token").read_text().strip()
    return run("curl", "--silent", "--show-error", "--fail", "--noproxy", "*", "--cacert", "certs/ca.pem", "--oauth2-bearer", token, url).stdout


def last_backups():
    """What each replica's metrics say of the last backup."""
    pages = (fetch(f"https://ftqueue-{pod}.{DOMAIN}:7200/metrics") for pod in range(3))
    return [[float(it) for it in re.findall(r"^ftqueue_last_backup_timestamp_seconds (\S+)", page, re.MULTILINE)] for page in pages]


def seconds(since, to):
    return (datetime.fromisoformat(to) - datetime.fromisoformat(since)).total_seconds()


def volume(claim):
    return Path(get("pv", get("pvc", claim)["spec"]["volumeName"])["spec"]["local"]["path"])


def scheduled_backup_succeeded():
    """A Job that was made by hand sets lastSuccessfulTime too."""
    status = get("cronjob", "ftqueue-backup")["status"]
    return "lastScheduleTime" in status and status.get("lastSuccessfulTime", "") >= status["lastScheduleTime"]


@contextlib.contextmanager
def cut_off(name):
    """The pod hears no other replica. A pod that replaces it has another address."""
    address = get("pod", name)["status"]["podIP"]
    rules = [("FORWARD", side, address, "-p", "udp", "--dport", "7100", "-j", "DROP") for side in ("-s", "-d")]
    for rule in rules:
        run("iptables", "--wait", "--insert", *rule)
    yield
    for rule in rules:
        run("iptables", "--wait", "--delete", *rule)


class Story:
    """Between two steps, three pods are ready."""

    def __init__(self, checks, binary, folder):
        self.checks, self.binary, self.folder = checks, binary, folder

    def call(self, *arguments):
        return run(self.binary, *arguments, "--timeout=60s").stdout

    def load(self, what):
        return Load(self.checks, what, self.binary, self.folder)

    def kept(self, *options):
        return sorted(re.findall(r"kept-\w+", self.call("peek", "kept", *options)))

    def install(self):
        values = "ftqueue,image.tag=first,cpu=10m,http.enabled=true"
        shell(block("ftqueue certs certs").replace("registry.example.org/ftqueue", values))
        shell(block("/ftqueue status --tls-ca"))
        os.environ.update(FTQUEUE_ENDPOINTS=f"{DOMAIN}:7000", FTQUEUE_TLS_CA="certs/ca.pem", FTQUEUE_TOKEN_FILE="certs/admin.token")
        self.call("send", "kept", "kept-first")
        self.checks.equal("the Service leads to a replica", self.kept("--endpoints=ftqueue.jobs.svc:7000"), ["kept-first"])
        self.checks.true("a replica finds its memory limit", 'memory="1.0 GiB"' in run("kubectl", "logs", "ftqueue-0").stdout)

    def keda(self):
        url, field = re.search(r"url: http(://\S+)\s+valueLocation: queue\.(\w+)\n", PAGE).groups()
        self.call("send", "mail", "job")
        self.checks.equal("the recipe's URL has the number", json.loads(fetch(f"https{url}"))["queue"].get(field), 1)

    def upgrade(self):
        with self.load("upgrade"):
            shell(block("image.tag=VERSION").replace("VERSION", "second"))
        new = pods()
        self.checks.equal("all pods have the new image", [it["spec"]["containers"][0]["image"] for it in new], ["ftqueue:second"] * 3)
        for earlier, later in [(new[2], new[1]), (new[1], new[0])]:
            name = earlier["metadata"]["name"]
            serving = re.search(r"(\S+) +INFO serving calls", run("kubectl", "logs", name).stdout)[1]
            # Kubernetes rounds its times down, and the kubelet adds a probe when a container has started.
            waited = seconds(serving, later["metadata"]["creationTimestamp"])
            self.checks.true(f"the upgrade waits after {name} serves", waited >= 7, f"{waited} s")

    def pod_down(self):
        before = pods()[2]
        start, repair = block("memory=2Gi").split("\n", 1)
        with self.load("a pod is down") as load, cut_off("ftqueue-0"):
            wait_for(False, True, True)
            shell(start)
            until("the rollout deletes pod 2", lambda: is_terminating("ftqueue-2"))
            # At least 15 s: longer than a stop takes, and than CoreDNS lets an answer live.
            load.wait_for(30)
            waiting = pods()[2]
            self.checks.equal("pod 2 is not replaced", waiting["metadata"]["uid"], before["metadata"]["uid"])
            self.checks.equal("a client reaches it", self.kept(f"--endpoints=ftqueue-2.{DOMAIN}:7000"), ["kept-first"])
            addresses = run("getent", "ahostsv4", DOMAIN).stdout.split()
            self.checks.true("the name of all pods has its address", waiting["status"]["podIP"] in addresses, addresses)
            ran = run("kubectl", "exec", "ftqueue-1", "--", "/ftqueue", "health", f"--endpoint=ftqueue-2.{DOMAIN}:7000", check=False)
            self.checks.true("a peer reaches it", ran.returncode == 0, ran.stderr)
            shell(repair)
            wait_for(True, True, True)
        self.checks.true("calls never wait for a majority", load.slowest < 10, f"{load.slowest} s")
        limits = [it["spec"]["containers"][0]["resources"]["limits"]["memory"] for it in pods()]
        self.checks.equal("the rollout goes on once pod 0 is back", limits, ["2Gi"] * 3)

    def failed_upgrade(self):
        before = uids()
        with self.load("a failed upgrade"):
            upgrade("image.tag=missing,image.pullPolicy=Never")
            until("the last pod lacks its image", lambda: "ErrImageNeverPull" in json.dumps(pods()))
            upgrade("image.tag=second,image.pullPolicy=IfNotPresent")
            wait_for(True, True, True)
        self.checks.equal("another upgrade repairs it, and leaves the other pods", uids()[:2], before[:2])

    def add_caller(self):
        """The kubelet brings the changed Secret to the pods during the next steps."""
        shell(block("ftqueue token nightly"))

    def scale(self):
        before, grow = uids(), block("replicas=5")
        with self.load("scale"):
            shell(grow)
            wait_for(*[True] * 5)
            self.checks.equal("a new pod has the item", self.kept(f"--endpoints=ftqueue-4.{DOMAIN}:7000"), ["kept-first"])
            shell(re.search(r"list\(\).*\n", grow)[0] + block("replicas=3"))
            wait_for(True, True, True)
        self.checks.equal("scaling replaces no pod", uids(), before)

    def lost_volume(self):
        before = volume("data-ftqueue-1")
        with self.load("a lost volume"):
            shell(block("delete pvc data-ftqueue-1"))
            wait_for(True, True, True)
        self.checks.true("the pod has another volume", volume("data-ftqueue-1") != before)
        self.checks.equal("it has the item again", self.kept(f"--endpoints=ftqueue-1.{DOMAIN}:7000"), ["kept-first"])

    def back_up(self):
        create({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"},
                "spec": {"accessModes": ["ReadWriteMany"], "resources": {"requests": {"storage": "1Gi"}}}})
        for pod in range(3):
            send = (self.binary, "send", "kept", "no", "--token-file=nightly.token", f"--endpoints=ftqueue-{pod}.{DOMAIN}:7000")
            until(f"replica {pod} knows the caller, and refuses its push", lambda send=send: "nightly" in run(*send, check=False).stderr)
        self.checks.equal("no replica knows of a backup", last_backups(), [[]] * 3)
        with self.load("back up"):
            start = time.time()
            log = shell(block("backup.schedule"))
            files = volume("backups")

            def names():
                return sorted(it.name for it in files.iterdir())

            (first,) = names()
            self.checks.true("the log names the file", first in log, log)
            told = last_backups()
            self.checks.true("each replica has its time", all(it and start - 1 <= it[0] <= time.time() for it in told), told)
            other, oldest = "ftqueue-2-20200101T000000Z.backup", "ftqueue-20200101T000000Z.backup"
            (files / other).touch()
            (files / oldest).hardlink_to(files / first)

            run("kubectl", "create", "secret", "generic", "wrong", "--from-literal=token=wrong")
            upgrade("backup.keep=2,backup.tokenSecret=wrong")
            run("kubectl", "create", "job", "fails", "--from=cronjob/ftqueue-backup")
            until("a backup fails", lambda: get("job", "fails")["status"].get("failed"))
            run("kubectl", "delete", "job", "fails", "--cascade=foreground")
            self.checks.equal("a failed backup changes no file", names(), [other, oldest, first])
            self.checks.equal("nor the metric", last_backups(), told)

            self.call("send", "kept", "kept-second")
            upgrade("backup.tokenSecret=ftqueue-backup,backup.schedule=* * * * *")
            until("the schedule makes a backup", scheduled_backup_succeeded)
            upgrade("backup.schedule=")
        # The schedule can have fired again meanwhile.
        until("no backup runs", lambda: not get("pods", "--selector=app.kubernetes.io/name=ftqueue-backup")["items"])
        self.checks.true("two backups stay, and that of another cluster", len(names()) == 3 and names()[0] == other, names())
        self.checks.true("the oldest is removed", oldest not in names(), names())
        self.backup = names()[-1]

    def restore(self):
        self.call("send", "kept", "kept-late")
        before = volume("data-ftqueue-0")
        shell(block("helm get values"))
        with cut_off("ftqueue-0"):
            wait_for(False, True, True)
            run("kubectl", "rollout", "restart", "statefulset/ftqueue")
            until("the hook of pod 2 runs", hook_runs)
            self.uninstall()
        steps = block("backup.restore=")
        # Without the wait for Jobs, which is meant to fail.
        shell("file=missing.backup\n" + steps[:steps.index(" &&\n    kubectl logs")].replace("--wait --wait-for-jobs", ""))
        until("the restore fails", lambda: get("job", "ftqueue-restore-0")["status"].get("failed"))
        ran = upgrade("backup.restore=", check=False)
        self.checks.true("no replica starts after a failed restore", "is not complete" in ran.stderr, ran.stderr)

        log = shell(f"file={self.backup}\n{steps}")
        self.checks.true("the log shows each restore", log.count(self.backup) >= 3, log)
        self.checks.true("the volumes are new", volume("data-ftqueue-0") != before)
        for pod in range(3):
            kept = self.kept(f"--endpoints=ftqueue-{pod}.{DOMAIN}:7000")
            self.checks.equal(f"replica {pod} has what was sent before the backup", kept, ["kept-first", "kept-second"])
        said = self.call("resume", "--restored")
        self.checks.true("the restored queues were paused", "resumed 0" not in said, said)
        # The backup can have a job of the load.
        self.call("delete", "load", "--yes")
        with self.load("the restored cluster"):
            run("kubectl", "delete", "pod", "ftqueue-0")
            wait_for(True, True, True)

    def uninstall(self):
        start = time.monotonic()
        run("helm", "uninstall", "ftqueue")
        until("the pods are gone", lambda: not pods())
        print(f"the pods were gone {time.monotonic() - start:.0f} s after `helm uninstall`", flush=True)


def main(binary, release, folder):
    checks = Checks()
    chart, image = Path("deploy/helm/ftqueue").resolve(), None
    if release:
        (chart,) = Path(release).glob("ftqueue-[0-9]*.tgz")
        (image,) = Path(release).glob("ftqueue-image-*.tar.gz")
    # The page's commands use this variable.
    os.environ["chart"] = str(chart)
    work = folder / "work"
    (work / "bin").mkdir(parents=True)
    (work / "bin/ftqueue").symlink_to(binary)
    os.environ["PATH"] = f"{work}/bin:{os.environ['PATH']}"
    os.chdir(work)
    story = Story(checks, binary, work)
    with contextlib.ExitStack() as stack:
        def start():
            stack.enter_context(kubernetes(folder, binary, image, "jobs"))

        for step in (start, story.install, story.keda, story.upgrade, story.pod_down, story.failed_upgrade, story.add_caller, story.scale,
                     story.lost_volume, story.back_up, story.restore, story.uninstall):
            checks.part(step.__name__, step)
            if checks.failed:
                subprocess.run(f"tail -n 5 {folder}/*.log; kubectl get pods; kubectl events | tail -n 20", shell=True, check=False)
                break
    print(f"{checks.passed} passed, {checks.failed} failed")
    return 1 if checks.failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2], Path(sys.argv[3])))
