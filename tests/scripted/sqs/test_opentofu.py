"""OpenTofu with the AWS provider."""

import json
import os
import shutil
import subprocess
from pathlib import Path

import pytest
from door import Queue, connect
from processes import Program, wait_for

REATTACH = "TF_REATTACH_PROVIDERS"


@pytest.fixture
def tofu(cluster, tmp_path):
    installed = Path(os.environ["OPENTOFU"])
    shutil.copy(Path(__file__).parent / "programs/queues.tf", tmp_path)
    # GOGC shortens the time that each command needs to load the provider's schema.
    environment = cluster.aws_environment() | {"GOGC": "400", "HOME": str(tmp_path)}
    environment |= {"TF_LOG_SDK": "error", "TF_LOG_PROVIDER_AWS": "error"}
    environment["TF_VAR_endpoint"] = environment["AWS_ENDPOINT_URL"]

    def run(*words):
        command = [installed / "bin/tofu", *words, "-input=false", "-no-color"]
        subprocess.run(command, cwd=tmp_path, env=os.environ | environment, check=True, timeout=600)

    # One provider serves all commands. Otherwise each would read all of it for a checksum, and start it several times.
    [path] = installed.glob("plugins/*/hashicorp/aws/*/*/terraform-provider-aws*")
    with Program([path, "-debug"], **environment) as provider:
        [line] = wait_for("the provider", lambda: [it for _, it in provider.lines if it.startswith(REATTACH)], 300)
        [address] = json.loads(line.removeprefix(f"{REATTACH}=").strip("'")).values()
        environment[REATTACH] = json.dumps({"hashicorp/aws": address})
        yield run
    Path(address["Addr"]["String"]).unlink(missing_ok=True)


def test_apply_an_empty_plan_and_destroy(cluster, tofu):
    sqs = connect(cluster.doors[0], cluster.keys["owner"])

    def queues():
        found = [Queue(sqs, url) for url in sqs.list_queues(QueueNamePrefix="tofu-").get("QueueUrls", [])]
        return {queue.name: queue for queue in found}

    dead = Queue.create(sqs, "dead")
    tofu("apply", "-auto-approve")
    made = queues()
    assert set(made) == {"tofu-plain", "tofu-mail", "tofu-orders.fifo"}
    assert made["tofu-mail"].list_queue_tags()["Tags"] == {"team": "shop"}
    redrive = json.loads(made["tofu-mail"].attributes()["RedrivePolicy"])
    assert redrive == {"deadLetterTargetArn": dead.arn(), "maxReceiveCount": 4}
    # The exit code is 2 if the plan has a change.
    tofu("plan", "-detailed-exitcode")
    tofu("destroy", "-auto-approve")
    assert queues() == {}
