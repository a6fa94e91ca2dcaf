"""TLS, passwords and several hosts, as libpq's users expect them."""

from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from database import Postgres
from processes import wait_for
from support import BINARY, Relay, drain, shell

Check = Callable[..., None]
PASSWORD = "sec/ret@?"
CERTIFICATES = """
curve=P-256
new() { name=$1; shift; openssl req -new -nodes -newkey ec -pkeyopt ec_paramgen_curve:$curve -keyout $name.key "$@"; }
sign() { openssl x509 -req -CA ${2:-ca}.crt -CAkey ${2:-ca}.key -extfile $1.ext -out $1.crt; }
ca() { openssl ca -config ca.cnf -cert ca.crt -keyfile ca.key "$@"; }
{
    new ca -x509 -subj /CN=ca -out ca.crt
    new other -x509 -subj /CN=localhost -out other.crt
    echo subjectAltName=DNS:localhost | tee server.ext >p521.ext
    new server -subj /CN=server | sign server
    echo extendedKeyUsage=clientAuth >own.ext
    new own -subj /CN=certified | sign own
    printf '[ca]\\ndefault_ca=it\\n[it]\\ndatabase=index\\ncrlnumber=number\\ndefault_md=sha256\\n' >ca.cnf
    touch index && echo 01 >number
    ca -gencrl -crldays 1 -out empty.crl
    ca -revoke server.crt
    ca -gencrl -crldays 1 -out revoked.crl
    # Since 3.2, OpenSSL needs this flag for version 1.
    flag=$(openssl req -help 2>&1 | grep -om1 -- -x509v1 || true)
    new v1 -subj /CN=localhost -config /dev/null $flag -CA ca.crt -CAkey ca.key -out v1.crt
    openssl x509 -in v1.crt -text | grep -q 'Version: 1'
    curve=P-521
    new ca521 -x509 -subj /CN=ca521 -out ca521.crt
    new p521 -subj /CN=server | sign p521 ca521
    new twin -x509 -subj /CN=ca521 -out twin.crt
} 2>/dev/null
"""
ACCESS = """
local all all trust
host all shop 127.0.0.1/32 trust
hostssl all relay 127.0.0.1/32 scram-sha-256
hostssl all certified 127.0.0.1/32 cert
host all moved 127.0.0.1/32 trust
hostnossl all plain 127.0.0.1/32 trust
"""


@pytest.fixture(scope="module")
def files(tmp_path_factory: pytest.TempPathFactory) -> Path:
    folder = tmp_path_factory.mktemp("tls")
    shell(CERTIFICATES, folder)
    (folder / "password").write_text(f"{PASSWORD}\n")
    return folder


def configure(postgres: Postgres, **settings: str) -> None:
    """Other settings return to their defaults."""
    settings = {"ssl": "off", "default_transaction_read_only": "off", "ssl_max_protocol_version": ""} | settings
    postgres.write("postgresql.auto.conf", "".join(f"{name} = '{value}'\n" for name, value in settings.items()))
    postgres.sql("SELECT pg_reload_conf()")
    query = "SELECT name, setting FROM pg_settings WHERE name = ANY (%s)"
    wait_for("the settings", lambda: dict(postgres.sql(query, [*settings])) == settings)


def present(postgres: Postgres, files: Path, name: str, **settings: str) -> None:
    for file in (f"{name}.crt", f"{name}.key", "ca.crt"):
        postgres.write(file, (files / file).read_text())
    settings |= {"ssl_cert_file": f"{name}.crt", "ssl_key_file": f"{name}.key", "ssl_ca_file": "ca.crt"}
    configure(postgres, ssl="on", **settings)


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


@pytest.fixture
def check(secured: Postgres, files: Path, monkeypatch: pytest.MonkeyPatch) -> Check:
    """Checks the exit code and the log of a relay with this URL."""
    configure(secured)
    monkeypatch.chdir(files)
    monkeypatch.setenv("HOME", str(files))
    monkeypatch.setenv("PGPORT", secured.port)
    monkeypatch.setenv("PGDATABASE", "postgres")

    def check(url: str, code: int, said: str, *flags: str, **variables: str) -> None:
        ended, log = drain(f"postgres://{url}", *flags, **({"PGPASSWORD": PASSWORD} | variables))
        assert (ended, said in log, "ret@" in log or "sec/" in log) == (code, True, False), f"{url}\n{log}"

    return check


def test_each_mode_and_each_source_of_a_password(secured: Postgres, files: Path, check: Check) -> None:
    check("shop@localhost", 0, "tls=false")
    check("shop@localhost?sslmode=require", 3, "does not support TLS")
    present(secured, files, "server")
    for url, code, said in [
        ("relay@localhost", 0, "tls=true"),
        ("relay@localhost?sslmode=allow", 0, "tls=true"),
        ("plain@localhost?sslmode=disable", 0, "tls=false"),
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
        ("relay@localhost?sslmod=require", 2, "unknown option `sslmod`"),
        ("certified@localhost?sslcert=own.crt&sslkey=own.key", 0, "tls=true"),
        (f"relay@?host={files},{secured.folder}&sslmode=require", 0, str(secured.folder)),
        ("shop@localhost?options=-c%20default_transaction_read_only%3Don", 3, "does not allow writes"),
        (f"other@[::1]:1/other?host=localhost&port={secured.port}&user=relay&dbname=postgres", 0, "tls=true"),
        ("relay@localhost?keepalives_count=3&connect_timeout=5&application_name=a%26b", 0, "tls=true"),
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


@pytest.mark.parametrize("name, ca", [("server", "ca"), ("v1", "ca"), ("p521", "ca521")])
def test_a_server_with_tls_gets_no_plaintext(secured: Postgres, files: Path, check: Check, name: str, ca: str) -> None:
    present(secured, files, name)
    # The server would take the role `shop` either way, and `plain` only without TLS.
    check("shop@localhost", 0, "tls=true")
    check(f"shop@localhost?sslrootcert={ca}.crt", 0, "tls=true")
    check("shop@localhost?sslrootcert=twin.crt", 3, "invalid peer certificate")
    check("shop@localhost?sslmode=allow", 0, "tls=true")
    check("plain@localhost", 3, "SSL encryption")
    check(f"relay@localhost?sslmode=verify-full&sslrootcert={ca}.crt&channel_binding=require", 0, "tls=true")
    check(f"relay@127.0.0.1?sslmode=verify-full&sslrootcert={ca}.crt", 3, "invalid peer certificate")


def test_a_revoked_certificate_is_refused(secured: Postgres, files: Path, check: Check) -> None:
    present(secured, files, "server")
    check("shop@localhost?sslrootcert=ca.crt", 3, "Revoked", PGSSLCRL="revoked.crl")
    check("shop@127.0.0.1?sslmode=verify-ca&sslrootcert=ca.crt&sslcrl=revoked.crl", 3, "Revoked")
    check("shop@localhost?sslrootcert=ca.crt&sslcrl=empty.crl", 0, "tls=true")
    check("shop@localhost?sslcrl=empty.crl", 2, "sslcrl needs sslrootcert")
    check("shop@localhost?sslrootcert=ca.crt&sslcrl=ca.crt", 2, "ca.crt")
    shell("mkdir -p home/.postgresql && cp revoked.crl home/.postgresql/root.crl", files)
    check("shop@localhost?sslrootcert=ca.crt", 3, "Revoked", HOME=f"{files}/home")
    # No list can be searched for this one.
    present(secured, files, "v1")
    check("shop@localhost?sslrootcert=ca.crt&sslcrl=empty.crl", 3, "UnsupportedCertVersion")


def test_each_safety_setting_is_obeyed_or_refused(secured: Postgres, files: Path, check: Check) -> None:
    present(secured, files, "server", ssl_max_protocol_version="TLSv1.2")
    for name, value in {
        "PGREQUIREAUTH": "scram-sha-256",
        "PGREQUIREPEER": "postgres",
        "PGREQUIRESSL": "1",
        "PGGSSENCMODE": "require",
        "PGSERVICE": "shop",
        "PGHOSTADDR": "127.0.0.1",
        "PGSSLCERTMODE": "require",
        "PGSSLCRLDIR": ".",
        "PGSSLSNI": "0",
        "PGSSLNEGOTIATION": "direct",
        "PGSSLMAXPROTOCOLVERSION": "TLSv1.2",
        "PGMINPROTOCOLVERSION": "3.2",
        "PGTARGETSESSIONATTRS": "standby",
    }.items():
        check("shop@localhost", 2, name, **{name: value})
    check("shop@localhost?gssencmode=require", 2, "gssencmode")
    check("shop@localhost?gssencmode=disable&target_session_attrs=primary", 0, "tls=true", PGGSSENCMODE="require")
    check("shop@localhost", 3, "ProtocolVersion", PGSSLMINPROTOCOLVERSION="TLSv1.3")
    check("shop@localhost", 3, "channel binding", PGCHANNELBINDING="require")


def test_an_idle_relay_follows_a_switchover(secured: Postgres, postgres: Postgres, check: Check) -> None:
    for server in (secured, postgres):
        server.sql("CREATE ROLE moved LOGIN SUPERUSER")
    postgres.sql("ALTER ROLE moved SET default_transaction_read_only = on")
    with Relay(f"postgres://moved@127.0.0.1:{secured.port},127.0.0.1:{postgres.port}") as relay:
        relay.wait_until_ready()
        configure(secured, default_transaction_read_only="on")
        wait_for("a relay that is not ready", lambda: relay.get("/readyz")[0] == 503, 20)
        postgres.sql("ALTER ROLE moved RESET ALL")
        relay.wait_until_ready()
        assert postgres.sql("SELECT 1 FROM pg_stat_activity WHERE usename = 'moved'")
