"""JSON over HTTP: the examples of docs/http.md with curl, and the Connect protocol with buf curl"""

import json
import re
import subprocess
from pathlib import Path

from checks import Checks
from cluster import Cluster
from with_pages import ROOT, console

EXAMPLE = re.compile(r"^<!-- run: curl -->\n```\w+\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SECONDS = 30


def run(checks: Checks, binary: str, work: Path) -> None:
    work.mkdir(parents=True, exist_ok=True)
    with Cluster(binary, work) as cluster:
        url = page_of(cluster)
        examples = EXAMPLE.findall((ROOT / "docs/http.md").read_text())
        checks.true("docs/http.md has examples", len(examples) > 0)
        for example in examples:
            console(checks, cluster, example.replace("http://127.0.0.1:7081", url), Path(binary).parent)
        connect(checks, url)
    with Cluster(binary, work, "--secure") as cluster:
        secured(checks, page_of(cluster), work / "data/certs")


def page_of(cluster: Cluster) -> str:
    return cluster.output.read_text().partition("The page: ")[2].split()[0]


def output(*words: str) -> str:
    ran = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)
    return ran.stdout + ran.stderr


def buf(url: str, method: str, request: object, *flags: str) -> dict:
    words = ["buf", "curl", "--schema", str(ROOT / "proto"), "--data", json.dumps(request), *flags]
    return json.loads(output(*words, f"{url}/ftqueue.v1.{method}"))


def connect(checks: Checks, url: str) -> None:
    pushed = buf(url, "Queues/Push", {"queue": "buf", "items": [{"body": "aGk="}]})
    checks.equal("the ids that buf curl gets", pushed.get("ids"), ["1"])
    received = buf(url, "Queues/Receive", {"queues": ["buf"]})
    checks.equal("the body that buf curl gets", received["items"][0]["body"], "aGk=")
    error = buf(url, "Queues/DeleteQueue", {"queue": "none"})
    checks.equal("the code that buf curl gets", error.get("code"), "not_found")
    checks.equal("the detail that buf curl gets", error["details"][0]["type"], "google.rpc.ErrorInfo")


def secured(checks: Checks, url: str, certs: Path) -> None:
    checks.true("a secured cluster has HTTPS", url.startswith("https://"), url)
    token = "Authorization: Bearer " + (certs / "admin.token").read_text().strip()
    trust = ["--cacert", str(certs / "ca.pem")]
    call = ["curl", "-sS", *trust, "--json", "{}", f"{url}/ftqueue.v1.Queues/ListQueues"]
    checks.equal("curl without a token", json.loads(output(*call)).get("reason"), "CREDENTIALS_MISSING")
    checks.equal("curl with a token", json.loads(output(*call, "-H", token)), {"sequence": "1"})
    checks.equal("buf curl with a token", buf(url, "Queues/ListQueues", {}, *trust, "-H", token), {"sequence": "2"})
