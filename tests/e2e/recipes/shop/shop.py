"""A Django application that finds its database, cache, bucket and trace collector only through the usual variables."""

import os

import boto3
import dj_database_url
from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpResponse
from django.urls import path
from opentelemetry.exporter.otlp.proto.http.trace_exporter import OTLPSpanExporter
from opentelemetry.propagate import extract
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from redis import Redis

SECRET_KEY = "test"
ALLOWED_HOSTS = ["*"]
ROOT_URLCONF = "shop"
TIME_ZONE = "UTC"
DEBUG_PROPAGATE_EXCEPTIONS = True
DATABASES = {"default": dj_database_url.config()}


def order(_request):
    with connection.cursor() as cursor:
        cursor.execute("INSERT INTO orders DEFAULT VALUES RETURNING id")
        [number] = cursor.fetchone()
    queued = Redis.from_url(os.environ["REDIS_URL"]).rpush("orders", number)
    bucket = boto3.resource("s3").Bucket(os.environ["BUCKET_NAME"])
    bucket.put_object(Key=f"invoices/{number}", Body=str(number))
    invoices = ",".join(invoice.get()["Body"].read().decode() for invoice in bucket.objects.all())
    return HttpResponse(f"order {number}, {queued} queued, invoices {invoices}")


def traced(request):
    provider = TracerProvider()
    provider.add_span_processor(SimpleSpanProcessor(OTLPSpanExporter()))
    with provider.get_tracer("shop").start_as_current_span("GET /traced", extract(request.headers)):
        return HttpResponse("ok")


urlpatterns = [path("order", order), path("traced", traced)]
application = get_wsgi_application()
