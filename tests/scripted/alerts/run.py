"""Checks the dashboard's queries and the alert rules in a Prometheus that scrapes a real cluster."""

import json
import math
import re
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

from dev_cluster import REPLICAS, DevCluster
from servers import Prometheus, soon, started

ROOT = Path(__file__).resolve().parents[3]
DASHBOARD = json.loads((ROOT / "deploy/grafana.json").read_text())
VARIABLES = {it["name"]: it for it in DASHBOARD["templating"]["list"]}
# What `prepare` leaves, by panel and queue. A sum over replicas in place of their max would triple these.
EXACT = {
    "Replicas serving": {None: REPLICAS},
    "Replicas away": {None: 0},
    "Dead in all queues": {None: 1},
    "Dead jobs": {"films": 1},
    "Running jobs": {"films": 1},
    "Ready jobs": {"films": 2},
    "Dead jobs by task": {"films": 1},
    "Running jobs by task": {"films": 1},
    "Waiting jobs by task": {"films": 2},
}
# Queries for events that `work` does not cause. They must still have series.
QUIET = re.compile(r'event="(lease_ended|died|expired|refused|dropped)"')

# What is checked, whether it holds, and what was seen.
Check = tuple[str, bool, object]


def prepare(cluster: DevCluster) -> None:
    """Leaves a dead job, a running one, ready ones, and a blocked group."""
    cluster.call("send", "films", "dies", "runs", "waits", "waits too", "--header", "task=encode")
    cluster.call("release", cluster.call("receive", "films"), "--dead")
    cluster.call("receive", "films", "--lease", "1h")
    cluster.call("send", "hooks", "fails", "is blocked", "--group", "customer-42")
    cluster.call("release", cluster.call("receive", "hooks"), "--error", "503", "--delay", "1h")
    cluster.call("send", "hooks", "is not blocked", "--group", "customer-7")


def work(cluster: DevCluster) -> None:
    """Jobs fail and then succeed, and a call fails. Rates need this between scrapes."""
    for queue in ("mail", "texts"):
        cluster.call("send", queue, "hello", "--header", "task=greet")
        cluster.call("release", cluster.call("receive", queue), "--error", "timeout", "--delay", "1ms")
        cluster.call("ack", cluster.call("receive", queue, "--wait", "20s"))
    cluster.call("pop", "999", code=1)


def filled(expression: str, queue: str) -> str:
    """The query as Grafana sends it."""
    return expression.replace("$queue", queue).replace("$__rate_interval", "1m")


def check_panels(prometheus: Prometheus) -> Iterator[Check]:
    panels = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]
    titles = {panel["title"] for panel in panels}
    yield "the panels with known values exist", titles >= EXACT.keys(), titles
    for panel in panels:
        title, source = panel["title"], panel["datasource"]["uid"]
        yield f"{title} uses the chosen data source", source == "${datasource}", source
        for target in panel["targets"]:
            expression, name = target["expr"], f"{title} ({target['refId']})"
            series = prometheus.query(filled(expression, VARIABLES["queue"]["allValue"]))
            # A quantile of no events is NaN, which Grafana does not draw.
            values = {labels.get("queue"): value for labels, value in series if math.isfinite(value)}
            if title in EXACT:
                yield f"{name} is right", EXACT[title].items() <= values.items(), series
            elif QUIET.search(expression) or title == "Round trips":
                yield f"{name} has data", bool(values), series
            else:
                yield f"{name} has data above 0", any(value > 0 for value in values.values()), series
            legend = set(re.findall(r"{{(\w+)}}", target["legendFormat"]))
            yield f"{name} has the labels of its legend", all(legend <= it.keys() for it, _ in series), series
            if "queue" in legend:
                chosen = min(filter(None, values), default="mail")
                shown = {labels.get("queue") for labels, _ in prometheus.query(filled(expression, chosen))}
                yield f"{name} shows the chosen queue alone", len(values) > 1 and shown == {chosen}, (values, shown)


def check_queue_variable(prometheus: Prometheus) -> Iterator[Check]:
    [(metric, label)] = re.findall(r"^label_values\((\w+), (\w+)\)$", VARIABLES["queue"]["query"])
    offered = prometheus.get(f"label/{label}/values", {"match[]": metric})
    yield "the queues are offered", {"films", "hooks"} <= set(offered), offered


def check_rules(prometheus: Prometheus) -> Iterator[Check]:
    rows = re.findall(r"^\| (`FTQueue.*?) \| (critical|warning) \|", (ROOT / "docs/operations/alerts.md").read_text(), re.MULTILINE)
    documented = {name: severity for names, severity in rows for name in re.findall(r"\w+", names)}
    rules = [rule for group in prometheus.get("rules")["groups"] for rule in group["rules"]]
    severities = {rule["name"]: rule["labels"].get("severity") for rule in rules}
    yield "alerts have the documented severities", severities == documented, severities.items() ^ documented.items()
    for rule in rules:
        yield f"{rule['name']} can be evaluated", rule["health"] == "ok", rule.get("lastError")
    # The machine's own disk and speed can raise warnings, so only these are certain.
    firing = {rule["name"] for rule in rules if rule["state"] == "firing"}
    yield "the dead job raises its alert", "FTQueueDeadItems" in firing, firing
    yield "a group that was blocked just now raises none", "FTQueueGroupBlocked" not in firing, firing


def main(binary: str) -> int:
    checks: list[Check] = []
    with (
        tempfile.TemporaryDirectory() as folder,
        started(binary, ROOT / "deploy/alerts.yml", Path(folder)) as (cluster, prometheus),
    ):

        def all_hold() -> bool:
            work(cluster)
            checks[:] = [*check_panels(prometheus), *check_queue_variable(prometheus), *check_rules(prometheus)]
            return all(holds for _, holds, _ in checks)

        prepare(cluster)
        soon(all_hold)
    failures = [f"  FAILED  {what}: {seen}" for what, holds, seen in checks if not holds]
    print(*failures, f"{len(checks) - len(failures)} passed, {len(failures)} failed", sep="\n")
    return 1 if failures else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1]))
