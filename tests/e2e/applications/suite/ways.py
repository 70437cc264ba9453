"""The two ways to deploy an application. `release`, `scale` and `rollback` return a command for the scenario to run."""

import json
import shlex
import shutil
from string import Template

from harness import ROOT
from testkit import ctl, query, run

from .application import DOMAIN, EXAMPLES, FOLDER, MOUNT, OLD
from .tasks import TIMEOUT

# Each host has an idle task in which clients can run, so that either host can be drained.
IDLE_COMMAND = ["sleep", "1d"]


class Compose:
    """`ctl up` with a Compose file."""

    name = "up"

    def __init__(self, application):
        self.application = application
        self.folder = ROOT / application.name
        self.service = self.service_name(application.service)

    def service_name(self, name):
        return f"{self.application.name}-{name}"

    def create(self):
        shutil.copytree(FOLDER / self.application.folder, self.folder)
        if self.application.example:
            shutil.copytree(EXAMPLES / self.application.example, self.folder, dirs_exist_ok=True)

        idle = {"command": IDLE_COMMAND, "init": True, "volumes": [f"{FOLDER}:{MOUNT}:ro"], "deploy": {"mode": "global"}}
        clients = {program.service: {"image": program.image, **idle} for program in self.application.programs if program.image}
        if clients:
            (self.folder / "compose.override.yaml").write_text(json.dumps({"services": clients}))

        web = self.application.web_service
        run(self.release(OLD) + (f" --host {DOMAIN} --service {web} --port {self.application.web_port}" if web else ""), timeout=TIMEOUT)

    def release(self, version):
        return self.command("up", version)

    def scale(self, version, replicas):
        return self.command("up", version, replicas)

    def rollback(self):
        return self.command("up --rollback")

    def delete(self):
        run(self.command("down --yes"), timeout=TIMEOUT)

    def command(self, arguments, version=OLD, replicas=None):
        variables = {**self.application.environment(version), "REPLICAS": str(replicas or self.application.replicas)}
        return f"env --chdir {self.folder} {shlex.join(map('='.join, variables.items()))} ctl {arguments}"


class Service:
    """`ctl service update` with `awsvpc` task definitions."""

    name = "service"

    def __init__(self, application):
        self.application = application
        self.folder = FOLDER / application.folder
        self.service = application.service

    def service_name(self, name):
        return name

    def create(self):
        for file in self.folder.glob("*.task.yaml"):
            self.register(file, OLD)
        for command in self.application.setup:
            ctl(command)

        for program in self.application.programs:
            if program.image:
                create_client_service(program)

        flags = f"--desired-count {self.application.replicas} {self.application.create_flags}"
        ctl(f"service create {self.service} --task-definition {self.service} {flags} --wait", timeout=TIMEOUT)
        if self.application.web_service:
            ctl(f"service expose {self.service} --host {DOMAIN}", timeout=TIMEOUT)

    def release(self, version):
        self.register(self.folder / f"{self.service}.task.yaml", version)
        return f"ctl service update {self.service} --task-definition {self.service}"

    def scale(self, _version, replicas):
        return f"ctl service update {self.service} --desired-count {replicas}"

    def rollback(self):
        return f"ctl service rollback {self.service}"

    def delete(self):
        for service in query("service list")["serviceArns"]:
            ctl(f"service delete --force {service}")
        for balancer in query("load-balancer list")["LoadBalancers"]:
            ctl(f"load-balancer delete {balancer['LoadBalancerName']}")
        for group in query("target-group list")["TargetGroups"]:
            ctl(f"target-group delete {group['TargetGroupName']}")

    def register(self, file, version):
        ctl("task-definition register -", stdin=Template(file.read_text()).substitute(self.application.environment(version)))


def create_client_service(program):
    container = {
        "name": "client",
        "image": program.image,
        "memoryReservation": 64,
        "command": IDLE_COMMAND,
        "linuxParameters": {"initProcessEnabled": True},
        "mountPoints": [{"sourceVolume": "sources", "containerPath": MOUNT, "readOnly": True}],
    }
    volume = {"name": "sources", "host": {"sourcePath": str(FOLDER)}}
    definition = {"family": program.service, "networkMode": "awsvpc", "containerDefinitions": [container], "volumes": [volume]}

    ctl("task-definition register -", stdin=json.dumps(definition))
    ctl(f"service create {program.service} --task-definition {program.service} --daemon")


WAYS = {way.name: way for way in (Compose, Service)}
