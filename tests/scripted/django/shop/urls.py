from django.db import transaction
from django.http import HttpRequest, HttpResponse
from django.urls import path
from ftqueue.django import outbox, send_on_commit

from . import tasks
from .models import Order


@transaction.atomic
def buy(request: HttpRequest) -> HttpResponse:
    order = Order.objects.create()
    outbox.send(tasks.charge, order=order.id)
    send_on_commit(tasks.ship, order.id)
    if tasks.RELEASE == 1:
        tasks.confirm.enqueue(str(order.id))
    else:
        tasks.confirm.enqueue(str(order.id), language="de")
        tasks.reward.enqueue(str(order.id))
    return HttpResponse(str(order.id))


urlpatterns = [path("buy", buy)]
