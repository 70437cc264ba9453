"""Submits Celery jobs, and waits for their results."""

from celery import Celery
from operations import serve

app = Celery(broker="redis://valkey", backend="redis://valkey")


def report(attempt, seconds):
    return app.send_task("jobs.report", [attempt, seconds]).get()


serve({"short-job": lambda attempt: report(attempt, 0), "long-job": lambda attempt: report(attempt, 60)})
