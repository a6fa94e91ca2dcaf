"""What INSTALLED_APPS loads."""

import contextlib

from django.apps import AppConfig

from .. import Job, add_hook
from ._commit import fakes, in_own_atomic
from ._connections import Connections


class _OfWorkers(Connections):
    def around_job(self, job: Job) -> contextlib.AbstractContextManager[None]:  # type: ignore[override]
        job._in_transaction = in_own_atomic
        # The job of a fake cluster has the test's connection. Closing that would end the test's transaction.
        return contextlib.nullcontext() if fakes else super().around_job(job)


_CONNECTIONS = _OfWorkers()


class FTQueueConfig(AppConfig):
    name = "ftqueue.django"
    label = "ftqueue"
    verbose_name = "FTQueue"

    def ready(self) -> None:
        add_hook(_CONNECTIONS)
