"""Nomad as one agent that is both server and client, with the Docker driver. nomad.hcl has its settings."""

import http.client
from typing import Any

from . import traefik
from .docker import Docker
from .image import PEER_IMAGE
from .system import (
    TASK_MEMORY_MIB,
    TASK_PORT,
    TIMEOUT_SECONDS,
    Json,
    System,
    request,
    wait_for,
)

API_PORT = 4646
# Traefik needs this long to remove a task before it stops. Without the delay, a rollout loses requests.
SHUTDOWN_DELAY_NANOSECONDS = 250_000_000


class Nomad(System):
    def call(self, method: str, path: str, body: Json | None = None) -> Any:
        return request(http.client.HTTPConnection(self.host.address, API_PORT, timeout=TIMEOUT_SECONDS), method, path, body)

    def boot(self) -> str:
        docker = Docker(self.host)
        self.host.start("nomad", "agent", "-config", self.host.write_template("nomad.hcl"))
        wait_for("the node", lambda: any(node["Status"] == "ready" and node["Drivers"]["docker"]["Healthy"] for node in self.call("GET", "/v1/nodes")))

        # Traefik watches for changes, instead of polling every 15 s.
        endpoint = f"--providers.nomad.endpoint.address=http://{self.host.address}:{API_PORT}"
        self.host.start(*traefik.command(self.host, endpoint, "--providers.nomad.watch=true"))
        return f"Nomad {self.call('GET', '/v1/nodes')[0]['Version']}, Docker {docker.version}"

    def create(self, service: str, count: int, version: str) -> None:
        task = {
            "Name": "web", "Driver": "docker", "Config": {"image": PEER_IMAGE}, "Env": {"VERSION": version},
            "Resources": {"CPU": 20, "MemoryMB": TASK_MEMORY_MIB}, "ShutdownDelay": SHUTDOWN_DELAY_NANOSECONDS,
            # This saves a second log process for each task.
            "LogConfig": {"Disabled": True, "MaxFiles": 1, "MaxFileSizeMB": 1},
            # Traefik connects to the container's address, so Nomad needs no host port and no pause container.
            "Services": [{
                "Name": "web", "Provider": "nomad", "PortLabel": str(TASK_PORT), "AddressMode": "driver", "Tags": ["=".join(traefik.ROUTER_RULE)],
            }],
        }
        group = {
            "Name": "web", "Count": count, "Tasks": [task], "EphemeralDisk": {"SizeMB": 10},
            # Nomad has no surge: it stops two tasks, and then starts two. A task is healthy once it runs, instead of 10 s later.
            "Update": {"MaxParallel": 2, "HealthCheck": "task_states", "MinHealthyTime": 0},
            # The default delay is 15 s.
            "RestartPolicy": {"Attempts": 10, "Delay": 0},
        }
        self.call("PUT", "/v1/jobs", {"Job": {"ID": service, "Type": "service", "TaskGroups": [group]}})

    def update(self, service: str, count: int, version: str) -> None:
        self.create(service, count, version)

    def remove(self, service: str) -> None:
        self.call("DELETE", f"/v1/job/{service}?purge=true")
