"""Kubernetes with one node: the control plane, containerd, a kubelet, kube-proxy and CoreDNS. It needs isolation.py."""

import contextlib
import json
import os
from pathlib import Path

import images
from control import control_plane, run, server, until

ADDRESS = "10.200.0.1"
CONTROLLERS = "cronjob,endpointslice,garbagecollector,persistentvolume-binder,pvc-protection,pv-protection"
CONTAINERD = """
version = 2
root = "{folder}/containerd"
disabled_plugins = ["io.containerd.internal.v1.opt"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "pause:test"
restrict_oom_score_adj = true
disable_apparmor = true
cni = {{ bin_dir = "/usr/lib/cni", conf_dir = "{folder}/cni" }}
"""
COREDNS = """
.:53 {{
    bind {address}
    kubernetes cluster.local {{
        kubeconfig {config} test
    }}
}}
"""


def write(path, content):
    path.parent.mkdir(exist_ok=True)
    path.write_text(content if isinstance(content, str) else json.dumps(content))
    return path


def create(*objects):
    run("kubectl", "create", "--filename=-", text=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def set_up_network(folder):
    for command in ["link set lo up", "link add node type bridge", f"address add {ADDRESS}/24 dev node", "link set node up",
                    "route add default dev node"]:
        run("ip", *command.split())
    write(folder / "cni/pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [
        {"type": "ptp", "ipam": {"type": "host-local", "subnet": "10.201.0.0/24", "routes": [{"dst": "0.0.0.0/0"}]}},
    ]})
    # The test's own clients find the replicas as a pod does.
    resolver = write(folder / "resolv.conf", f"nameserver {ADDRESS}\nsearch cluster.local\noptions ndots:5\n")
    run("mount", "--bind", resolver, "/etc/resolv.conf")


def kubelet_config(folder):
    return write(folder / "kubelet.json", {
        "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration",
        "authentication": {"anonymous": {"enabled": True}, "webhook": {"enabled": False}}, "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [ADDRESS], "clusterDomain": "cluster.local", "resolvConf": "", "volumePluginDir": f"{folder}/plugins",
        "oomScoreAdj": 0, "failSwapOn": False,
        # A full disk must remove neither pods nor images, which could not be pulled again.
        "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100, "localStorageCapacityIsolation": False,
    })


def add_volumes(folder, count):
    """Each is used once. They belong to root, so a pod can write only if its fsGroup works."""
    for number in range(count):
        (folder / f"volume-{number}").mkdir(0o755)
    node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    create(*({
        "apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": f"volume-{number}"},
        "spec": {
            "capacity": {"storage": "100Gi"}, "accessModes": ["ReadWriteOnce", "ReadWriteMany"],
            "local": {"path": f"{folder}/volume-{number}"}, "nodeAffinity": {"required": {"nodeSelectorTerms": [node]}},
        },
    } for number in range(count)))


@contextlib.contextmanager
def kubernetes(folder, binary, image, namespace):
    assert os.getpid() == 1, "this would change the machine: use run.sh"
    # Helm's and kubectl's own files.
    os.environ["HOME"] = str(folder)
    set_up_network(folder)
    with contextlib.ExitStack() as stack:
        def start(*command):
            stack.enter_context(server(folder, *command))

        start("containerd", "--config", write(folder / "containerd.toml", CONTAINERD.format(folder=folder)))
        until("containerd listens", Path("/run/containerd/containerd.sock").exists)
        images.build_all(folder, binary, image)
        stack.enter_context(control_plane(folder, namespace, more_controllers=CONTROLLERS))
        config = os.environ["KUBECONFIG"]
        start("kube-scheduler", f"--kubeconfig={config}", "--secure-port=0", "--leader-elect=false")
        start("kubelet", f"--kubeconfig={config}", f"--config={kubelet_config(folder)}", f"--hostname-override={ADDRESS}",
              f"--root-dir={folder}/kubelet", "--housekeeping-interval=60s")
        start("coredns", "-conf", write(folder / "Corefile", COREDNS.format(address=ADDRESS, config=config)))
        add_volumes(folder, 16)
        ready = ("kubectl", "wait", f"node/{ADDRESS}", "--for=condition=Ready", "--timeout=5s")
        until("the node is ready", lambda: run(*ready, check=False).returncode == 0)
        # No controller watches the node, so that a slow machine does not lose its pods.
        run("kubectl", "taint", "node", ADDRESS, "node.kubernetes.io/not-ready-")
        # The size of the table of connections is a setting of the whole machine.
        start("kube-proxy", f"--kubeconfig={config}", f"--hostname-override={ADDRESS}", "--oom-score-adj=0", "--conntrack-max-per-core=0")
        yield
