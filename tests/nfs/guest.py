"""Runs commands and tasks in the guest."""

import os
import subprocess

from testkit.aws import client

ecs = client("ecs")
WAIT = {"Delay": 1, "MaxAttempts": 120}


def output(*command):
    return subprocess.check_output(command, stdin=subprocess.DEVNULL, text=True, timeout=180).strip()


def ctl(arguments):
    return output("ctl", *arguments.split())


def on_guest(script):
    return output("ssh", "-F", os.environ["GUEST_SSH_CONFIG"], "guest", script)


def shell(task, script):
    return output("ctl", "exec", task, "--", "sh", "-c", script)


def launch(volume, script="sleep 900", user="0", read_only=False):
    """Runs a task with the volume at /data. Returns its ARN without waiting."""
    container = {
        "name": "main",
        "image": "shell:v1",
        "memory": 64,
        "user": user,
        "command": ["sh", "-c", f"trap exit TERM; ({script}) & wait"],
        "mountPoints": [{"sourceVolume": "data", "containerPath": "/data", "readOnly": read_only}],
    }
    ecs.register_task_definition(family="shell", containerDefinitions=[container], volumes=[{"name": "data", **volume}])
    hosts = ecs.describe_container_instances(containerInstances=ecs.list_container_instances()["containerInstanceArns"])
    guest = min(hosts["containerInstances"], key=lambda host: host["registeredAt"])
    return ecs.start_task(taskDefinition="shell", containerInstances=[guest["containerInstanceArn"]])["tasks"][0]["taskArn"]


def start(volume, **options):
    task = launch(volume, **options)
    ecs.get_waiter("tasks_running").wait(tasks=[task], WaiterConfig=WAIT)
    return task


def stop(*tasks):
    for task in tasks:
        ecs.stop_task(task=task)
    ecs.get_waiter("tasks_stopped").wait(tasks=tasks, WaiterConfig=WAIT)
