import os
from collections.abc import Iterator

import django
import ftqueue
import pytest
from django.core.management import call_command
from django.db import connections
from ftqueue.testing import Cluster
from postgres import Postgres
from shop import alchemy

os.environ["DJANGO_SETTINGS_MODULE"] = "shop.settings"
# Nothing may report to a real service.
for name in [name for name in os.environ if name.startswith(("SENTRY_", "OTEL_"))]:
    del os.environ[name]
django.setup()


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    # The longest test starts first.
    items.sort(key=lambda item: item.path.name != "test_shop.py")
    for item in items:
        item.add_marker(pytest.mark.ftqueue(replicas=1))


@pytest.fixture(scope="session")
def _server() -> Iterator[Postgres]:
    server = Postgres()
    try:
        server.start()
        os.environ["PGPORT"] = str(server.port)
        call_command("migrate", run_syncdb=True, verbosity=0)
        yield server
    finally:
        server.close()


@pytest.fixture
def postgres(_server: Postgres) -> Iterator[Postgres]:
    """The shop's database, with empty tables."""
    _server.start()
    call_command("flush", interactive=False)
    yield _server
    connections.close_all()


@pytest.fixture
def alchemy_table(postgres: Postgres) -> Iterator[None]:
    alchemy.outbox.table.create(alchemy.engine)
    yield
    alchemy.outbox.table.drop(alchemy.engine)
    alchemy.engine.dispose()
    alchemy.autocommit_engine.dispose()


@pytest.fixture
def client(ftqueue_cluster: Cluster) -> ftqueue.Client:
    return ftqueue_cluster.client(timeout=30)
