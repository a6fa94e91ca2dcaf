"""Kubernetes without nodes, on loopback: etcd, the API server and the controller of StatefulSets."""

import contextlib
import json
import os
import secrets
import subprocess
import time

from ports import free_base_port

LIMIT = 180


def run(*command, check=True, text=None):
    ran = subprocess.run(command, input=text, capture_output=True, text=True, timeout=LIMIT, check=False)
    assert not check or ran.returncode == 0, f"{command}: {ran.stdout}{ran.stderr}"
    return ran


def until(what, happened):
    deadline = time.monotonic() + LIMIT
    while not happened():
        assert time.monotonic() < deadline, f"not within {LIMIT} s: {what}"
        time.sleep(0.5)


def get(*what):
    return json.loads(run("kubectl", "get", *what, "--output", "json").stdout)


@contextlib.contextmanager
def server(folder, *command):
    with (folder / f"{command[0]}.log").open("w") as log:
        process = subprocess.Popen(command, stdout=log, stderr=log)
    try:
        yield
    finally:
        process.kill()
        process.wait()


@contextlib.contextmanager
def control_plane(folder, namespace, more_controllers=""):
    """Meanwhile kubectl and helm call it, and no other cluster. The namespace admits only restricted pods."""
    base = free_base_port()
    clients, peers, api = base + 1, base + 2, base + 3
    store, token, key = f"http://127.0.0.1:{clients}", secrets.token_hex(), folder / "accounts.key"
    (folder / "tokens").write_text(f"{token},admin,1,system:masters\n")
    run("openssl", "genrsa", "-out", key, "2048")
    config = folder / "kubeconfig"
    cluster = {"server": f"https://127.0.0.1:{api}", "certificate-authority": str(folder / "api/apiserver.crt")}
    config.touch(0o600)
    config.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "test",
        "clusters": [{"name": "test", "cluster": cluster}],
        "users": [{"name": "test", "user": {"token": token}}],
        "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
    }))
    os.environ.update(KUBECONFIG=str(config), KUBECACHEDIR=str(folder / "cache"))
    with contextlib.ExitStack() as stack:
        stack.enter_context(server(
            folder, "etcd", f"--data-dir={folder}/etcd", "--unsafe-no-fsync", f"--listen-client-urls={store}",
            f"--advertise-client-urls={store}", f"--listen-peer-urls=http://127.0.0.1:{peers}",
        ))
        stack.enter_context(server(
            folder, "kube-apiserver", f"--etcd-servers={store}", "--bind-address=127.0.0.1", f"--secure-port={api}",
            "--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", f"--cert-dir={folder}/api",
            f"--token-auth-file={folder}/tokens", "--authorization-mode=RBAC", "--service-cluster-ip-range=10.96.0.0/24",
            "--service-account-issuer=test", f"--service-account-key-file={key}",
            f"--service-account-signing-key-file={key}",
        ))
        until("the API server is ready", lambda: run("kubectl", "get", "--raw=/readyz", check=False).returncode == 0)
        stack.enter_context(server(
            folder, "kube-controller-manager", f"--kubeconfig={config}", "--secure-port=0", "--leader-elect=false",
            f"--controllers=statefulset,serviceaccount,disruption,job,{more_controllers}".rstrip(","),
        ))
        run("kubectl", "create", "namespace", namespace)
        run("kubectl", "label", "namespace", namespace, "pod-security.kubernetes.io/enforce=restricted")
        yield
