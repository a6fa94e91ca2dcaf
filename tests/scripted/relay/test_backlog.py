"""In a backlog, `ftqueue relay` prepares the next batch while one is in flight."""

import contextlib
import signal

import ftqueue
from database import Postgres
from ftqueue.testing import Cluster
from processes import wait_for
from support import Relay, drain, stored

SEND = "SELECT ftqueue_send('t', jsonb_build_object('order', n)) FROM generate_series(1, %s) n"


def test_the_next_batch_is_prepared_early_and_commits_only_after_the_response(
    postgres: Postgres, cluster: Cluster, client: ftqueue.Client
) -> None:
    postgres.sql(SEND, 250)
    # No rollback undoes a sequence.
    postgres.sql("""CREATE SEQUENCE claimed;
        CREATE FUNCTION tally() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM nextval(''claimed''); RETURN NULL; END';
        CREATE TRIGGER tally AFTER UPDATE ON ftqueue_outbox FOR EACH ROW EXECUTE FUNCTION tally()""")
    cluster.pause(0)
    with Relay(postgres.url, "--timeout", "10m"):
        wait_for("the second claim", lambda: postgres.sql("SELECT last_value FROM claimed") == [(200,)], 30)
        free = "SELECT count(*), count(batch) FROM (SELECT batch FROM ftqueue_outbox FOR UPDATE SKIP LOCKED) free"
        wait_for("the end of its locks", lambda: postgres.sql(free) == [(250, 100)])
        cluster.resume(0)
        wait_for("an empty outbox", lambda: not postgres.sql("SELECT id FROM ftqueue_outbox"))
    assert stored(client) == list(range(1, 251))


def test_a_relay_that_freezes_with_locks_holds_up_no_other(postgres: Postgres, client: ftqueue.Client) -> None:
    postgres.sql(SEND, 450)
    postgres.sql("""CREATE FUNCTION hold() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN
            WHILE NOT EXISTS (SELECT FROM orders) LOOP PERFORM pg_sleep(0.01); END LOOP; RETURN NULL; END $$;
        CREATE TRIGGER hold AFTER DELETE ON ftqueue_outbox EXECUTE FUNCTION hold()""")
    with Relay(postgres.url, "--query-timeout", "1h") as frozen:
        wait_for("its delete", lambda: postgres.sql("SELECT pid FROM pg_stat_activity WHERE wait_event = 'PgSleep'"))
        frozen.process.send_signal(signal.SIGSTOP)
        postgres.sql("INSERT INTO orders VALUES ('go on')")
        with Relay(postgres.url):
            wait_for("an empty outbox", lambda: not postgres.sql("SELECT id FROM ftqueue_outbox"))
        frozen.process.send_signal(signal.SIGCONT)
        postgres.sql(SEND, 1)
        wait_for("the first relay's return", lambda: not postgres.sql("SELECT id FROM ftqueue_outbox"))
    assert stored(client) == [*range(1, 451), 1]


def test_a_pooler_of_single_statements_passes_a_backlog(postgres: Postgres, client: ftqueue.Client) -> None:
    postgres.sql(SEND, 450)
    with postgres.pooled("statement") as url:
        code, log = drain(url)
    assert (code, log.count("no batch is prepared")) == (0, 1), log
    assert stored(client) == list(range(1, 451))


def test_a_backlog_is_stored_once_and_in_order_through_crashes_kills_and_refusals(
    postgres: Postgres, client: ftqueue.Client
) -> None:
    def ready() -> int:
        return client.get_queue("default").ready

    postgres.sql(SEND, 12_000)
    postgres.sql("CHECKPOINT")
    client.set_queue("default", max_items=1)
    with postgres.pooled() as pooled, contextlib.ExitStack() as stack:
        urls = [postgres.url, pooled]
        relays = [stack.enter_context(Relay(url, "--poll", "10ms")) for url in urls]
        for turn in range(9):
            # The limit refuses a batch whose successor is prepared, and leaves rows for each turn.
            before = ready()
            client.set_queue("default", max_items=1_250 * (turn + 1))
            wait_for("more jobs", lambda: ready() > before + 200)  # noqa: B023
            if turn % 3 == 2:
                postgres.crash()
                postgres.start()
            else:
                relays[turn % 3].kill()
                relays[turn % 3] = stack.enter_context(Relay(urls[turn % 3], "--poll", "10ms"))
        client.set_queue("default", max_items=0)
        wait_for("an empty outbox", lambda: not postgres.sql("SELECT id FROM ftqueue_outbox LIMIT 1"))
    assert stored(client) == list(range(1, 12_001))
