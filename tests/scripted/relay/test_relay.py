"""What `ftqueue relay` does with refusals, bad rows, and a database that fails."""

import os
import re
import signal

import ftqueue
import psycopg
import pytest
from database import Postgres
from ftqueue.testing import Cluster
from processes import wait_for
from support import BINARY, ROOT, Relay, drain, stored

SEND = "SELECT ftqueue_send('t', jsonb_build_object('order', n), queue => %s) FROM generate_series(%s::int, %s) n"


@pytest.mark.parametrize("batch", [None, "named, but not yet on the disk"])
def test_a_crash_undoes_nothing_that_was_sent(postgres: Postgres, client: ftqueue.Client, batch: str | None) -> None:
    # The crash comes before the relay's delete, whose commit would flush the log.
    postgres.sql("""CREATE FUNCTION hang() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM pg_sleep(600); END';
        CREATE TRIGGER hang BEFORE DELETE ON ftqueue_outbox EXECUTE FUNCTION hang(); CHECKPOINT""")
    writer = postgres.log_writer()
    os.kill(writer, signal.SIGSTOP)
    try:
        postgres.sql("INSERT INTO orders VALUES ('1')")
        postgres.sql(SEND, "default", 1, 1)
        postgres.sql("UPDATE ftqueue_outbox SET batch = %s", batch)
        with Relay(postgres.url):
            wait_for("the job", lambda: stored(client))
    finally:
        postgres.crash(writer)
        postgres.start()
    assert postgres.sql("SELECT id FROM orders") == [("1",)]
    postgres.sql("DROP FUNCTION hang CASCADE")
    assert postgres.sql("SELECT count(*) FROM ftqueue_outbox") == [(1,)]
    assert drain(postgres.url)[0] == 0
    assert stored(client) == [1]


def test_a_key_holds_within_its_task_or_topic(postgres: Postgres, client: ftqueue.Client) -> None:
    client.subscribe("events", "*")
    for name in ("charge", "receipt", "charge"):
        postgres.sql("SELECT ftqueue_send(%s, key => 'order-7'), ftqueue_publish(%s, key => 'order-7')", name, name)
    assert drain(postgres.url)[0] == 0
    assert [job.task for job in client.list_items("default")] == ["charge", "receipt"]
    assert [event.topic for event in client.list_items("events")] == ["charge", "receipt"]


def test_a_silent_database_is_reported_and_left_and_holds_up_no_signal(
    postgres: Postgres, client: ftqueue.Client
) -> None:
    frozen: list[int] = []
    with (
        Relay(postgres.url, "--query-timeout", "2s", PGAPPNAME="quick") as quick,
        Relay(postgres.url, "--query-timeout", "1h", PGAPPNAME="patient") as patient,
    ):
        try:
            for relay, name in ((quick, "quick"), (patient, "patient")):
                relay.wait_until_ready()
                frozen += postgres.sql("SELECT pid FROM pg_stat_activity WHERE application_name = %s", name)[0]
                os.kill(frozen[-1], signal.SIGSTOP)
            postgres.sql(SEND, "default", 1, 1)
            wait_for("the job", lambda: stored(client) == [1])
            wait_for("the warning", lambda: "no response within 2s" in quick.log)
            patient.process.terminate()
            assert patient.ended() == 0
        finally:
            for process in frozen:
                os.kill(process, signal.SIGCONT)


def test_the_probes_follow_the_database_and_the_cluster(postgres: Postgres, cluster: Cluster) -> None:
    with Relay(postgres.url, "--timeout", "500ms") as relay:
        relay.wait_until_ready()
        postgres.crash()
        try:
            wait_for("the database's trouble", lambda: "cannot connect to the database" in relay.get("/readyz")[1])
            assert (relay.get("/readyz")[0], relay.get("/livez")[0]) == (503, 200)
        finally:
            postgres.start()
        cluster.kill(0)
        postgres.sql(SEND, "default", 1, 3)
        wait_for("the cluster's trouble", lambda: "NOT_CONNECTED" in relay.get("/readyz")[1])
        wait_for("an old row", lambda: relay.metric("oldest_row_seconds") > 0)
        cluster.start(0)
        relay.wait_until_ready()
        assert (stored(cluster.client()), relay.metric("sent_total")) == ([1, 2, 3], 3)
        alerted = set(re.findall(r"ftqueue_relay_(\w+)", (ROOT / "deploy/alerts.yml").read_text()))
        assert len([relay.metric(name) for name in alerted]) == 3


def test_a_commit_wakes_it_but_it_leaves_no_listen_behind_a_pooler(postgres: Postgres, client: ftqueue.Client) -> None:
    with postgres.pooled() as url, Relay(url) as relay:
        postgres.sql(SEND, "default", 1, 1)
        wait_for("the job", lambda: stored(client) == [1])
        with psycopg.connect(url) as other:
            assert other.execute("SELECT pg_listening_channels()").fetchall() == []
            assert other.execute("SHOW enable_seqscan").fetchall() == [("on",)]
    with Relay(postgres.url, "--poll", "1h") as relay:
        relay.wait_until_ready()
        assert relay.metric("listening") == 1
        # Its pauses double, and a notification resets them. So it reads often again only if one has arrived.
        last = "SELECT query_start FROM pg_stat_activity WHERE application_name = 'ftqueue relay' AND state = 'idle'"
        wait_for("a long pause", lambda: postgres.sql(f"{last} AND query_start < now() - interval '2 s'"))
        postgres.sql("INSERT INTO ftqueue_outbox (target, item, dead) VALUES ('queue:none', '', TRUE)")
        readings: set[object] = set()
        wait_for("seven readings", lambda: readings.update(postgres.sql(last)) or len(readings) > 6)


def test_a_full_queue_and_bad_rows_hold_up_nothing_else(postgres: Postgres, client: ftqueue.Client) -> None:
    client.set_queue("full", max_items=3)
    postgres.sql(SEND, "full", 1, 150)
    postgres.sql(SEND, "default", 1, 1_200)
    # More targets than the relay reads at once.
    postgres.sql("SELECT ftqueue_send('t', '{\"order\": 1}', queue => 'q' || n) FROM generate_series(1, 40) n")
    # One cannot be decoded, and one has the priority 10.
    bad = "UPDATE ftqueue_outbox SET item = item || %s WHERE id = 150 + %s"
    postgres.sql(bad, b"\xff", 5)
    postgres.sql(bad, b"\x30\x14", 110)
    code, log = drain(postgres.url)
    assert code == 1 and "QUEUE_AT_LIMIT" in log and "rows are dead" in log
    assert stored(client) == [order for order in range(1, 1_201) if order not in (5, 110)]
    assert [stored(client, f"q{number}") for number in range(1, 41)] == [[1]] * 40
    assert postgres.sql("SELECT id - 150 FROM ftqueue_outbox WHERE dead ORDER BY id") == [(5,), (110,)]
    assert stored(client, "full") == [1, 2, 3]
    client.set_queue("full", max_items=0)
    assert drain(postgres.url)[0] == 0
    assert stored(client, "full") == list(range(1, 151))


def test_a_group_keeps_its_order_across_topics_and_a_key_counts_once(
    postgres: Postgres, client: ftqueue.Client
) -> None:
    postgres.sql('DROP SCHEMA IF EXISTS "Shop" CASCADE; CREATE SCHEMA "Shop"')
    postgres.create_outbox(BINARY, "--table", "Shop.billing_outbox")
    client.subscribe("events", "*")
    client.set_queue("default", max_items=1)
    postgres.sql("""SELECT "Shop".billing_publish('t' || n % 3, jsonb_build_object('order', n), group_name => 'g')
        FROM generate_series(1, 20) n""")
    send = """SELECT "Shop".billing_send('t', jsonb_build_object('order', %s::int), idempotency_key => %s)"""
    for order, key in [(1, "a"), (1, "a"), (2, "b"), (2, "b"), (3, "a")]:
        postgres.sql(send, order, key)
    assert drain(postgres.url, "--table", "Shop.billing_outbox")[0] == 1
    assert (stored(client, "events"), stored(client)) == (list(range(1, 21)), [1])
    client.set_queue("default", max_items=0)
    assert drain(postgres.url, "--table", "Shop.billing_outbox")[0] == 0
    assert stored(client) == [1, 2]
    [(dead, error)] = postgres.sql('SELECT dead, error FROM "Shop".billing_outbox')
    assert dead and "REQUEST_REUSED" in error


def test_the_tries_at_a_missing_table_do_not_bury_its_warning(postgres: Postgres, client: ftqueue.Client) -> None:
    with Relay(postgres.url, "--table", "late") as relay:
        wait_for("the warning", lambda: "check --table" in relay.log)
        assert "connected" not in relay.log
        postgres.create_outbox(BINARY, "--table", "late")
        wait_for("the end of the trouble", lambda: "the database works again" in relay.log)
        assert relay.log.count("connected") == 1


def test_a_role_that_cannot_see_or_delete_rows_fails_at_once(postgres: Postgres, client: ftqueue.Client) -> None:
    postgres.sql("CREATE ROLE relay LOGIN; GRANT USAGE ON SCHEMA public TO relay")
    postgres.sql("GRANT SELECT, UPDATE ON ftqueue_outbox TO relay")
    url = postgres.url.replace("shop@", "relay@")
    code, log = drain(url)
    assert code and "permission denied" in log
    postgres.sql("GRANT DELETE ON ftqueue_outbox TO relay; ALTER TABLE ftqueue_outbox ENABLE ROW LEVEL SECURITY")
    code, log = drain(url)
    assert code and "row-level security" in log
    # The message has the cure.
    postgres.sql(log[log.index("CREATE POLICY") :].splitlines()[0])
    postgres.sql(SEND, "default", 1, 2)
    assert (drain(url)[0], stored(client), postgres.sql("SELECT FROM ftqueue_outbox")) == (0, [1, 2], [])
    postgres.sql("CREATE POLICY tenant ON ftqueue_outbox AS RESTRICTIVE FOR DELETE USING (id < 0)")
    assert "row-level security" in drain(url)[1]


@pytest.mark.parametrize("batch", [None, "begun"])
def test_a_locked_row_is_named_and_holds_up_only_its_queue(
    postgres: Postgres, client: ftqueue.Client, batch: str | None
) -> None:
    postgres.sql(SEND, "default", 1, 3)
    postgres.sql("UPDATE ftqueue_outbox SET batch = %s", batch)
    with psycopg.connect(postgres.url) as operator:
        operator.execute("DELETE FROM ftqueue_outbox WHERE id = 2")
        code, log = drain(postgres.url)
        assert code == 1 and "locked" in log
        with Relay(postgres.url) as relay:
            wait_for("the warning", lambda: "locked" in relay.log)
            postgres.sql(SEND, "other", 4, 4)
            wait_for("the other queue", lambda: stored(client, "other"))
            operator.rollback()
            wait_for("the end of the trouble", lambda: "sent again" in relay.log)
            wait_for("its rows", lambda: stored(client) == [1, 2, 3])


def test_the_schema_runs_again_beside_a_sender_and_serves_other_roles(
    postgres: Postgres, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("PGOPTIONS", "-c lock_timeout=5s")
    postgres.sql("DROP TABLE ftqueue_outbox; CREATE SCHEMA shop")
    try:
        postgres.create_outbox(BINARY)
        postgres.sql("""CREATE ROLE web LOGIN; GRANT USAGE ON SCHEMA shop TO web;
            GRANT INSERT ON ftqueue_outbox TO web; GRANT USAGE ON ALL SEQUENCES IN SCHEMA shop TO web""")
        with psycopg.connect(postgres.url.replace("shop@", "web@")) as sender:
            sender.execute("SELECT shop.ftqueue_send('t')")
            postgres.create_outbox(BINARY)
        assert postgres.sql("SELECT count(*) FROM ftqueue_outbox") == [(1,)]
    finally:
        postgres.sql("DROP SCHEMA shop CASCADE")
