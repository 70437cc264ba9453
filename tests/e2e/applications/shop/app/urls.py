import os
import time

from django.http import JsonResponse
from django.urls import path

VERSION = os.environ["VERSION"]


def home(request):
    return JsonResponse({"version": VERSION})


def orders(request):
    if VERSION == "3":
        raise RuntimeError("column orders.discount does not exist")
    return JsonResponse({"version": VERSION})


def export(request):
    time.sleep(60)
    return JsonResponse({"version": VERSION})


def upload(request):
    return JsonResponse({"version": VERSION, "size": len(request.body)})


urlpatterns = [path("", home), path("orders", orders), path("export", export), path("upload", upload)]
