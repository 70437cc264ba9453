"""Dagster's EcsRunLauncher, inside a task, launches a run with that task's subnet and security groups."""

import json
from pathlib import Path

from harness import (
    HERE,
    IMAGE,
    MOUNTS,
    container,
    describe,
    ec2,
    ecs,
    network,
    register,
    start,
    task_role,
    wait_for_success,
)
from testkit import eventually

home = Path("dagster").resolve()
home.mkdir()
launcher = {"module": "dagster_aws.ecs", "class": "EcsRunLauncher", "config": {"container_name": "app"}}
settings = {
    "run_launcher": launcher,
    "run_coordinator": {"module": "dagster.core.run_coordinator", "class": "DefaultRunCoordinator"},
    "telemetry": {"enabled": False},
}
(home / "dagster.yaml").write_text(json.dumps(settings))

# The three processes share their compiled modules.
environment = {"DAGSTER_HOME": "/dagster", "DAGSTER_CURRENT_IMAGE": IMAGE, "PYTHONPYCACHEPREFIX": "/dagster/cache"}
definition = register(
    "dagster",
    container(
        ["dagster", "job", "launch", "--python-file", f"{HERE}/in_task/jobs.py", "--job", "report"],
        environment=[{"name": name, "value": value} for name, value in environment.items()],
        mountPoints=[*MOUNTS, {"sourceVolume": "home", "containerPath": "/dagster"}],
    ),
    volumes=[{"name": "home", "host": {"sourcePath": str(home)}}],
    networkMode="awsvpc",
    taskRoleArn=task_role("ecs:*", "ec2:DescribeNetworkInterfaces", "iam:PassRole", "secretsmanager:ListSecrets", "roadstead:UseHost"),
)
configuration = network()
wait_for_success(start(definition, networkConfiguration=configuration))

[run] = ecs.list_tasks()["taskArns"]
eventually(lambda: describe(run)["lastStatus"] == "RUNNING", 180, description="the run to start")
details = {detail["name"]: detail["value"] for detail in describe(run)["attachments"][0]["details"]}
[interface] = ec2.describe_network_interfaces(NetworkInterfaceIds=[details["networkInterfaceId"]])["NetworkInterfaces"]
inherited = {"subnets": [interface["SubnetId"]], "securityGroups": [group["GroupId"] for group in interface["Groups"]]}
assert inherited == configuration["awsvpcConfiguration"], inherited

(home / "inspected").touch()
log = wait_for_success(run)
assert any("RUN_SUCCESS" in line for line in log), "\n".join(log)
