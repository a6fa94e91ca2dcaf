"""TLS and tokens."""

import subprocess

import pytest
from support import TIMEOUT, Fake, refuse

import ftqueue
from ftqueue._plain import pb

pytestmark = pytest.mark.ftqueue(replicas=1, secure=True)


def test_credentials_come_from_variables_or_options(cluster):
    assert ftqueue.Client(timeout=30).send("q", "x") == 1
    token = (cluster.folder / "certs" / "admin.token").read_text()
    assert ftqueue.Client(token=token, tls_name="ftqueue", timeout=30).send("q", "x") == 2


def test_a_certificate_names_the_caller(cluster):
    certs = cluster.folder / "certs"
    command = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=billing -days 1"
    command += " -CA ca.pem -CAkey ca.key -keyout billing.key -out billing.pem"
    command += " -addext basicConstraints=critical,CA:FALSE -addext subjectAltName=DNS:billing"
    subprocess.run(command.split(), cwd=certs, check=True, capture_output=True)
    with (certs / "callers.toml").open("a") as callers:
        callers.write('[callers.billing]\ncertificates = ["billing"]\npush = ["invoices"]\n')
    cluster.kill(0)
    cluster.start(0, f"--tls-client-ca={certs / 'ca.pem'}")
    client = cluster.client(tls_cert=certs / "billing.pem", tls_key=certs / "billing.key", token_file=None, timeout=30)
    assert client.send("invoices", "x") == 1
    with pytest.raises(ftqueue.Denied) as caught:
        client.send("mail", "x")
    assert (caught.value.reason, caught.value.metadata["caller"]) == ("RIGHT_MISSING", "billing")


def test_wrong_credentials_are_named(cluster):
    with pytest.raises(ftqueue.Denied, match="TLS_REQUIRED, outcome not_executed"):
        cluster.client(tls_ca=None, token_file=None).send("q", "x")
    with pytest.raises(ftqueue.Denied, match="CREDENTIALS_MISSING"):
        cluster.client(token_file=None).send("q", "x")
    with pytest.raises(ftqueue.Unavailable, match=r"(?i)no replica answers.*(name|verif)"):
        cluster.client(tls_name="other", timeout=2).send("q", "x")
    with pytest.raises(ftqueue.Unavailable, match=r"cluster\.key: expected one token"):
        cluster.client(token_file=cluster.folder / "certs" / "cluster.key", timeout=1).send("q", "x")


def test_a_replaced_token_is_read(cluster, tmp_path):
    file = tmp_path / "token"
    file.write_text("ftq_outdated")
    client = cluster.client(token_file=file)
    with pytest.raises(ftqueue.Denied, match="TOKEN_INVALID"):
        client.send("q", "x")
    file.write_bytes((cluster.folder / "certs" / "admin.token").read_bytes())
    assert client.send("q", "x") == 1


def test_a_worker_renews_with_its_credentials(cluster, client):
    client.send("q", "x")
    [item] = client.receive("q", lease=1)
    with ftqueue.LeaseKeeper(client) as keeper:
        client.renew([item], lease=2)
        keeper.hold([item])
        assert client.receive("q", wait=4) == []


def test_a_worker_that_is_refused_ends(cluster):
    app = ftqueue.App()
    app.task(lambda job: None)
    with ftqueue.testing.redirect_apps(cluster.client(token_file=None)), pytest.raises(ftqueue.Denied):
        app.run()


def forbid(right):
    return refuse("PERMISSION_DENIED", "RIGHT_MISSING", right=right)


def test_a_forbidden_call_is_tried_once_at_each_replica_and_stays_at_the_one_that_accepts():
    calls = {"Ack": forbid("work"), "Renew": forbid("work")}
    with (
        Fake(**calls) as first,
        Fake(**calls | {"Ack": lambda _: pb.AckResponse()}) as second,
        ftqueue.Client([first.endpoint, second.endpoint], timeout=TIMEOUT) as client,
    ):
        with pytest.raises(ftqueue.Denied):
            client.renew([1])
        assert (len(first.requests), len(second.requests)) == (1, 1)
        assert [client.ack([1]) for _ in range(3)] == [[], [], []]
        assert len(first.requests) <= 2 and len(second.requests) == 4
