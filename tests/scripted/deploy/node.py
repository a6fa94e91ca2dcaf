"""Stands in for a kubelet and for DNS: runs each pod of the API server as a Docker container with the pod's host names."""

import base64
import json
import os
import re
from datetime import UTC, datetime

from control import get, run


class Node:
    def __init__(self, folder):
        self.folder = folder
        self.network = f"ftqueue-chart-{os.getpid()}"
        # The pod that each container runs, by the pod's name.
        self.uids = {}
        self.volumes = set()
        self.ready = set()
        self.started = []
        self.finished = set()

    def __enter__(self):
        run("docker", "network", "create", "--internal", self.network)
        return self

    def __exit__(self, failure, *_):
        for name in self.uids:
            if failure:
                print(name, run("docker", "logs", "--tail=20", self.container(name), check=False).stderr)
            run("docker", "rm", "--force", self.container(name), check=False)
        run("docker", "volume", "rm", *self.volumes, check=False)
        run("docker", "network", "rm", self.network, check=False)

    def container(self, name):
        return f"{self.network}-{name}"

    def exec(self, name, *arguments, check=True, text=None):
        return run("docker", "exec", "-i", self.container(name), "/ftqueue", *arguments, check=check, text=text)

    def sync(self):
        """Stops and starts containers, tells the API server which pods are ready, and returns how many are."""
        pods = {pod["metadata"]["name"]: pod for pod in get("pods")["items"]}
        of_jobs = [pods.pop(name) for name, pod in list(pods.items()) if pod["spec"]["restartPolicy"] == "Never"]
        for name, uid in list(self.uids.items()):
            if name not in pods or pods[name]["metadata"]["uid"] != uid:
                run("docker", "stop", self.container(name))
                run("docker", "rm", self.container(name))
                del self.uids[name]
                self.ready.discard(name)
        for name, pod in pods.items():
            if name not in self.uids:
                self.start(name, pod)
            if name not in self.ready:
                self.probe(name, pod)
        for pod in of_jobs:
            self.finish(pod, pods.values())
        return len(self.ready)

    def finish(self, pod, running):
        """Runs the pod of a Job once, as soon as the pod is there that it wants to be beside."""
        spec, uid = pod["spec"], pod["metadata"]["uid"]
        (rule,) = spec["affinity"]["podAffinity"]["requiredDuringSchedulingIgnoredDuringExecution"]
        wanted = rule["labelSelector"]["matchLabels"].items()
        if uid in self.finished or not any(wanted <= it["metadata"]["labels"].items() for it in running):
            return
        self.finished.add(uid)
        (container,) = spec["containers"]
        user = spec["securityContext"]
        run(
            "docker", "run", "--rm", "--network=none", f"--user={user['runAsUser']}:{user['runAsGroup']}", "--read-only",
            *(f"--volume={self.source(pod, mount)}:{mount['mountPath']}" for mount in container["volumeMounts"]),
            container["image"], *container["args"],
        )

    def probe(self, name, pod):
        port = pod["spec"]["containers"][0]["readinessProbe"]["grpc"]["port"]
        if self.exec(name, "health", f"--endpoint={self.container(name)}:{port}", check=False).returncode == 0:
            now = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
            status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True", "lastTransitionTime": now}]}
            run("kubectl", "patch", "pod", name, "--subresource=status", "--patch", json.dumps({"status": status}))
            self.ready.add(name)

    def start(self, name, pod):
        spec = pod["spec"]
        (container,) = spec["containers"]
        user = spec["securityContext"]
        service = get("service", spec["subdomain"])["spec"]
        assert service["clusterIP"] == "None" and service["publishNotReadyAddresses"], "the pod has no host name"
        assert service["selector"].items() <= pod["metadata"]["labels"].items(), "the Service misses the pod"
        domain = f"{spec['subdomain']}.{pod['metadata']['namespace']}.svc"
        self.uids[name] = pod["metadata"]["uid"]
        self.started.append(name)
        run(
            "docker", "run", "--detach", "--name", self.container(name), "--hostname", spec["hostname"], "--no-healthcheck",
            "--network", self.network, f"--network-alias={spec['hostname']}.{domain}", f"--network-alias={domain}",
            f"--user={user['runAsUser']}:{user['runAsGroup']}", "--read-only", "--cap-drop=ALL",
            "--memory", container["resources"]["limits"]["memory"].removesuffix("i"),
            *(f"--env={variable}={value}" for variable, value in environment(pod).items()),
            *(f"--volume={self.source(pod, mount)}:{mount['mountPath']}" for mount in container["volumeMounts"]),
            container["image"], *container["args"],
        )

    def source(self, pod, mount):
        assert "subPath" not in mount, "such a mount never sees a change of its Secret"
        volume = next(volume for volume in pod["spec"]["volumes"] if volume["name"] == mount["name"])
        if claim := volume.get("persistentVolumeClaim"):
            name = self.container(get("pvc", claim["claimName"])["metadata"]["uid"])
            self.volumes.add(name)
            return name
        directory = self.folder / f"{pod['metadata']['uid']}-{mount['name']}"
        directory.mkdir()
        directory.chmod(0o755)
        for entry, content in get("secret", volume["secret"]["secretName"])["data"].items():
            (directory / entry).write_bytes(base64.b64decode(content))
            (directory / entry).chmod(0o444)
        return directory


def environment(pod):
    (container,) = pod["spec"]["containers"]
    variables = {}
    for source in container["envFrom"]:
        variables |= get("configmap", source["configMapRef"]["name"])["data"]
    for variable in container["env"]:
        if "valueFrom" in variable:
            label = re.fullmatch(r"metadata\.labels\['(.*)'\]", variable["valueFrom"]["fieldRef"]["fieldPath"])[1]
            variables[variable["name"]] = pod["metadata"]["labels"][label]
        else:
            variables[variable["name"]] = re.sub(r"\$\((\w+)\)", lambda it: variables[it[1]], variable["value"])
    return variables
