"""TLS and passwords, as libpq's users expect them."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from database import Postgres
from processes import wait_for
from support import BINARY, drain, shell

PASSWORD = "sec/ret@?"
CERTIFICATES = """
new() { name=$1; shift; openssl req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout $name.key "$@"; }
sign() { openssl x509 -req -CA ca.crt -CAkey ca.key -extfile $1.ext -out $1.crt; }
{
    new ca -x509 -subj /CN=ca -out ca.crt
    new other -x509 -subj /CN=localhost -out other.crt
    echo subjectAltName=DNS:localhost >server.ext
    new server -subj /CN=server | sign server
    echo extendedKeyUsage=clientAuth >own.ext
    new own -subj /CN=certified | sign own
} 2>/dev/null
"""
ACCESS = """
local all all trust
host all shop 127.0.0.1/32 trust
hostssl all relay 127.0.0.1/32 scram-sha-256
hostssl all certified 127.0.0.1/32 cert
hostnossl all plain 127.0.0.1/32 trust
"""


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("tls")
    shell(CERTIFICATES, folder)
    (folder / "password").write_text(f"{PASSWORD}\n")
    return folder


def present(postgres: Postgres, files: Path, name: str) -> None:
    for file in (f"{name}.crt", f"{name}.key", "ca.crt"):
        postgres.write(file, (files / file).read_text())
    settings = f"ssl = on\nssl_cert_file = '{name}.crt'\nssl_key_file = '{name}.key'\nssl_ca_file = 'ca.crt'"
    postgres.write("postgresql.auto.conf", settings)
    postgres.sql("SELECT pg_reload_conf()")
    wait_for(
        "the certificate",
        lambda: postgres.sql(
            "SELECT current_setting('ssl') = 'on' AND current_setting('ssl_cert_file') = %s", f"{name}.crt"
        )[0][0],
    )


@pytest.fixture(scope="module")
def secured() -> Iterator[Postgres]:
    with Postgres("fsync=off") as postgres:
        postgres.create_outbox(BINARY)
        for role in ("relay", "certified", "plain"):
            # These are all the permissions that a relay needs.
            postgres.sql(f"""CREATE ROLE {role} LOGIN PASSWORD '{PASSWORD}';
                GRANT SELECT, UPDATE, DELETE ON ftqueue_outbox TO {role}""")
        postgres.write("pg_hba.conf", ACCESS)
        yield postgres


def test_each_mode_and_each_source_of_a_password(
    secured: Postgres, files: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(files)
    monkeypatch.setenv("HOME", str(files))
    monkeypatch.setenv("PGPORT", secured.port)
    monkeypatch.setenv("PGDATABASE", "postgres")

    def check(url: str, code: int, said: str, *flags: str, **variables: str) -> None:
        ended, log = drain(f"postgres://{url}", *flags, **({"PGPASSWORD": PASSWORD} | variables))
        assert (ended, said in log, "ret@" in log or "sec/" in log) == (code, True, False), f"{url}\n{log}"

    check("shop@localhost", 0, "tls=false")
    check("shop@localhost?sslmode=require", 3, "the server has no TLS")
    present(secured, files, "server")
    for url, code, said in [
        ("relay@localhost", 0, "tls=true"),
        ("relay@localhost?sslmode=allow", 0, "tls=true"),
        ("plain@localhost", 0, "tls=false"),
        ("relay@localhost?sslmode=disable", 3, "no encryption"),
        ("relay@localhost?sslmode=require&channel_binding=require", 0, "tls=true"),
        ("relay@localhost?sslmode=require&sslrootcert=other.crt", 3, "UnknownIssuer"),
        ("relay@127.0.0.1?sslmode=verify-ca&sslrootcert=ca.crt", 0, "tls=true"),
        ("relay@127.0.0.1?sslmode=verify-full&sslrootcert=ca.crt", 3, "not valid for name"),
        ("relay@localhost?sslmode=verify-full&sslrootcert=ca.crt", 0, "tls=true"),
        ("relay@localhost?sslrootcert=system", 3, "UnknownIssuer"),
        ("relay@localhost?sslrootcert=system&sslmode=require", 2, "needs sslmode=verify-full"),
        ("relay@localhost?sslmode=verify-ca", 2, "needs sslrootcert"),
        ("relay@localhost?sslmode=verify-full&sslrootcert=missing", 2, "missing"),
        ("relay@localhost?sslmod=require", 2, "sslmod is not supported"),
        ("certified@localhost?sslcert=own.crt&sslkey=own.key", 0, "tls=true"),
        (f"relay@?host={files},{secured.folder}", 0, str(secured.folder)),
        ("shop@localhost?options=-c%20default_transaction_read_only%3Don", 3, "needs the primary"),
        ("relay:sec/ret@x@localhost", 3, "password authentication failed"),
        (f"relay:{PASSWORD}@localhost", 2, "%XX"),
    ]:
        check(url, code, said)
    check("relay@localhost?sslmode=verify-full", 0, "tls=true", SSL_CERT_FILE="ca.crt")
    check("relay:sec%2Fret%40%3F@localhost", 0, "tls=true", PGPASSWORD="")
    check("relay@localhost", 0, "tls=true", "--password-file", "password", PGPASSWORD="")
    check("relay:sec/ret@x@localhost", 0, "FTQUEUE_DATABASE", "--help")
    check("shop@localhost", 3, "ftqueue outbox-schema", "--table", "other")
    # Self-signed and with only a common name, as in PostgreSQL's manual.
    present(secured, files, "other")
    check("relay@localhost?sslmode=verify-full&sslrootcert=other.crt", 0, "tls=true")
    check("relay@127.0.0.1?sslmode=verify-full&sslrootcert=other.crt", 3, "not valid for name")
    check("relay@localhost?sslmode=verify-full&sslrootcert=ca.crt", 3, "invalid peer certificate")
