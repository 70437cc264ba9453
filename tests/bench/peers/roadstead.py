"""Roadstead as `ctl dev`: a server with its log on disk, an agent and a load balancer."""

import json
import os

from .image import APPLICATION, write_image
from .system import FRONT_PORT, TASK_MEMORY_MIB, TASK_PORT, System, run, wait_for

# An imported image is used at once only if its name has no registry.
IMAGE = f"{APPLICATION}:1"


class Roadstead(System):
    network_mode = "bridge"

    def boot(self) -> str:
        data = self.host.home / "dev"
        os.environ.update(ROADSTEAD_DATA_DIR=str(data), ROADSTEAD_ENDPOINT=f"unix:{data}/server.sock")
        self.host.start("ctl", "dev", "--data-dir", str(data), "--name", self.host.tag)
        wait_for("the agent", lambda: "container-instance/" in run("ctl", "instance", "list", "--output", "json"))

        run("ctl", "image", "import", str(write_image(self.host, IMAGE)))
        run("ctl", "load-balancer", "create", "web")
        run("ctl", "target-group", "create", "web")
        run("ctl", "listener", "create", "--load-balancer", "web", "--port", str(FRONT_PORT), "--target-group", "web")

        container = {"name": "web", "image": IMAGE, "memory": TASK_MEMORY_MIB, "portMappings": [{"containerPort": TASK_PORT}]}
        definition = {"family": "web", "networkMode": self.network_mode, "containerDefinitions": [container]}
        run("ctl", "task-definition", "register", "--file", "-", stdin=json.dumps(definition))
        return run("ctl", "--version").strip()

    def create(self, service: str, count: int, version: str) -> None:
        run(
            "ctl", "service", "create", service, "--task-definition", "web", "--env", f"VERSION={version}",
            "--desired-count", str(count), "--load-balancer", f"web:web:{TASK_PORT}",
            # No peer waits for a minimum ready time. 120% of ten tasks is a surge of two, as in Swarm and Kubernetes.
            "--min-ready", "0", "--minimum-healthy-percent", "100", "--maximum-percent", "120" if count > 1 else "200",
        )

    def update(self, service: str, count: int, version: str) -> None:
        run("ctl", "service", "update", service, "--env", f"VERSION={version}", "--no-wait")

    def remove(self, service: str) -> None:
        run("ctl", "service", "delete", service, "--force")


class RoadsteadAwsvpc(Roadstead):
    network_mode = "awsvpc"
