"""The values of the first released chart keep their effect."""

import shutil
from pathlib import Path

from control import run
from render import CHART, Release

# Version 0.3.0. Earlier releases have no chart.
COMMIT = "6a34841"
CASES = {
    "the defaults": {},
    "one replica without metrics": {"replicas": 1, "metrics": {"enabled": False}, "cpu": 2},
    "all values": {
        "global": {"any": 1}, "enabled": True, "replicas": 5, "join": True, "clusterName": "shop",
        "image": {"tag": 7, "pullPolicy": "Always", "pullSecrets": ["a", "b"]},
        "tlsSecret": "tls", "callersSecret": "callers", "memory": "2Gi", "cpu": 0.5,
        "storage": {"size": "20Gi", "className": "fast"}, "http": {"enabled": True, "hosts": ["jobs.example.org"]},
        "spread": {"zones": "DoNotSchedule", "nodes": "ScheduleAnyway"},
        "env": {"FTQUEUE_LISTEN": "[::]:7000", "FTQUEUE_SEGMENT_LENGTH": 1000000, "FTQUEUE_NO_OFFLOAD": True},
        "podAnnotations": {"a": "b", "empty": ""}, "nodeSelector": {"pool": "jobs"},
        "tolerations": [{"key": "jobs", "operator": "Exists"}], "priorityClassName": "high",
    },
}


def without_hosts(release):
    """Takes the names of the HTTP port out of the release, because there are more now. Returns both."""
    variable = next((it for it in release.container["env"] if it["name"] == "FTQUEUE_HTTP_HOST"), {"value": ""})
    return set(variable.pop("value").split(",")), release.objects


def with_new_upgrades(release):
    """The 10 s between two pods of an upgrade have moved to the readiness probe, and a pod waits an hour at most before it stops."""
    spec = release.only("StatefulSet")["spec"]
    del spec["minReadySeconds"]
    release.pod["terminationGracePeriodSeconds"] += 3600
    release.container["lifecycle"] = {"preStop": {"exec": {"command": ["/ftqueue", "health", "--until-spare=3600s"]}}}
    release.container["env"].insert(2, {"name": "FTQUEUE_ENDPOINT", "value": "ftqueue-$(FTQUEUE_ID).ftqueue-pods.jobs.svc:7000"})
    release.container["readinessProbe"]["successThreshold"] = 6
    return release


def with_protocols(release, has_tls):
    """The Services now say what each TCP port speaks."""
    for name in ["ftqueue", "ftqueue-pods"]:
        for port in release.objects["Service", name]["spec"]["ports"]:
            if port["name"] != "ring":
                port["appProtocol"] = "https" if has_tls else "kubernetes.io/h2c" if port["name"] == "grpc" else "http"
    return release


def check(checks, folder):
    if run("git", "cat-file", "-e", COMMIT, check=False).returncode != 0:
        print(f"SKIPPED: the comparison with the released chart needs the commit {COMMIT}")
        return
    old, reused = folder / "released", folder / "reused"
    old.mkdir()
    run("git", "archive", f"--output={folder}/released.tar", f"{COMMIT}:{CHART}")
    run("tar", "--extract", f"--file={folder}/released.tar", f"--directory={old}")
    # So that the version is no difference.
    shutil.copy(Path(CHART, "Chart.yaml"), old)
    # This is what `helm upgrade --reuse-values` renders: the new templates with the old defaults.
    shutil.copytree(CHART, reused)
    shutil.copy(old / "values.yaml", reused)

    for what, values in CASES.items():
        old_hosts, expected = without_hosts(with_new_upgrades(with_protocols(Release(values, chart=old), "tlsSecret" in values)))
        for how, chart in [("given again", CHART), ("reused", reused)]:
            hosts, objects = without_hosts(Release(values, chart=chart))
            checks.equal(f"{what}, {how}: the objects are the same", objects, expected)
            if "http" in values:
                checks.equal(f"{what}, {how}: no host is lost", old_hosts - hosts, set())

    new = {
        "http": {"enabled": True}, "ipv6": True, "serviceAccount": {"create": True}, "resources": {"limits": {"cpu": 1}},
        "metrics": {"podMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}},
        "backup": {"schedule": "@daily", "claim": "backups", "tokenSecret": "backup"},
        "sqs": {"enabled": True}, "callersSecret": "callers", "stopWaitSeconds": 0,
    }
    checks.equal("new values can be added to reused ones", Release(new, chart=reused).objects, Release(new).objects)
