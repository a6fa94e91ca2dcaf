"""The objects for the Prometheus Operator."""

import re
from pathlib import Path

import yaml
from render import Release, check_refused

SCOPE = 'namespace="jobs",app_kubernetes_io_instance="shop"'


def metrics(monitor=None, rules=None):
    return {"metrics": {"podMonitor": {"enabled": True} | (monitor or {}), "prometheusRule": {"enabled": True} | (rules or {})}}


def endpoint(values):
    (found,) = Release(values).only("PodMonitor")["spec"]["podMetricsEndpoints"]
    return found


def check(checks):
    checks.equal("the defaults need no operator", Release({}).kinds() & {"PodMonitor", "PrometheusRule"}, set())
    release = Release(metrics({"labels": {"by": "monitor"}}, {"labels": {"by": "rules"}}), release="shop")
    labels = [release.only(kind)["metadata"]["labels"].get("by") for kind in ["PodMonitor", "PrometheusRule"]]
    checks.equal("both have the labels for Prometheus' selectors", labels, ["monitor", "rules"])
    check_monitor(checks, release)
    check_rules(checks, release)
    check_missing_backup(checks)
    for what, values, named in [
        ("a PodMonitor without metrics", {"metrics": {"enabled": False, "podMonitor": {"enabled": True}}}, "needs metrics.enabled"),
        ("a PrometheusRule without the PodMonitor", metrics({"enabled": False}), "needs metrics.podMonitor"),
        ("an interval without a unit", metrics({"interval": "30"}), "interval"),
        ("a misspelt alert", metrics(rules={"disabled": ["FTQueueSlw"]}), "FTQueueSlw"),
    ]:
        check_refused(checks, what, values, named)


def check_monitor(checks, release):
    spec, labels = release.only("PodMonitor")["spec"], release.template["metadata"]["labels"]
    (plain,) = spec["podMetricsEndpoints"]
    checks.equal("the PodMonitor selects the pods", spec["selector"], release.only("StatefulSet")["spec"]["selector"])
    checks.equal("the job is named ftqueue", labels.get(spec["jobLabel"]), "ftqueue")
    checks.equal("targets name their release", {it: labels.get(it) for it in spec["podTargetLabels"]}, {"app.kubernetes.io/instance": "shop"})
    ports = {it["name"]: it["containerPort"] for it in release.container["ports"]}
    checks.equal("it scrapes the metrics port", f"0.0.0.0:{ports.get(plain['port'])}", release.variables()["FTQUEUE_METRICS"])
    checks.equal("an open cluster is scraped without TLS or a token", set(plain), {"port", "relabelings"})

    secured = endpoint(metrics({"tokenSecret": "reader"}) | {"tlsSecret": "tls"})
    checks.equal("a secured cluster is scraped with TLS and the token", secured, plain | {
        "scheme": "https", "tlsConfig": {"ca": {"secret": {"name": "tls", "key": "ca.crt"}}, "serverName": "ftqueue-pods.jobs.svc"},
        "authorization": {"credentials": {"name": "reader", "key": "token"}},
    })
    drop = {"action": "labeldrop", "regex": "container"}
    given = {"interval": "15s", "scrapeTimeout": "5s", "tlsConfig": {"serverName": "jobs.example.org"}, "metricRelabelings": [drop]}
    seen = endpoint(metrics(given | {"relabelings": [drop]}) | {"tlsSecret": "tls"})
    checks.equal("its settings are passed on", seen, plain | given | {"scheme": "https", "relabelings": [*plain["relabelings"], drop]})


def check_rules(checks, release):
    source = yaml.safe_load(Path("deploy/alerts.yml").read_text())["groups"]
    groups = release.only("PrometheusRule")["spec"]["groups"]
    rules = [rule for group in groups for rule in group["rules"]]
    unlimited = [rule["alert"] for rule in rules if re.search(rf"\b(up|ftqueue_\w+)\b(?!{{{SCOPE}[,}}])", rule["expr"])]
    checks.equal("each metric is limited to the release", unlimited, [])
    named = {(rule["labels"].pop("namespace", None), rule["labels"].pop("app_kubernetes_io_instance", None)) for rule in rules}
    checks.equal("each alert names the release", named, {("jobs", "shop")})
    checks.equal("a metric has one pair of braces", [rule["alert"] for rule in rules if "}{" in rule["expr"]], [])
    for rule in rules:
        rule["expr"] = rule["expr"].replace(f"{{{SCOPE}}}", "").replace(f"{SCOPE},", "")
    checks.true("the rules are those of deploy/alerts.yml", groups == source, "copy that file to deploy/helm/ftqueue/files")

    fewer = Release(metrics(rules={"disabled": ["FTQueueSlow"]})).only("PrometheusRule")["spec"]["groups"]
    left = [rule["alert"] for group in fewer for rule in group["rules"]]
    checks.equal("an alert can be left out", left, [rule["alert"] for rule in rules if rule["alert"] != "FTQueueSlow"])


def check_missing_backup(checks):
    name, daily = "FTQueueBackupMissing", {"backup": {"schedule": "@daily", "claim": "backups"}}

    def found(values, name=name):
        groups = Release(values, release="shop").only("PrometheusRule")["spec"]["groups"]
        return [(rule["expr"], rule.get("for")) for group in groups for rule in group["rules"] if rule["alert"] == name]

    expected = (f"absent_over_time(ftqueue_last_backup_timestamp_seconds{{{SCOPE}}}[5m])", "26h")
    checks.equal("with a schedule, the lack of any backup alerts", found(metrics() | daily), [expected])
    checks.equal("without a schedule it does not", found(metrics()), [])
    old = f"time() - max(max_over_time(ftqueue_last_backup_timestamp_seconds{{{SCOPE}}}[30d])) > 26 * 3600"
    checks.equal("with a schedule, even the first backup gets old", found(metrics() | daily, "FTQueueBackupOld"), [(old, None)])
    without = metrics(rules={"disabled": [name]})
    checks.equal("that alert can be left out, with or without a schedule", found(without | daily) + found(without), [])
