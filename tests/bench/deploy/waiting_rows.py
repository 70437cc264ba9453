"""The rows that wait for a timer. They run the site's image, which every host has, and need little CPU."""

import json
import time

from . import application
from .announcements import Announcement
from .clients import Client, repeating
from .process import BenchmarkError, poll, wait_for
from .roadstead import Cluster
from .table import MoreThan
from .testbed import Testbed

SPIKE_PORT = 8001
CRASH_PORT = 8002
MAX_SPIKE_SECONDS = 300
MAX_CRASH_SECONDS = 60
# The application is ready just after a check at the default interval of 30 s, which is the worst case.
START_DELAY_SECONDS = 32
# A CPU policy ignores a task's first minute.
CALM_SECONDS = 65


def wait_for_task(testbed: Testbed, cluster: Cluster, service: str, count: int = 1) -> Announcement:
    """Returns the service's task that was ready in this place."""
    return wait_for(f"task {count} of {service}", lambda: testbed.announcements.find(cluster.hosts, service)[count - 1 :])[0]


def update_worker(testbed: Testbed, cluster: Cluster, count: int, *flags: str) -> dict[str, float]:
    name = f"worker{count}"
    variables = ["--env", "ROLE=worker", "--env", f"SERVICE={name}"]
    cluster.ctl("service", "create", name, "--image", cluster.site_image(), *variables, "--desired-count", str(count), *flags, "--wait")
    cluster.wait_until_stable(name)

    update = cluster.start("service", "update", name, "--env", "RELEASE=2", log=name)
    update.wait()
    last = wait_for_task(testbed, cluster, name, 2 * count)
    return {f"return{count}": update.ended_at - update.started_at, f"ready{count}": last.ready_at - update.started_at}


def one_worker(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    return update_worker(testbed, cluster, 1)


def three_workers(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    # 134% of three tasks leaves room for one more.
    return update_worker(testbed, cluster, 3, "--maximum-percent", "134")


def health_check(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    container = {
        "name": "web",
        "image": cluster.site_image(),
        "memoryReservation": 128,
        "environment": [{"name": "SERVICE", "value": "slow"}, {"name": "START_DELAY", "value": str(START_DELAY_SECONDS)}],
        "healthCheck": {"command": ["CMD-SHELL", f"wget -q -O /dev/null http://127.0.0.1:{application.PORT}/"], "startPeriod": 120},
    }
    cluster.ctl("task-definition", "register", "--file", "-", stdin=json.dumps({"family": "slow", "containerDefinitions": [container]}))
    arn = json.loads(cluster.ctl("task", "run", "slow", "-o", "json"))["tasks"][0]["taskArn"]

    task = wait_for_task(testbed, cluster, "slow")
    wait_for("a healthy task", lambda: str(cluster.describe("task", arn)["healthStatus"]) == "HEALTHY", 120, interval=0.2)
    return {"late": time.time() - task.ready_at}


def load_spike(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    folder = testbed.developer.machine.folder / cluster.name / "spike"
    reservation = {"resources": {"reservations": {"cpus": "0.125"}}}
    application.write_compose_file(folder, SPIKE_PORT, image=cluster.site_image(), environment={"SERVICE": "spike"}, deploy=reservation)
    cluster.start("up", folder=folder, log="spike").wait()
    cluster.ctl("scaling", "set", "spike-web", "--min", "1", "--max", "3", "--track", "cpu=60")

    time.sleep(max(0, wait_for_task(testbed, cluster, "spike").ready_at + CALM_SECONDS - time.time()))
    if cluster.describe("service", "spike-web")["desiredCount"] != 1:
        raise BenchmarkError("the service scaled out before the spike")

    # Five requests of 30 ms in each second are 120% of the reservation.
    client = Client(cluster.hosts[0].address, SPIKE_PORT)
    start = time.time()
    with repeating(lambda: client.get("/work"), interval=0.2) as load:
        added = poll(lambda: testbed.announcements.find(cluster.hosts, "spike")[1:], MAX_SPIKE_SECONDS, interval=0.1)
    if load.failures > load.requests / 10:
        raise BenchmarkError(f"{load.failures} of the spike's {load.requests} requests failed")
    return {"added": added[0].started_at - start if added else MoreThan(MAX_SPIKE_SECONDS)}


def first_crash(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    folder = testbed.developer.machine.folder / cluster.name / "crash"
    application.write_compose_file(folder, CRASH_PORT, image=cluster.site_image(), environment={"SECRET_KEY": ""})
    cause = "SECRET_KEY is missing"

    up = cluster.start("up", folder=folder, log="crash")
    lines = poll(lambda: [line for line in up.lines() if cause in line.text], MAX_CRASH_SECONDS, interval=0.1)
    up.stop()
    if not lines and cause not in cluster.ctl("logs", "crash-web"):
        raise up.error("did not start a task that crashed")

    cluster.ctl("down", "--project", "crash", "--yes")
    return {"shown": lines[0].printed_at - up.started_at if lines else MoreThan(MAX_CRASH_SECONDS)}
