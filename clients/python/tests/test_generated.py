"""Programs that generated their own modules `ftqueue.v1`."""

import os
import subprocess
import sys

import pytest
from support import ROOT, TIMEOUT, python


@pytest.fixture
def generated(tmp_path):
    """From protos that differ from the package's, as those of another release do."""
    protos = tmp_path / "proto" / "ftqueue" / "v1"
    protos.mkdir(parents=True)
    for name in ("ftqueue", "queues"):
        text = (ROOT / f"proto/ftqueue/v1/{name}.proto").read_text()
        (protos / f"{name}.proto").write_text(f"{text}\nmessage Other{name} {{}}\n")
    protoc = [sys.executable, "-m", "grpc_tools.protoc", "-Iproto", "--python_out=.", "--grpc_python_out=."]
    subprocess.run([*protoc, "ftqueue/v1/ftqueue.proto", "ftqueue/v1/queues.proto"], cwd=tmp_path, check=True)
    return tmp_path


@pytest.mark.ftqueue(replicas=1)
def test_they_work_beside_the_package(cluster, generated):
    program = """
        import grpc, os
        from ftqueue.v1 import queues_pb2 as pb, queues_pb2_grpc
        stub = queues_pb2_grpc.QueuesStub(grpc.insecure_channel(os.environ["FTQUEUE_ENDPOINTS"]))
        stub.Push(pb.PushRequest(queue="q", items=[pb.NewItem(body=b"theirs")]), timeout=30)
        import ftqueue
        print(ftqueue.Client().receive("q")[0].body.decode(), pb.Otherqueues.__name__)
        """
    assert python(program, cwd=generated) == "theirs Otherqueues\n"
    late = f"import sys, ftqueue; sys.path.append({str(generated)!r})\nif True:"
    assert python(late + program) == "theirs Otherqueues\n"


def test_their_own_package_hides_this_one_and_their_pytest_still_runs(generated):
    (generated / "ftqueue" / "__init__.py").touch()
    (generated / "test_theirs.py").write_text("def test(): from ftqueue.v1 import queues_pb2")
    environment = {name: value for name, value in os.environ.items() if not name.startswith("PYTEST_")}
    subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=generated, env=environment, check=True, timeout=TIMEOUT)
