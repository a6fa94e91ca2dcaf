"""What INSTALLED_APPS loads."""

from django.apps import AppConfig
from django.db.backends.signals import connection_created

from ._database import wait_for_sqlite


class OutboxConfig(AppConfig):
    name = "ftqueue.django.outbox"
    label = "ftqueue_outbox"
    verbose_name = "FTQueue outbox"

    def ready(self) -> None:
        connection_created.connect(wait_for_sqlite)
