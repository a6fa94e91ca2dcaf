"""What INSTALLED_APPS loads."""

from django.apps import AppConfig


class OutboxConfig(AppConfig):
    name = "ftqueue.django.outbox"
    label = "ftqueue_outbox"
    verbose_name = "FTQueue outbox"
