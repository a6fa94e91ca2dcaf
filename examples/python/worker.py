"""Works on the items of a queue, until Ctrl-C: python examples/python/worker.py mail 127.0.0.1:7001 127.0.0.1:7002

needs grpcio, and the modules that docs/clients.md generates from proto/ (in PYTHONPATH).
"""

import sys
from pathlib import Path

import grpc
from ftqueue.v1 import queues_pb2 as pb
from ftqueue.v1 import queues_pb2_grpc
from google.protobuf.duration_pb2 import Duration

SERVICE_CONFIG = Path(__file__).resolve().parents[2] / "deploy" / "grpc-service-config.json"


def work(item: pb.Item) -> None:
    print(item.body.decode(), flush=True)


def main(queue: str, endpoints: list[str]) -> None:
    options = [("grpc.service_config", SERVICE_CONFIG.read_text()), ("grpc.default_authority", "ftqueue")]
    queues = queues_pb2_grpc.QueuesStub(grpc.insecure_channel("ipv4:" + ",".join(endpoints), options))
    while True:
        for item in queues.Receive(pb.ReceiveRequest(queues=[queue], wait=Duration(seconds=20))).items:
            try:
                work(item)
            except Exception as error:  # noqa: BLE001 - any failure gives the item back
                queues.Release(pb.ReleaseRequest(leases=[item.lease], error=repr(error)))
            else:
                queues.Ack(pb.AckRequest(leases=[item.lease]))


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
