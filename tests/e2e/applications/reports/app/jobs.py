import os
import time

from celery import Celery

VERSION = os.environ["VERSION"]

if VERSION == "3":
    time.sleep(15)
    raise RuntimeError("cannot load the report templates")

app = Celery(broker="redis://valkey", backend="redis://valkey")


@app.task
def report(attempt, seconds):
    print(f"handled {attempt}")
    time.sleep(seconds)
    return VERSION
