from django.http import HttpResponse
from django.urls import path

from .models import Order, queue

urlpatterns = [
    path("", lambda _: HttpResponse(f"v1 {Order.objects.count()}")),
    path("order", lambda _: HttpResponse(queue.rpush("orders", "new"))),
]
