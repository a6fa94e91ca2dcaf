"""The values for backups. tests/scripted/kubernetes runs the Jobs."""

from control import run
from render import CHART, LEAST, Release, check_refused

DAILY = {"schedule": "@daily", "claim": "backups"}
RESTORE = DAILY | {"restore": "monday.backup"}


def check(checks):
    checks.equal("by default, an upgrade has no Jobs", Release({}, is_upgrade=True).kinds() & {"CronJob", "Job"}, set())
    for what, values, named in [
        ("a schedule without a claim", {"backup": {"schedule": "@daily"}}, "set backup.claim"),
        ("keeping no backup", {"backup": DAILY | {"keep": 0}}, "keep"),
        ("a backup without a token", {"backup": DAILY, "callersSecret": "callers"}, "set backup.tokenSecret"),
    ]:
        check_refused(checks, what, values, named)
    ran = run("helm", "template", CHART, LEAST, "--is-upgrade", "--set=backup.claim=backups,backup.restore=monday.backup", check=False)
    checks.true("an upgrade does not restore", "only for `helm install`" in ran.stderr, ran.stderr)

    placed = {"nodeSelector": {"pool": "jobs"}, "tolerations": [{"operator": "Exists"}], "imagePullSecrets": [{"name": "mine"}]}
    release = Release(placed | {"backup": DAILY | {"keep": 1000000}}, release="a" * 53)
    checks.equal("the CronJob's name is short enough", release.only("CronJob")["metadata"]["name"], "a" * 45 + "-backup")
    template = release.only("CronJob")["spec"]["jobTemplate"]["spec"]["template"]
    checks.equal("a backup runs where the replicas can", {it: template["spec"].get(it) for it in placed}, placed)
    (container,) = template["spec"]["containers"]
    checks.equal("the program itself keeps the files", container["args"][:3], ["backup", "/backups/ftqueue", "--keep=1000000"])
    selector, labels = release.only("PodDisruptionBudget")["spec"]["selector"]["matchLabels"], template["metadata"]["labels"]
    checks.true("its pod does not count as a replica", not selector.items() <= labels.items(), labels)

    release = Release({"backup": RESTORE, "storage": {"className": "fast"}})
    spec = release.only("StatefulSet")["spec"]
    checks.equal("no replica and no backup runs during a restore", (spec["replicas"], "CronJob" in release.kinds()), (0, False))
    claim = release.objects["PersistentVolumeClaim", "data-ftqueue-2"]
    checks.equal("a restore claims what the StatefulSet would", claim["spec"], spec["volumeClaimTemplates"][0]["spec"])
    jobs = [name for kind, name in release.objects if kind == "Job"]
    checks.equal("a restore makes no new cluster", jobs, [f"ftqueue-restore-{id}" for id in range(3)])
    check_placement(checks)


def check_placement(checks):
    def expression(key, operator, *values):
        return {"matchExpressions": [{"key": key, "operator": operator, "values": list(values)}]}

    def rules(selector, avoided):
        term, *terms = ({"topologyKey": "rack", "labelSelector": it} for it in [selector, *avoided])
        required, preferred = (f"{it}DuringSchedulingIgnoredDuringExecution" for it in ["required", "preferred"])
        return {
            "topologySpreadConstraints": [term | {"maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}],
            "priorityClassName": "high",
            "affinity": {
                "nodeAffinity": {required: {"nodeSelectorTerms": [expression("disk", "Exists")]}},
                "podAffinity": {required: [term | {"topologyKey": "region"}]},
                "podAntiAffinity": {required: terms, preferred: [{"weight": 5, "podAffinityTerm": it} for it in terms]},
            },
        }

    name = "app.kubernetes.io/name"
    own = {"matchLabels": {name: "ftqueue-restore", "app.kubernetes.io/instance": "ftqueue"}}
    of_replicas = [{"matchLabels": {name: "ftqueue"}}, expression("tier", "In", "db", "queue"), expression("tier", "Exists")]
    of_others = [{"matchLabels": {name: "ftqueue", "tier": "db"}}, expression("tier", "NotIn", "queue"), expression("tier", "DoesNotExist")]
    for selector in of_replicas + of_others:
        given = rules(selector, [selector])
        release = Release(given | {"backup": RESTORE, "podLabels": {"tier": "queue"}})
        pod = release.objects["Job", "ftqueue-restore-2"]["spec"]["template"]
        expected = rules(own, [selector, own]) if selector in of_replicas else given
        checks.equal(f"a restore obeys the rules for {selector}", {it: pod["spec"].get(it) for it in given}, expected)
        checks.equal("the replicas' rules stay", {it: release.pod[it] for it in given}, given)
    pod = Release({"backup": RESTORE}).objects["Job", "ftqueue-restore-2"]["spec"]["template"]
    checks.equal("a restore has the default spread", [it["labelSelector"] for it in pod["spec"]["topologySpreadConstraints"]], [own] * 2)
    checks.true("those rules select its pods", own["matchLabels"].items() <= pod["metadata"]["labels"].items(), pod["metadata"])
