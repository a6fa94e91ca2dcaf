"""The client follows the options in proto/."""

import contextlib

import pytest
from support import Fake, Refusal

import ftqueue
from ftqueue._plain import pb


@pytest.mark.parametrize(
    ("method", "call", "tries"),
    [
        ("Push", lambda it: it.push("q", ["x"]), 2),
        ("FreeKey", lambda it: it.free_key("q", "k"), 1),
        ("SetQueue", lambda it: it.set_queue("q"), 2),
        ("SetQueue", lambda it: it.set_queue("q", must_be_new=True), 1),
    ],
)
def test_a_try_of_unknown_outcome_is_repeated_only_if_that_is_safe(method, call, tries):
    seen = []

    def fail_once(request):
        seen.append(request)
        if len(seen) == 1:
            raise Refusal("UNAVAILABLE", "NO_VIEW", outcome="unknown")
        return pb.METHODS[method][1]()

    ends = pytest.raises(ftqueue.Unavailable) if tries == 1 else contextlib.nullcontext()
    with Fake(**{method: fail_once}) as fake, ftqueue.Client(fake.endpoint, timeout=60) as client, ends:
        call(client)
    assert len(seen) == tries
