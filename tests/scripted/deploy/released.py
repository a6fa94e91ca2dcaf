"""The values of the last released chart keep their effect."""

import shutil
from pathlib import Path

from control import run
from render import CHART, OF_RELEASED, Release

COMMIT = "7c10ea0"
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


def with_upgrade_steps(release):
    """The preStop hook uses the flag that the manual shows, and an open cluster says that its network is trusted."""
    release.container["lifecycle"]["preStop"]["exec"]["command"][-1] = "--require-spare=3600s"
    variables = release.container["env"]
    after = [it["name"] for it in variables].index("FTQUEUE_CLUSTER_KEY_FILE") + 1
    variables.insert(after, {"name": "FTQUEUE_TRUSTED_NETWORK", "value": "true"})
    del release.only("ConfigMap")["data"]["FTQUEUE_JOIN"]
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
        expected = with_upgrade_steps(Release(values, chart=old, least=OF_RELEASED)).objects
        for how, chart in [("given again", CHART), ("reused", reused)]:
            checks.equal(f"{what}, {how}: the objects are the same", Release(values, chart=chart, is_upgrade=True).objects, expected)

    new = {
        "http": {"enabled": True}, "ipv6": True, "serviceAccount": {"create": True}, "resources": {"limits": {"cpu": 1}},
        "metrics": {"podMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}},
        "backup": {"schedule": "@daily", "claim": "backups", "tokenSecret": "backup"},
        "sqs": {"enabled": True}, "callersSecret": "callers", "stopWaitSeconds": 0,
    }
    checks.equal("new values can be added to reused ones", Release(new, chart=reused).objects, Release(new, is_upgrade=True).objects)
