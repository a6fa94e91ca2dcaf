"""JSON over HTTP: the examples of docs/reference/http.md with curl, and the Connect protocol with buf curl and connectrpc"""

import json
import re
import subprocess
from pathlib import Path

from checks import Checks
from connectrpc.client import ConnectClientSync
from connectrpc.code import Code
from connectrpc.compat import google_protobuf_codecs
from connectrpc.errors import ConnectError
from connectrpc.method import IdempotencyLevel, MethodInfo, StreamType
from dev_cluster import DevCluster
from ftqueue.v1 import queues_pb2 as pb
from with_pages import ROOT, console

EXAMPLE = re.compile(r"^<!-- run: curl -->\n```\w+\n(.*?)^```$", re.MULTILINE | re.DOTALL)
SECONDS = 30


def run(checks: Checks, binary: str, work: Path) -> None:
    work.mkdir(parents=True, exist_ok=True)
    with DevCluster(binary, work) as cluster:
        url = page_of(cluster)
        examples = EXAMPLE.findall((ROOT / "docs/reference/http.md").read_text())
        checks.true("docs/reference/http.md has examples", len(examples) > 0)
        for example in examples:
            console(checks, cluster, example.replace("http://127.0.0.1:7081", url), Path(binary).parent)
        connect(checks, url)
        for codec in google_protobuf_codecs():
            with ConnectClientSync(url, codec=codec, timeout_ms=SECONDS * 1000) as client:
                connect_python(checks, client, codec.name())
    with DevCluster(binary, work, "--secure") as cluster:
        secured(checks, page_of(cluster), work / "data/certs")


def page_of(cluster: DevCluster) -> str:
    return cluster.output.read_text().partition("Web console: ")[2].split()[0]


def output(*words: str) -> str:
    ran = subprocess.run(words, capture_output=True, text=True, timeout=SECONDS, check=False)
    return ran.stdout + ran.stderr


def buf(url: str, method: str, request: object, *flags: str) -> dict:
    words = ["buf", "curl", "--schema", str(ROOT / "proto"), "--data", json.dumps(request), *flags]
    return json.loads(output(*words, f"{url}/ftqueue.v1.{method}"))


def connect(checks: Checks, url: str) -> None:
    pushed = buf(url, "Queues/Push", {"queue": "buf", "items": [{"text": "hi"}]})
    checks.equal("the ids that buf curl gets", pushed.get("ids"), ["1"])
    received = buf(url, "Queues/Receive", {"queues": ["buf"]})
    checks.equal("the body that buf curl gets", received["items"][0]["body"], "aGk=")
    error = buf(url, "Queues/DeleteQueue", {"queue": "none"})
    checks.equal("the code that buf curl gets", error.get("code"), "not_found")
    checks.equal("the detail that buf curl gets", error["details"][0]["type"], "google.rpc.ErrorInfo")


def connect_python(checks: Checks, client: ConnectClientSync, queue: str) -> None:
    """The client has its default compression, so each request is in gzip."""

    def call(name, **fields):
        request, answer = getattr(pb, f"{name}Request"), getattr(pb, f"{name}Response")
        kind = {"idempotency_level": IdempotencyLevel.UNKNOWN, "stream_type": StreamType.UNARY}
        method = MethodInfo(name=name, service_name="ftqueue.v1.Queues", input=request, output=answer, **kind)
        return client.execute_unary(request=request(**fields), method=method)

    for text in ('{"to": "Zoë"}\n', "x" * (1 << 20)):
        call("Push", queue=queue, items=[{"text": text}])
        [item] = call("Receive", queues=[queue], as_text=True).items
        checks.true(f"connectrpc gets its text in {queue}", item.text == text, item.text[:100])
        checks.equal(f"the leases that connectrpc loses in {queue}", call("Ack", leases=[item.lease]).lost, [])
    checks.true(f"connectrpc sends an empty request in {queue}", len(call("ListQueues").queues) > 0)
    try:
        code = call("Push", queue=queue, items=[{"text": "x" * (3 << 20)}])
    except ConnectError as error:
        code = error.code
    checks.equal(f"what connectrpc gets for too much in {queue}", code, Code.INVALID_ARGUMENT)


def secured(checks: Checks, url: str, certs: Path) -> None:
    checks.true("a secured cluster has HTTPS", url.startswith("https://"), url)
    token = "Authorization: Bearer " + (certs / "admin.token").read_text().strip()
    trust = ["--cacert", str(certs / "ca.pem")]
    call = ["curl", "-sS", *trust, "--json", "{}", f"{url}/ftqueue.v1.Queues/ListQueues"]
    checks.equal("curl without a token", json.loads(output(*call)).get("reason"), "CREDENTIALS_MISSING")
    checks.equal("curl with a token", json.loads(output(*call, "-H", token)), {"sequence": "1"})
    checks.equal("buf curl with a token", buf(url, "Queues/ListQueues", {}, *trust, "-H", token), {"sequence": "2"})
