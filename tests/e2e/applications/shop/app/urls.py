import os
import time

from django.http import JsonResponse, StreamingHttpResponse
from django.urls import path

VERSION = os.environ["VERSION"]


def log(request):
    # A single write keeps the lines of concurrent requests apart.
    os.write(1, f"handled {request.GET.get('attempt')}\n".encode())


def home(request):
    return JsonResponse({"version": VERSION})


def orders(request):
    log(request)
    if VERSION == "3":
        raise RuntimeError("column orders.discount does not exist")
    return JsonResponse({"version": VERSION})


def export(request):
    log(request)
    # The response starts before the load balancer's idle timeout of 60 s, which also applies outside a rollout.
    time.sleep(50)
    return StreamingHttpResponse(export_chunks(), content_type="application/json", headers={"X-Accel-Buffering": "no"})


def export_chunks():
    yield '{"orders": [0'
    for number in range(1, 11):
        time.sleep(1)
        yield f", {number}"
    yield f'], "version": "{VERSION}"}}'


def upload(request):
    log(request)
    return JsonResponse({"version": VERSION, "size": len(request.body)})


urlpatterns = [path("", home), path("orders", orders), path("export", export), path("upload", upload)]
