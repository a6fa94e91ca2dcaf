"""The outbox's table. `ftqueue.sqlalchemy` defines the same."""

from django.db import models
from django.db.models.functions import Now


class Row(models.Model):
    """A job or an event that waits for the relay. docs/reference/outbox.md explains the columns."""

    id = models.BigAutoField(primary_key=True)
    created_at = models.DateTimeField(db_default=Now())
    target = models.CharField(max_length=106)
    item = models.BinaryField()
    event_group = models.CharField(max_length=32, null=True)
    request_id = models.CharField(max_length=32, null=True)
    batch = models.CharField(max_length=32, null=True)
    refusals = models.IntegerField(default=0)
    dead = models.BooleanField(default=False)
    error = models.TextField(default="")

    class Meta:
        db_table = "ftqueue_outbox"
        indexes = (
            models.Index(name="ftqueue_outbox_target", fields=["dead", "target", "id"]),
            models.Index(name="ftqueue_outbox_group", fields=["event_group", "id"]),
            models.Index(name="ftqueue_outbox_batch", fields=["batch"]),
        )
