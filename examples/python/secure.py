"""Sends an item to a secured cluster: python examples/python/secure.py mail 'to ada' 127.0.0.1:7001 127.0.0.1:7002

FTQUEUE_TLS_CA and FTQUEUE_TOKEN_FILE name the cluster's CA and the caller's token. It needs grpcio, and the modules
that docs/reference/clients.md generates from proto/ (in PYTHONPATH).
"""

import os
import sys
from pathlib import Path

import grpc
from ftqueue.v1 import queues_pb2 as pb
from ftqueue.v1 import queues_pb2_grpc


def connect(endpoints: list[str]) -> grpc.Channel:
    ca = Path(os.environ["FTQUEUE_TLS_CA"]).read_bytes()
    token = Path(os.environ["FTQUEUE_TOKEN_FILE"]).read_text(encoding="utf-8-sig").strip()
    credentials = grpc.composite_channel_credentials(
        grpc.ssl_channel_credentials(ca), grpc.access_token_call_credentials(token)
    )
    # A list of addresses has no host name. The replicas' certificate must have this one.
    return grpc.secure_channel("ipv4:" + ",".join(endpoints), credentials, [("grpc.default_authority", "ftqueue")])


def main(queue: str, body: str, endpoints: list[str]) -> None:
    with connect(endpoints) as channel:
        request = pb.PushRequest(queue=queue, items=[pb.NewItem(body=body.encode())])
        print(*queues_pb2_grpc.QueuesStub(channel).Push(request, timeout=5).ids)


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2], sys.argv[3:])
