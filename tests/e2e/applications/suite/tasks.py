"""Reads and awaits the state of tasks."""

import math
import time

from testkit import eventually, query

# Longer than the default progress timeout of `ctl`.
TIMEOUT = 900

# A task that has stopped never needs to be described again.
stopped = set()


def wait_for(description, condition, timeout=TIMEOUT):
    """Returns the condition's first true value. It polls slowly, because most conditions start `ctl`."""
    return eventually(condition, timeout, description=description, interval=2)


def arns(flags):
    """Returns the tasks that have not been told to stop, unless the flags select another desired status."""
    return set(query(f"task list {flags}")["taskArns"])


def live(flags=""):
    """Describes the tasks that have not stopped yet."""
    tasks = (arns(flags) | arns(f"{flags} --desired-status STOPPED")) - stopped
    descriptions = query(f"task describe {' '.join(tasks)}")["tasks"] if tasks else []

    stopped.update(task["taskArn"] for task in descriptions if task["lastStatus"] == "STOPPED")
    return [task for task in descriptions if task["taskArn"] not in stopped]


def last_stop(tasks):
    """Returns when the last of these tasks was told to stop, as a value of `time.monotonic`, or infinity if one still runs."""
    descriptions = query(f"task describe {' '.join(tasks)}")["tasks"]
    return max(task.get("stoppingAt", math.inf) for task in descriptions) - time.time() + time.monotonic()


def is_running(task):
    return task["lastStatus"] == task["desiredStatus"] == "RUNNING"


def host(task):
    return task["containerInstanceArn"].split("/")[-1]


def address(task):
    return task["containers"][0]["networkInterfaces"][0]["privateIpv4Address"]


def describe_service(name):
    return query(f"service describe {name}")["services"][0]


def is_stable(name):
    """Whether a service runs the desired number of tasks of its current revision, and no others."""
    service = describe_service(name)
    if any(deployment.get("rolloutState") == "IN_PROGRESS" for deployment in service["deployments"]):
        return False

    tasks = live(f"--service {name}")
    current = [task for task in tasks if is_running(task) and task["taskDefinitionArn"] == service["taskDefinition"]]
    return len(tasks) == len(current) == service["desiredCount"]


def wait_until_stable(name):
    wait_for(f"{name} to become stable", lambda: is_stable(name))
