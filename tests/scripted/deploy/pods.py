"""The values that shape the pods and the objects' metadata."""

from checks import Checks
from render import Release, check_refused

SELECTOR = {"app.kubernetes.io/name": "ftqueue", "app.kubernetes.io/instance": "ftqueue"}
WITHOUT_USER = {"runAsNonRoot": True, "fsGroupChangePolicy": "OnRootMismatch", "seccompProfile": {"type": "RuntimeDefault"}}
USER = {"runAsUser": 65532, "runAsGroup": 65532, "fsGroup": 65532}


def check(checks):
    for part in [metadata, placement, resources, account, extras, security, stop, hold, mistakes]:
        part(checks)


def metadata(checks):
    release = Release({
        "commonLabels": {"team": "shop", "tier": "all"}, "commonAnnotations": {"owner": "shop"},
        "podLabels": {"tier": "pod", "empty": ""}, "podAnnotations": {"of": "pod"},
        "statefulSetAnnotations": {"of": "set"}, "service": {"annotations": {"of": "service"}},
        "serviceAccount": {"create": True, "annotations": {"of": "account"}},
        "metrics": {"podMonitor": {"enabled": True}, "prometheusRule": {"enabled": True}},
    })
    objects = {key: it["metadata"] for key, it in release.objects.items()}
    common = SELECTOR | {"team": "shop", "tier": "all"}
    lacking = [key for key, it in objects.items() if not common.items() <= it["labels"].items()]
    checks.equal("all objects have the common labels", lacking, [])
    own = {("StatefulSet", "ftqueue"): "set", ("Service", "ftqueue"): "service", ("ServiceAccount", "ftqueue"): "account"}
    expected = {key: {"owner": "shop"} | ({"of": own[key]} if key in own else {}) for key in objects}
    checks.equal("each object has its annotations", {key: it.get("annotations") for key, it in objects.items()}, expected)
    pod = release.template["metadata"]
    checks.true("the pod has its labels", (common | {"tier": "pod", "empty": ""}).items() <= pod["labels"].items(), pod)
    checks.equal("the pod has its annotations", pod.get("annotations"), {"owner": "shop", "of": "pod"})
    spec, plain = (it.only("StatefulSet")["spec"] for it in (release, Release({})))
    for field in ["selector", "volumeClaimTemplates"]:
        checks.equal(f"labels leave the immutable {field} alone", spec[field], plain[field])


def placement(checks):
    pool = {"matchExpressions": [{"key": "pool", "operator": "Exists"}]}
    affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [pool]}}}
    rack = {"topologyKey": "rack", "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    row = rack | {"topologyKey": "row", "labelSelector": pool}
    pod = Release({"affinity": affinity, "topologySpreadConstraints": [rack, row]}).pod
    checks.equal("the pod has the affinity", pod.get("affinity"), affinity)
    expected = [rack | {"labelSelector": {"matchLabels": SELECTOR}}, row]
    checks.equal("constraints replace the spread, and select the pods", pod["topologySpreadConstraints"], expected)


def resources(checks):
    both = {"requests": {"cpu": 2, "memory": "2Gi"}, "limits": {"cpu": 4, "memory": "3Gi", "ephemeral-storage": "1Gi"}}
    small = {"cpu": "250m", "memory": "512Mi"}
    for what, given, expected in [
        ("resources are passed on", both, both),
        ("a limit is also the request", {"limits": small}, {"requests": small, "limits": small}),
        ("a memory request is also the limit", {"requests": {"memory": "4Gi"}},
         {"requests": {"cpu": "500m", "memory": "4Gi"}, "limits": {"memory": "4Gi"}}),
        ("memory holds if resources lack it", {"requests": {"cpu": 2}},
         {"requests": {"cpu": 2, "memory": "1Gi"}, "limits": {"memory": "1Gi"}}),
    ]:
        checks.equal(what, Release({"resources": given}).container["resources"], expected)


def account(checks):
    for given, expected in [
        ({"create": True}, ("ftqueue", ["ftqueue"], False)),
        ({"create": True, "name": "mine"}, ("mine", ["mine"], False)),
        ({"name": "mine", "automount": True}, ("mine", [], True)),
    ]:
        release = Release({"serviceAccount": given})
        created = [name for kind, name in release.objects if kind == "ServiceAccount"]
        seen = (release.pod.get("serviceAccountName"), created, release.pod["automountServiceAccountToken"])
        checks.equal(f"the service account {given}", seen, expected)


def extras(checks):
    variable = {"name": "NODE", "valueFrom": {"fieldRef": {"fieldPath": "spec.nodeName"}}}
    source, volume = {"secretRef": {"name": "more"}}, {"name": "backups", "emptyDir": {}}
    mount = {"name": "backups", "mountPath": "/backups"}
    plain, release = Release({}), Release({
        "extraEnv": [variable], "extraEnvFrom": [source], "extraVolumes": [volume], "extraVolumeMounts": [mount],
        "image": {"pullSecrets": ["a", "b"]}, "imagePullSecrets": [{"name": "b"}, {"name": "c"}],
    })
    for field, added in [("env", variable), ("envFrom", source), ("volumeMounts", mount)]:
        checks.equal(f"{field} is extended", release.container[field], [*plain.container[field], added])
    checks.equal("volumes is extended", release.pod["volumes"], [*plain.pod["volumes"], volume])
    checks.equal("the pod has each pull secret once", release.pod["imagePullSecrets"], [{"name": it} for it in "abc"])


def security(checks):
    checks.equal("fixedUser=false leaves out all ids", Release({"fixedUser": False}).pod["securityContext"], WITHOUT_USER)
    # An id of OpenShift's size must not become 1.00068e+09. False and 0 must count as values.
    pod = {"runAsUser": 1000680000, "runAsGroup": 0, "supplementalGroups": [5]}
    container = {"readOnlyRootFilesystem": False}
    release = Release({"podSecurityContext": pod, "securityContext": container})
    checks.equal("the pod's context keeps its other fields", repr(sorted(release.pod["securityContext"].items())),
                 repr(sorted((WITHOUT_USER | USER | pod).items())))
    expected = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}} | container
    checks.equal("the container's context keeps its other fields", release.container["securityContext"], expected)
    without = Release({"podSecurityContext": dict.fromkeys(USER)}).pod["securityContext"]
    checks.equal("null removes a field", without, WITHOUT_USER)


def stop(checks):
    for seconds, hook, grace in [(1000000, ["/ftqueue", "health", "--require-spare=1000000s"], 1000600), (0, None, 600)]:
        release = Release({"stopWaitSeconds": seconds})
        seen = (release.container.get("lifecycle"), release.pod["terminationGracePeriodSeconds"])
        checks.equal(f"a pod waits for {seconds} s", seen, (hook and {"preStop": {"exec": {"command": hook}}}, grace))
    checks.equal("the hook calls the pod's name", Release({}).variables()["FTQUEUE_ENDPOINT"], "ftqueue-0.ftqueue-pods.jobs.svc:7000")
    variables = Release({"env": {"FTQUEUE_ENDPOINT": "localhost:7000"}}).container["env"]
    checks.equal("env overrides that name", [it["value"] for it in variables if it["name"] == "FTQUEUE_ENDPOINT"], ["localhost:7000"])


def hold(checks: Checks) -> None:
    # In the pods' own template, so that a change restarts them. None is what --reuse-values gives after an older chart.
    for value, expected in [(True, ["true"]), (False, []), (None, [])]:
        variables = Release({"holdUpgrade": value}).container["env"]
        seen = [it["value"] for it in variables if it["name"] == "FTQUEUE_HOLD_UPGRADE"]
        checks.equal(f"holdUpgrade is {value}", seen, expected)


def mistakes(checks):
    for what, values, named in [
        ("a label of the selector", {"podLabels": {"app.kubernetes.io/name": "other"}}, "sets the label"),
        ("a label that is no string", {"podLabels": {"mesh": True}}, "podLabels"),
        ("a volume named data", {"extraVolumes": [{"name": "data", "emptyDir": {}}]}, "volume name data"),
        ("a variable without a name", {"extraEnv": [{"value": "1"}]}, "extraEnv"),
        ("a negative wait", {"stopWaitSeconds": -1}, "stopWaitSeconds"),
        ("resources.limit", {"resources": {"limit": {"cpu": 1}}}, "limit"),
        ("serviceAccount.enabled", {"serviceAccount": {"enabled": True}}, "enabled"),
        ("a domain with a leading dot", {"clusterDomain": ".local"}, "clusterDomain"),
    ]:
        check_refused(checks, what, values, named)
