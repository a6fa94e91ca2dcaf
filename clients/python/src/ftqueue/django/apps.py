"""What INSTALLED_APPS loads."""

from django.apps import AppConfig
from django.conf import settings
from django.core import checks

from .. import add_hook
from ._connections import Connections

_CONNECTIONS = Connections()


def _check_connections(**_: object) -> list[checks.Warning]:
    return [
        checks.Warning(
            f"The database {alias!r} keeps its connections unchecked, so each one that breaks costs a job an attempt.",
            hint="Set CONN_HEALTH_CHECKS to True, beside CONN_MAX_AGE.",
            id="ftqueue.W001",
        )
        for alias, database in settings.DATABASES.items()
        if database.get("CONN_MAX_AGE", 0) != 0 and not database.get("CONN_HEALTH_CHECKS")
    ]


class FTQueueConfig(AppConfig):
    name = "ftqueue.django"
    label = "ftqueue"
    verbose_name = "FTQueue"

    def ready(self) -> None:
        add_hook(_CONNECTIONS)
        checks.register(_check_connections, "ftqueue")
