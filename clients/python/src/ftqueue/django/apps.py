"""What INSTALLED_APPS loads."""

from django.apps import AppConfig

from .. import add_hook
from ._connections import Connections

_CONNECTIONS = Connections()


class FTQueueConfig(AppConfig):
    name = "ftqueue.django"
    label = "ftqueue"
    verbose_name = "FTQueue"

    def ready(self) -> None:
        add_hook(_CONNECTIONS)
