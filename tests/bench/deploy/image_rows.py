"""The rows that move an image. Each function measures one side once."""

import shutil
import statistics
import time

from . import kamal
from .announcements import Announcement
from .application import SITE_PORT
from .clients import Client, Visitor, repeating
from .process import BenchmarkError, wait_for
from .roadstead import SITE, Cluster
from .testbed import Testbed

MEGABYTE = 1e6
# A host that has received more than this already has a part of the image.
MAX_COLD_BYTES = 5e6


def task_figures(tasks: list[Announcement], start: float) -> dict[str, float]:
    return {
        "first_task": min(task.started_at for task in tasks) - start,
        "last_task": max(task.started_at for task in tasks) - start,
        "all_ready": max(task.ready_at for task in tasks) - start,
        "application_start": statistics.median(task.ready_at - task.started_at for task in tasks),
    }


def wait_for_answers(cluster: Cluster, tasks: list[Announcement]) -> float:
    """Returns the time by which each of the tasks has answered through a load balancer."""
    if len({task.host for task in tasks}) != len(cluster.hosts):
        raise BenchmarkError(f"the new tasks do not cover all hosts: {', '.join(task.host for task in tasks)}")

    client = Client(cluster.hosts[0].address, SITE_PORT)
    missing = {task.instance for task in tasks}

    def have_all_answered() -> bool:
        missing.discard(client.get("/instance") or "")
        return not missing

    wait_for("an answer from each new task", have_all_answered, 120, interval=0.025)
    return time.time()


def release(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    """Deploys the commit that was built, while a visitor uses the site."""
    developer = testbed.developer
    testbed.settle()
    with repeating(Visitor(cluster.hosts[0].address, SITE_PORT).request, interval=1) as visits:
        wait_for("the visitor's first page", lambda: visits.requests >= 3, 60)
        sent_before = developer.machine.bytes_sent()
        up = cluster.start_up(developer)
        tasks = testbed.wait_for_tasks(cluster.hosts, "site", len(cluster.hosts), up)
        answered_at = wait_for_answers(cluster, tasks)
        up.wait()

        cluster.deployed = testbed.application.version
        cluster.wait_until_stable(SITE)
        stable_at = time.time()

    # Only a plain cached build is free. If `ctl up` builds for longer, for example to push a build cache, that counts.
    build_seconds = developer.build_seconds(since=up.started_at)
    free_seconds = min(build_seconds, testbed.cached_build_seconds)
    start = up.started_at + free_seconds
    created_at = float(cluster.describe("service", SITE)["deployments"][0]["createdAt"])
    return {
        "answer": answered_at - start,
        "return": up.ended_at - start,
        "extra_build": build_seconds - free_seconds,
        "pushed": created_at - start,
        **task_figures(tasks, start),
        "stable": stable_at - start,
        "sent": (developer.machine.bytes_sent() - sent_before) / MEGABYTE,
        "requests": visits.requests,
        "failures": visits.failures,
    }


def release_with_kamal(testbed: Testbed) -> dict[str, float]:
    developer = testbed.developer
    testbed.settle()
    sent_before = developer.machine.bytes_sent()

    start = time.time()
    developer.run("push", testbed.plain_image)
    pushed_at = time.time()
    answered_at = testbed.kamal.deploy(testbed.plain_image)

    tasks = testbed.wait_for_tasks(testbed.kamal.machines, "site", len(testbed.kamal.hosts))
    testbed.kamal.remove_old_containers()
    return {
        "answer": answered_at - start,
        "pushed": pushed_at - start,
        **task_figures(tasks, start),
        "sent": (developer.machine.bytes_sent() - sent_before) / MEGABYTE,
    }


def cold_host(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    """The new host is alone in a cluster of the same control plane, so it has no reason to fetch the image in advance."""
    host = testbed.network.add_machine(f"{cluster.name}-cold{len(testbed.network.machines)}")
    image = cluster.site_image()
    cluster.ctl("cluster", "create", host.name)
    agent = cluster.start_agent(host, host.name)
    cluster.wait_for_agents(host.name, 1)
    testbed.settle()
    if host.bytes_received() > MAX_COLD_BYTES:
        raise BenchmarkError(f"{host.name} is not cold: it has received {host.bytes_received() / MEGABYTE:.0f} MB")

    create = cluster.start("service", "create", "cold", "--image", image, "--cluster", host.name)
    task = testbed.wait_for_tasks([host], "site", 1, create)[0]
    figures = {"start": task.started_at - create.started_at, "received": host.bytes_received() / MEGABYTE}

    cluster.ctl("service", "delete", "cold", "--force", "--cluster", host.name)
    agent.stop()
    host.run(cluster.binary, "agent", "delete", "--data-dir", host.folder / "agent")
    return figures


def cold_host_with_ctr(testbed: Testbed) -> dict[str, float]:
    machine = testbed.network.add_machine(f"kamal-cold{len(testbed.network.machines)}")
    host = kamal.Host(machine)
    testbed.settle()

    start = time.time()
    host.pull_and_start(testbed.plain_image)
    task = testbed.wait_for_tasks([machine], "site", 1)[0]
    figures = {"start": task.started_at - start, "received": machine.bytes_received() / MEGABYTE}

    host.remove_containers(keep=0)
    host.containerd.stop()
    shutil.rmtree(machine.folder / "containerd")
    return figures


def spare_host(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    """Scales out the cluster's first release, so that no other host has ever run a layer of the image."""
    testbed.build()
    testbed.application.check_out(testbed.developer.project, replicas=1)
    cluster.start_up(testbed.developer).wait()
    testbed.network.wait_until_idle(10)
    testbed.settle()

    received_before = {host.address: host.bytes_received() for host in cluster.hosts}
    scale = cluster.start("scale", "web=2", folder=testbed.developer.project)
    first, second, *_ = testbed.wait_for_tasks(cluster.hosts, "site", 2, scale)
    if first.host == second.host:
        raise BenchmarkError("the second task started on the host of the first")
    host = next(host for host in cluster.hosts if host.address == second.host)
    figures = {"received": (host.bytes_received() - received_before[host.address]) / MEGABYTE, "start": second.started_at - scale.started_at}

    scale.wait()
    return figures


def fresh_runner(testbed: Testbed, cluster: Cluster) -> dict[str, float]:
    """Deploys two commits from two fresh runners, and measures the second. A repository that CI deploys is in that state."""
    before, _ = deploy_from_runner(testbed, cluster)
    after, figures = deploy_from_runner(testbed, cluster)
    return {**figures, "rebuilt": after.dependencies != before.dependencies}


def deploy_from_runner(testbed: Testbed, cluster: Cluster) -> tuple[Announcement, dict[str, float]]:
    runner = testbed.add_engine(f"runner{len(testbed.network.machines)}")
    testbed.application.change_line()
    testbed.application.check_out(runner.project)
    testbed.settle()

    # The deployment step of packaging/github/deploy.yml.
    up = cluster.start_up(runner)
    up.wait()
    runner.stop()
    task = testbed.wait_for_tasks(cluster.hosts, "site", len(cluster.hosts))[0]
    cluster.deployed = testbed.application.version
    return task, {
        "sent": runner.machine.bytes_sent() / MEGABYTE,
        "received": runner.machine.bytes_received() / MEGABYTE,
        "return": up.ended_at - up.started_at,
    }
