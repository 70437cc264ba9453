"""Submits RQ jobs, and waits for their results."""

import time

from operations import serve
from redis import Redis
from rq import Queue

queue = Queue(connection=Redis("redis"))


def resize(attempt):
    job = queue.enqueue("jobs.resize", attempt)
    while (status := job.get_status()) in ("queued", "started"):
        time.sleep(0.2)

    assert status == "finished", f"the job is {status}"
    return job.return_value()


serve({"job": resize})
