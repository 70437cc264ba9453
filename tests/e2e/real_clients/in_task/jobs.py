"""A Dagster job that runs until the test has inspected its task."""

import time
from pathlib import Path

from dagster import in_process_executor, job, op


@op
def wait_for_inspection():
    while not Path("/dagster/inspected").exists():
        time.sleep(0.1)


@job(executor_def=in_process_executor)
def report():
    wait_for_inspection()
