"""Works on raw items, until Ctrl-C: python examples/python/worker.py mail 127.0.0.1:7001 127.0.0.1:7002

It needs the package of docs/reference/python.md. If the bodies are JSON, `ftqueue.App` does this and more.
"""

import sys

import ftqueue


def work(item: ftqueue.Item) -> None:
    print(item.body.decode(), flush=True)


def main(queue: str, endpoints: list[str]) -> None:
    # With this timeout, a call outlasts a restart of the whole cluster.
    with ftqueue.Client(endpoints, timeout=24 * 3600) as client, ftqueue.LeaseKeeper(client) as keeper:
        while True:
            for item in client.receive(queue):
                keeper.hold([item])
                try:
                    work(item)
                except Exception as error:  # noqa: BLE001 - any failure gives the item back
                    client.release([item], error=repr(error))
                else:
                    client.ack([item])
                finally:
                    keeper.drop([item])


if __name__ == "__main__":
    main(sys.argv[1], sys.argv[2:])
