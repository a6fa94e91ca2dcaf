"""Runs a replica with the chart's addresses and host names, and calls it as a probe, Prometheus or another pod would.

The replica listens on all addresses, so it gets a network namespace that has only the loopback.
"""

import contextlib
import functools
import json
import re
import subprocess
import tempfile
from pathlib import Path

import yaml
from control import run, until
from render import Release

UNSHARE = ("unshare", "--user", "--map-root-user", "--net")
NO_IPV6 = "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"
PORTS = {"http": {"enabled": True}, "sqs": {"enabled": True}}


class Replica:
    def __init__(self, binary, process):
        self.binary = binary
        self.enter = ("nsenter", f"--target={process.pid}", "--user", "--net", "--preserve-credentials")

    def is_ready(self, address):
        return run(*self.enter, self.binary, "health", f"--endpoint={address}:7000", check=False).returncode == 0

    def get(self, url, *options):
        """The status of the answer, or 0 if there is none."""
        curl = ("curl", "--silent", "--noproxy", "*", "--output", "/dev/null", "--write-out", "%{http_code}")
        return int(run(*self.enter, *curl, *options, url, check=False).stdout)

    def call(self, *arguments):
        return run(*self.enter, self.binary, *arguments, "--endpoints=127.0.0.1:7000").stdout

    def read(self, url):
        return json.loads(run(*self.enter, "curl", "--silent", "--fail", "--noproxy", "*", "--connect-to", "::127.0.0.1:", url).stdout)

    def ports(self, address):
        pages = ["7200/metrics", "7081/", "9324/health"]
        return [self.is_ready(address), *(self.get(f"http://{address}:{page}") == 200 for page in pages)]

    def by_name(self, scheme, names, *options):
        return {name: self.get(f"{scheme}://{name}:7081/", "--connect-to", "::127.0.0.1:", *options) for name in names}

    def sqs_by_name(self, names):
        request = ("--connect-to", "::127.0.0.1:", "--aws-sigv4", "aws:amz:any:sqs", "--user", "dummy:dummy", "--data", "Action=ListQueues")
        return {name: self.get(f"http://{name}:9324/", *request) for name in names}


@contextlib.contextmanager
def replica(binary, values, *flags, prepare="true"):
    of_image = re.search(r"FTQUEUE_LISTEN=(\S+)", Path("deploy/Dockerfile").read_text())[1]
    variables = {"FTQUEUE_LISTEN": of_image} | Release(PORTS | values).variables()
    # The others name files that only a pod has.
    names = ["FTQUEUE_LISTEN", "FTQUEUE_METRICS", "FTQUEUE_HTTP", "FTQUEUE_HTTP_HOST", "FTQUEUE_SQS", "FTQUEUE_TRUSTED_NETWORK"]
    with tempfile.TemporaryDirectory() as data, subprocess.Popen(
        [*UNSHARE, "sh", "-ec", f'ip link set lo up; {prepare}; {binary} init --data={data} >/dev/null; echo; exec "$@"', "sh",
         "env", *(f"{name}={variables[name]}" for name in names),
         binary, "serve", "--id=0", "--cluster=0=127.0.0.1:7100", f"--data={data}", "--log=error", *flags],
        stdout=subprocess.PIPE,
    ) as process:
        try:
            # The line says that the namespace exists. Before it, a call would go to this machine's ports.
            assert process.stdout.readline(), "the namespace cannot be prepared"
            started = Replica(binary, process)
            until("the replica is ready", lambda: process.poll() is not None or started.is_ready("127.0.0.1"))
            assert process.poll() is None, "the replica has ended"
            yield started
        finally:
            process.kill()


def full_names(domain):
    return [f"{host}.jobs.svc.{domain}" for host in ["ftqueue", "ftqueue-pods", "ftqueue-0.ftqueue-pods"]]


def check_keda(checks, started):
    """Reads what the triggers of the page's recipe would."""
    recipe = re.search(r"^apiVersion: keda.*?(?=^```)", Path("docs/operations/kubernetes.md").read_text(), re.MULTILINE | re.DOTALL)[0]
    spec = yaml.safe_load(recipe)["spec"]
    triggers = [it["metadata"] for it in spec["triggers"]]
    # KEDA's default is 0, and without a worker a deploy declares nothing.
    checks.true("KEDA keeps a worker", spec.get("minReplicaCount", 0) > 0)

    def expect(what, *expected):
        seen = [functools.reduce(dict.get, it["valueLocation"].split("."), started.read(it["url"])) for it in triggers]
        checks.equal(f"KEDA's numbers for {what}", seen, list(expected))

    started.call("set", "mail", "--create")
    expect("an empty queue", 0)
    for options in [[], [], [], ["--delay=1h"], ["--group=a"], ["--group=a"]]:
        started.call("send", "mail", "job", *options)
    expect("three jobs, a delayed one and a group of two", 4)
    started.call("receive", "mail", "--lease=1h")
    expect("a job that runs", 4)
    started.call("pause", "mail")
    expect("a paused queue", 1)
    started.call("resume", "mail")
    started.call("set", "mail", "--max-leased=3")
    expect("max_leased", 3)
    started.call("set", "mail", "--rate=1/day")
    expect("a rate", 1)


def check(checks, binary, folder):
    variables = Release({"ipv6": True, "env": {"FTQUEUE_LISTEN": "[::0]:7000"}}).container["env"]
    checks.equal("env overrides ipv6", [it["value"] for it in variables if it["name"] == "FTQUEUE_LISTEN"], ["[::0]:7000"])
    if run(*UNSHARE, "sh", "-c", NO_IPV6, check=False).returncode != 0:
        print("SKIPPED: the replica needs a user namespace, and a kernel with IPv6")
        return
    short = ["localhost", "ftqueue", "ftqueue.jobs", "ftqueue.jobs.svc", "ftqueue-pods.jobs.svc", "ftqueue-0.ftqueue-pods.jobs.svc"]
    usual = short + full_names("cluster.local")

    with replica(binary, {}) as it:
        checks.equal("by default the ports take only IPv4", [it.ports("127.0.0.1"), it.ports("[::1]")], [[True] * 4, [False] * 4])
        names = [*usual, "ftqueue.jobs.svc.cluster.local."]
        checks.equal("HTTP takes the names of the cluster's DNS", it.by_name("http", names), dict.fromkeys(names, 200))
        names = ["ftqueue.other.svc.cluster.local", "example.org"]
        checks.equal("HTTP refuses other names", it.by_name("http", names), dict.fromkeys(names, 403))
        expected = dict.fromkeys(usual, 200) | dict.fromkeys(names, 403)
        checks.equal("SQS takes the same names", it.sqs_by_name(expected), expected)
        check_keda(checks, it)

    with replica(binary, {"ipv6": True, "clusterDomain": "k8s.example"}) as it:
        checks.equal("with ipv6 the ports take both", [it.ports("127.0.0.1"), it.ports("[::1]")], [[True] * 4] * 2)
        expected = dict.fromkeys(full_names("k8s.example"), 200) | dict.fromkeys(full_names("cluster.local"), 403)
        checks.equal("clusterDomain replaces cluster.local", it.by_name("http", expected), expected)

    with replica(binary, {"ipv6": True}, prepare=NO_IPV6) as it:
        checks.equal("ipv6 does no harm in a pod without IPv6 addresses", it.ports("127.0.0.1"), [True] * 4)

    # The page's own lines, up to the first command that needs Kubernetes.
    lines = re.search(r"^names=.*?^ftqueue certs .*?$", Path("docs/operations/kubernetes.md").read_text(), re.MULTILINE | re.DOTALL)[0]
    folder.mkdir()
    run("sh", "-ec", f'cd "$1"; program=$2; ftqueue() {{ "$program" "$@"; }}\n{lines}', "sh", folder, binary)
    certs = folder / "certs"
    with replica(binary, {}, f"--tls-cert={certs}/replica.pem", f"--tls-key={certs}/replica.key") as it:
        seen = it.by_name("https", usual, "--cacert", certs / "ca.pem")
        checks.equal("the page's certificate has the names", seen, dict.fromkeys(usual, 200))
