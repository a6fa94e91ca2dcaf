"""What INSTALLED_APPS loads."""

import contextlib

from django.apps import AppConfig
from django.conf import settings
from django.core import checks

from .. import Job, add_hook
from ._commit import fakes, in_own_atomic
from ._connections import Connections


class _OfWorkers(Connections):
    def around_job(self, job: Job) -> contextlib.AbstractContextManager[None]:  # type: ignore[override]
        job._in_transaction = in_own_atomic
        # The job of a fake cluster has the test's connection. Closing that would end the test's transaction.
        return contextlib.nullcontext() if fakes else super().around_job(job)


_CONNECTIONS = _OfWorkers()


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
