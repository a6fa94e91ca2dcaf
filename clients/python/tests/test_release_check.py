"""A client asks once whether the cluster has finished its upgrade."""

import asyncio
import importlib.metadata
import time

import pytest
from support import TIMEOUT, Fake, Refusal, refuse

import ftqueue
from ftqueue._plain import pb


def stored(_):
    return pb.PushResponse(ids=[1])


def passes(_):
    return pb.CheckReleaseResponse()


def calls_at(fake):
    return [type(request).__name__.removesuffix("Request") for request in fake.requests]


def test_only_the_first_call_of_a_client_and_its_views_is_checked():
    with Fake(CheckRelease=passes, Push=stored) as fake, ftqueue.AsyncClient(fake.endpoint) as client:
        for view in (client, client.with_timeout(TIMEOUT)):
            asyncio.run(view.send("q", "x", key="k", replace=True))
    assert calls_at(fake) == ["CheckRelease", "Push", "Push"]
    assert fake.requests[0].release == importlib.metadata.version("ftqueue")


@pytest.mark.parametrize(
    "refusal",
    [
        refuse("UNIMPLEMENTED", "METHOD_UNKNOWN"),
        refuse("FAILED_PRECONDITION", "UPGRADE_UNDER_WAY", outcome="not_executed"),
        refuse("UNAVAILABLE", "UPGRADE_UNDER_WAY", outcome="not_executed"),
    ],
    ids=["older", "held", "upgrading"],
)
def test_no_call_is_sent_until_the_upgrade_has_finished(refusal):
    with Fake(CheckRelease=refusal, Push=stored) as fake, ftqueue.Client(fake.endpoint, timeout=2) as client:
        with pytest.raises(ftqueue.Unsupported, match="finished its upgrade to .*replicas first") as caught:
            client.send("q", "x")
        assert (caught.value.reason, caught.value.outcome) == ("REPLICA_TOO_OLD", "not_executed")
        assert set(calls_at(fake)) == {"CheckRelease"}
        fake.calls["CheckRelease"] = passes
        assert client.send("q", "x") == 1


def test_the_check_is_tried_again_and_fails_over():
    def at_last(_):
        if len(second.requests) < 3:
            raise Refusal("UNAVAILABLE", "UPGRADE_UNDER_WAY", outcome="not_executed")
        return pb.CheckReleaseResponse()

    away = refuse("UNAVAILABLE", "NO_VIEW")
    with Fake(CheckRelease=away) as first, Fake(CheckRelease=at_last, Push=stored) as second:
        assert ftqueue.Client([first.endpoint, second.endpoint], timeout=TIMEOUT).send("q", "x") == 1


def test_a_call_whose_check_fails_was_not_executed_and_does_not_wait_for_jobs():
    with Fake(CheckRelease=refuse("UNAVAILABLE", "NO_VIEW", outcome="unknown")) as fake:
        began = time.monotonic()
        with pytest.raises(ftqueue.Unavailable) as caught:
            ftqueue.Client(fake.endpoint, timeout=1).receive("q", wait=40)
    assert (caught.value.outcome, caught.value.metadata["outcome"]) == ("not_executed", "not_executed")
    assert time.monotonic() - began < 30
