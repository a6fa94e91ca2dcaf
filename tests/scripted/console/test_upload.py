"""examples/upload, as its README runs it."""

import contextlib
import sys
from pathlib import Path

import pytest
from cluster import until
from playwright.sync_api import expect
from ports import reserve_port, takes_connections
from processes import Program

EXAMPLE = Path(__file__).parents[3] / "examples/upload"


def choose(page, lines):
    file = {"name": "numbers.txt", "mimeType": "text/plain", "buffer": "\n".join(map(str, lines)).encode()}
    page.locator("input").set_input_files(file)


@pytest.mark.provokes("status of 404", "status of 413", "status of 422", "net::ERR_")
def test_an_upload_shows_its_progress_and_then_its_sum_or_its_failure(alone, page, look):
    with contextlib.ExitStack() as stack:

        def run(*words):
            environment = alone.environment | {"PYTHONPATH": str(EXAMPLE)}
            return stack.enter_context(Program([sys.executable, "-m", *words], **environment))

        def serve():
            service = run("uvicorn", "upload:web", "--host", "127.0.0.1", "--port", address.split(":")[1])
            until("the service listens", lambda: takes_connections(address))
            return service

        address = reserve_port(stack)
        service = serve()
        page.goto(f"http://{address}/#999")
        status, bar = page.get_by_role("status"), page.get_by_role("progressbar")
        expect(status).to_have_text("Sorry, there is no such upload.")
        choose(page, [])
        expect(status).to_have_text("Sorry, the file is empty.")
        choose(page, range(24_000))
        expect(status).to_have_text("Sorry, the file has more than 128 KiB.")
        choose(page, range(1, 10_008))
        expect(status).to_have_text("Waiting for a worker…")

        # The test holds 100 parts, so that the bar stands still.
        run("ftqueue", "upload:app", "--queues", "uploads")
        expect(status).to_have_text("0 of 500 parts")
        until("all parts are stored", lambda: alone.counts("parts") == {"ready": 500})
        held = alone.receive("parts", 100)
        service.kill()
        expect(status).to_have_text("Trying again: the service does not answer.")
        run("ftqueue", "upload:app", "--concurrency", "50")
        serve()
        expect(status).to_have_text("400 of 500 parts")
        page.reload()
        expect(bar).to_have_attribute("value", "0.8")
        look("upload")
        alone.call("Release", leases=held, untried=True)
        expect(status).to_have_text("Done: 500 parts add up to 50,075,028.")
        expect(bar).to_have_attribute("value", "1")
        assert alone.counts("uploads") == alone.counts("parts") == {}

        choose(page, [1, 2, "<b>three</b>", 4])
        expect(status).to_have_text("The upload failed: line 3 is not a whole number: <b>three</b>")
        look("upload-failed")
        assert alone.counts("ftqueue.results.uploads") == {"delayed": 1}, "only the first upload has a result"
