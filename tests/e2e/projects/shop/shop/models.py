from django.db import models
from redis import Redis

queue = Redis("cache")


class Order(models.Model):
    pass


def work():
    while queue.blpop("orders"):
        Order.objects.create()
