"""The scope of a key, on its way through an outbox and `ftqueue relay`."""

import subprocess

import ftqueue
from shop import alchemy


def test_a_scope_survives_the_relay_of_the_program(postgres, alchemy_table, ftqueue_cluster, client):
    app = ftqueue.App()
    mail, bill = (app.task(lambda job: None, name=name, key="7") for name in ("mail", "bill"))
    with alchemy.engine.begin() as connection:
        for task in (mail, bill, mail):
            alchemy.outbox.send(connection, task)
    database = f"postgres://shop@127.0.0.1:{postgres.port}/postgres?sslmode=disable"
    flags = ["--database", database, "--table", alchemy.outbox.table.name, "--until-empty"]
    subprocess.run([ftqueue_cluster.program, "relay", *flags], check=True, timeout=60)
    assert [(item.key, item.key_scope) for item in client.list_items("default")] == [("7", "mail"), ("7", "bill")]
