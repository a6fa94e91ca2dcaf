"""The values and the compose file that turn the SQS port on."""

from pathlib import Path

import yaml
from render import Release, check_refused

ON = {"sqs": {"enabled": True}}


def of_sqs(release):
    """All that the chart says of the port: variables, and the ports of the container and of both Services."""
    variables = {name: value for name, value in release.variables().items() if name.startswith("FTQUEUE_SQS")}
    services = [release.objects["Service", name]["spec"] for name in ["ftqueue", "ftqueue-pods"]]
    return variables, [[port for port in it["ports"] if port["name"] == "sqs"] for it in [release.container, *services]]


def check(checks):
    chart(checks)
    compose(checks)


def chart(checks):
    off, on = Release({"callersSecret": "callers"}), Release(ON)
    checks.equal("SQS is off by default", of_sqs(off), ({}, [[], [], []]))
    served = {"name": "sqs", "port": 9324, "targetPort": "sqs", "appProtocol": "https" if "tlsSecret" in ON else "http"}
    ports = [[{"name": "sqs", "containerPort": 9324}], [served], []]
    checks.equal("the Service for callers leads to the SQS port", of_sqs(on), ({"FTQUEUE_SQS": "0.0.0.0:9324"}, ports))
    probes = ["startupProbe", "livenessProbe", "readinessProbe"]
    checks.equal("SQS changes no probe", [on.container[it] for it in probes], [off.container[it] for it in probes])

    full = Release({
        "callersSecret": "callers", "ipv6": True,
        "sqs": {"enabled": True, "url": "https://sqs.example.org", "disksAreEncrypted": True},
    })
    checks.equal("each value of sqs has its variable", of_sqs(full)[0], {
        "FTQUEUE_SQS": "[::]:9324", "FTQUEUE_SQS_URL": "https://sqs.example.org",
        "FTQUEUE_SQS_DISKS_ARE_ENCRYPTED": "true", "FTQUEUE_SQS_KEY_FILE": "/secrets/key/sqs.key",
    })
    checks.equal("the SQS key needs no other volume", full.pod["volumes"], off.pod["volumes"])

    both = Release({"http": {"enabled": True, "hosts": ["page.example"]}, "sqs": {"enabled": True, "hosts": ["sqs.example"]}})
    hosts = [it["value"].split(",")[-2:] for it in both.container["env"] if it["name"] == "FTQUEUE_HTTP_HOST"]
    checks.equal("one variable has the hosts of both ports", hosts, [["page.example", "sqs.example"]])
    check_refused(checks, "an SQS URL without a scheme", {"sqs": {"url": "sqs.example.org"}}, "url")
    check_refused(checks, "a misspelt value of sqs", {"sqs": {"enable": True}}, "enable")


def compose(checks):
    base, secure, sqs = (yaml.safe_load(Path(f"deploy/docker-compose{it}.yml").read_text())["services"] for it in ["", ".secure", ".sqs"])
    del base["init"]
    seen = {name: (it["environment"]["FTQUEUE_SQS"], it["ports"]) for name, it in sqs.items()}
    expected = {name: ("0.0.0.0:9324", [f"127.0.0.1:${{FTQUEUE_SQS_PORT_{id}:-{9324 + id}}}:9324"]) for id, name in enumerate(base)}
    checks.equal("compose publishes each replica's SQS port on loopback", seen, expected)
    keys = {secure[name]["environment"].get("FTQUEUE_SQS_KEY_FILE") for name in base}
    checks.equal("each secured replica has the SQS key", keys, {"/certs/sqs.key"})
