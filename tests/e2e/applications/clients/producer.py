"""Submits Celery jobs, and waits for their results."""

from celery import Celery
from operations import serve

app = Celery(broker="redis://valkey", backend="redis://valkey")


def report(seconds):
    return app.send_task("jobs.report", [seconds]).get()


serve({"short-job": lambda: report(0), "long-job": lambda: report(60)})
