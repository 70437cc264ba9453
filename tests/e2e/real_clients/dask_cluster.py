"""dask-cloudprovider creates a Fargate cluster, computes on it, and deletes its resources."""

import asyncio
import os
import platform
import resource

from botocore.handlers import BUILTIN_HANDLERS
from dask_cloudprovider.aws.ecs import FargateCluster, _cleanup_stale_resources
from distributed import Client
from harness import IMAGE, MOUNTS, VOLUMES, ec2, ecs, iam, task_role


def cap_open_files(params, **_):
    """Dask always asks for 65,535 open files, which a sandboxed test machine may not allow."""
    [limit] = params["containerDefinitions"][0]["ulimits"]
    limit["softLimit"] = limit["hardLimit"] = min(limit["hardLimit"], resource.getrlimit(resource.RLIMIT_NOFILE)[1])


def compute():
    BUILTIN_HANDLERS.append(("before-parameter-build.ecs.RegisterTaskDefinition", cap_open_files))
    cluster = FargateCluster(
        image=IMAGE,
        cpu_architecture={"x86_64": "X86_64", "aarch64": "ARM64"}[platform.machine()],
        volumes=VOLUMES,
        mount_points=MOUNTS,
        mount_volumes_on_scheduler=True,
        scheduler_cpu=1024,
        scheduler_mem=2048,
        worker_cpu=1024,
        worker_mem=2048,
        n_workers=1,
    )
    with cluster, Client(cluster) as client:
        client.wait_for_workers(1, timeout=180)
        assert client.submit(sum, client.map(abs, range(-10, 0))).result(timeout=60) == 55
        assert client.submit(os.getenv, "AWS_EXECUTION_ENV").result(timeout=60) == "AWS_ECS_FARGATE"


def resources():
    return {
        *ecs.list_clusters()["clusterArns"],
        *ecs.list_task_definitions()["taskDefinitionArns"],
        *(role["Arn"] for role in iam.list_roles()["Roles"]),
        *(group["GroupName"] for group in ec2.describe_security_groups()["SecurityGroups"]),
    }


# Dask reads the tags of every role, including those that have none.
task_role("logs:*")
before = resources()
compute()

# Dask's exit handlers fail with "IOLoop is closed". The next cluster removes the leftovers with this function.
[arn] = set(ecs.list_clusters()["clusterArns"]) - before
tasks = ecs.list_tasks(cluster=arn, desiredStatus="STOPPED")["taskArns"]
ecs.get_waiter("tasks_stopped").wait(cluster=arn, tasks=tasks, WaiterConfig={"Delay": 1})
asyncio.run(_cleanup_stale_resources())
assert resources() == before, resources() ^ before
