import uuid

from django.db import models


class Order(models.Model):
    id = models.UUIDField(primary_key=True, default=uuid.uuid4)


class Step(models.Model):
    """What a job has done."""

    name = models.TextField()
    order = models.ForeignKey(Order, models.CASCADE)
