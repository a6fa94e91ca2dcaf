"""The Helm chart, by the steps of docs/operations/kubernetes.md."""

import json
import re

from control import control_plane, get, run, until
from node import Node
from render import CHART, LEAST

DOMAIN = "ftqueue-pods.jobs.svc"


def check_values(checks):
    checks.equal("helm lint", run("helm", "lint", "--strict", CHART, LEAST, check=False).returncode, 0)
    for wrong, named in [
        ("replicas=4", "replicas"),
        ("replicaCount=5", "replicaCount"),
        ("clusterKeySecret=", "set clusterKeySecret"),
        ("trustedNetwork=false", "set tlsSecret and callersSecret"),
        ("trustedNetwork=false,tlsSecret=tls", "set tlsSecret and callersSecret"),
        ("image.repository=", "set image.repository"),
    ]:
        ran = run("helm", "template", CHART, LEAST, f"--set={wrong}", check=False)
        checks.true(f"{wrong} is refused", ran.returncode != 0 and named in ran.stderr, ran.stderr)


def upgrade(values):
    return run("helm", "upgrade", "ftqueue", CHART, "--reuse-values", f"--set={values}").stdout


def check_lifecycle(checks, binary, image, folder):
    certs = folder / "certs"
    run(binary, "certs", certs, "--names", f"{DOMAIN},*.{DOMAIN}")
    with control_plane(folder, "jobs"), Node(folder) as node:
        secret = ("kubectl", "create", "secret")
        run(*secret, "generic", "ftqueue-key", f"--from-file={certs}/cluster.key")
        run(*secret, "generic", "ftqueue-callers", f"--from-file={certs}/callers.toml")
        run(*secret, "generic", "ftqueue-tls", f"--from-file=tls.crt={certs}/replica.pem",
            f"--from-file=tls.key={certs}/replica.key", f"--from-file=ca.crt={certs}/ca.pem")
        repository, tag = image.split(":")
        run("helm", "install", "ftqueue", CHART, f"--set=image.repository={repository},image.tag={tag}",
            "--set=clusterKeySecret=ftqueue-key,tlsSecret=ftqueue-tls,callersSecret=ftqueue-callers,http.enabled=true")

        def call(*arguments):
            credentials = ("--tls-ca=/secrets/tls/ca.crt", "--token-file=/dev/stdin")
            return node.exec("ftqueue-0", *arguments, *credentials, text=(certs / "admin.token").read_text()).stdout

        def status():
            return json.loads(call("status", "--json"))["replicas"]

        until("three pods are ready", lambda: node.sync() == 3)
        call("send", "mail", "kept", f"--endpoints={DOMAIN}:7000")
        checks.equal("ids are the pods' numbers", [it["replica"] for it in status()], [0, 1, 2])
        checks.equal("status warns of nothing", [it["security"]["warnings"] for it in status()], [[]] * 3)
        checks.true("a call without TLS is refused", "TLS_REQUIRED" in node.exec("ftqueue-1", "queues", check=False).stderr)
        until("the budget lets one pod go", lambda: get("pdb", "ftqueue")["status"]["disruptionsAllowed"] == 1)

        five = re.search(r"replicas set (\S+)", upgrade("replicas=5"))[1]
        until("five pods run", lambda: node.sync() == 3 and len(node.uids) == 5)
        checks.true("five are in force", "is in force" in call("replicas", "set", five))
        until("five pods are ready", lambda: node.sync() == 5)
        checks.true("a new pod has the item", "kept" in call("peek", "mail", f"--endpoints=ftqueue-4.{DOMAIN}:7000"))

        checks.true("three are in force", "is in force" in call("replicas", "set", ",".join(five.split(",")[:3])))
        upgrade("replicas=3")
        until("two pods are gone", lambda: node.sync() == 3)
        run("kubectl", "delete", "pvc", "data-ftqueue-3", "data-ftqueue-4", "--wait=false")
        checks.equal("scaling restarted no pod", len(node.started), 5)

        upgrade("env.FTQUEUE_SEGMENT_LENGTH=1000000")
        fewest = []
        until("all pods are replaced", lambda: fewest.append(node.sync()) or (len(node.started), fewest[-1]) == (8, 3))
        checks.equal("an upgrade replaces the last pod first", node.started[5:], ["ftqueue-2", "ftqueue-1", "ftqueue-0"])
        checks.true("an upgrade leaves a majority", min(fewest) >= 2, fewest)
        checks.equal("all serve afterwards", [it["serving"] for it in status()], [True] * 3)
        checks.true("the item is kept", "kept" in call("peek", "mail"))
