"""What `ftqueue outbox-schema` grants, and which types its functions take."""

import json

import psycopg
import pytest
from database import Postgres
from ftqueue._plain import pb
from psycopg.types.json import Json, Jsonb
from support import BINARY


def last_item(postgres: Postgres) -> bytes:
    return bytes(postgres.sql("SELECT item FROM ftqueue_outbox ORDER BY id DESC LIMIT 1")[0][0])


@pytest.mark.parametrize("exists", [False, True], ids=["new", "existing"])
def test_default_privileges_are_revoked_but_not_later_grants(postgres: Postgres, exists: bool) -> None:
    def rights(role: str) -> list[str]:
        query = """SELECT it FROM unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE', 'TRIGGER']) it
            WHERE has_table_privilege(%s, 'ftqueue_outbox', it)
            UNION ALL SELECT 'setval' WHERE has_sequence_privilege(%s, 'ftqueue_outbox_id_seq', 'UPDATE')"""
        return [it for (it,) in postgres.sql(query, role, role)]

    anon, web = f"Anon {exists}", f"web {exists}"
    postgres.sql(f"""CREATE ROLE "{anon}"; CREATE ROLE "{web}";
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON TABLES TO "{anon}";
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT ALL ON SEQUENCES TO "{anon}";
        ALTER DEFAULT PRIVILEGES IN SCHEMA public GRANT SELECT ON TABLES TO PUBLIC;
        ALTER TABLE ftqueue_outbox RENAME TO model; ALTER SEQUENCE ftqueue_outbox_id_seq RENAME TO model_id""")
    if exists:
        postgres.sql(f"""CREATE TABLE ftqueue_outbox (LIKE model INCLUDING IDENTITY INCLUDING DEFAULTS);
            GRANT INSERT ON ftqueue_outbox TO "{web}" """)
    postgres.sql("DROP TABLE model")
    postgres.create_outbox(BINARY)
    assert (rights(anon), rights(web)) == ([], ["INSERT"] * exists)
    postgres.sql(f'GRANT INSERT ON ftqueue_outbox TO "{anon}"')
    postgres.create_outbox(BINARY)
    assert rights(anon) == ["INSERT"]


def test_months_are_those_of_the_calendar(postgres: Postgres) -> None:
    # PostgreSQL's own lengths are 30 days for a month, which is sometimes right, and 365.25 for a year.
    for span in ("1 month", "1 year"):
        query = "SELECT extract(epoch FROM it) FROM CAST(%s AS interval) s, unnest(ARRAY[now(), now() + s, now() + s + s]) it"
        (now,), (due,), (end,) = postgres.sql(query, span)
        postgres.sql("SELECT ftqueue_send('t', delay => %s, ttl => %s)", span, span)
        item = pb.NewItem.FromString(last_item(postgres))
        assert (abs(item.due_time.seconds - due) < 600, item.ttl.seconds) == (True, end - due)
        postgres.sql("SELECT ftqueue_send('t', key => 'k', replace => TRUE, max_delay => %s)", span)
        assert pb.NewItem.FromString(last_item(postgres)).max_delay.seconds == due - now
    for option in ("delay", "ttl"):
        with pytest.raises(psycopg.errors.InvalidParameterValue, match="366 days"):
            postgres.sql(f"SELECT ftqueue_send('t', {option} => '1000000 years')")


def test_json_is_taken_like_jsonb(postgres: Postgres) -> None:
    for name in ("'t'", "'t'::text", "'t'::varchar"):
        for value in (Json({"a": "1"}), Jsonb({"a": "1"}), '{"a": "1"}'):
            for function in ("ftqueue_send", "ftqueue_publish"):
                postgres.sql(f"SELECT {function}({name}), {function}({name}, %s, headers => %s)", value, value)
                item = pb.NewItem.FromString(last_item(postgres))
                assert (json.loads(item.body), item.headers["a"]) == ({"a": "1"}, "1")
            postgres.sql(f"SELECT ftqueue_signal({name}, 'k', 'n'), ftqueue_signal({name}, 'k', 'n', %s)", value)
            assert json.loads(last_item(postgres)[1:])["text"] == '{"a": "1"}'
