"""Docker Swarm with one manager. Traefik joins the overlay network, because the routing mesh needs IPVS, which some kernels lack."""

import os
import shutil

from . import traefik
from .docker import Docker
from .image import PEER_IMAGE
from .system import FRONT_PORT, TASK_MEMORY_MIB, TASK_PORT, Json, System


class Swarm(System):
    # Traefik's container.
    idle_shims = 1

    def boot(self) -> str:
        address = self.host.address
        self.docker = Docker(self.host)
        self.docker.call("POST", "/swarm/init", {
            "ListenAddr": f"{address}:2377", "AdvertiseAddr": address, "DefaultAddrPool": ["10.82.0.0/16"], "SubnetSize": 24,
        })
        self.docker.call("POST", "/networks/create", {"Name": "tasks", "Driver": "overlay", "Attachable": True})

        # Given a name, Swarm would ask a registry before it starts each task. It never pulls an ID.
        self.image_id = self.docker.call("GET", f"/images/{PEER_IMAGE}/json")["Id"]
        self.start_traefik()
        return f"Docker {self.docker.version}"

    def start_traefik(self) -> None:
        # Traefik cannot watch Swarm, and by default polls it only every 15 s.
        program, *flags = traefik.command(
            self.host, f"--providers.swarm.endpoint=unix://{self.docker.socket_path}", "--providers.swarm.network=tasks",
            "--providers.swarm.refreshseconds=200ms",
        )
        binary = os.path.realpath(shutil.which(program) or program)
        mounts = [binary, self.docker.socket_path, f"{self.host.home}/{traefik.RETRY_FILE}", *filter(os.path.exists, ["/lib", "/lib64"])]

        port = f"{FRONT_PORT}/tcp"
        self.docker.call("POST", "/containers/create?name=front", {
            "Image": PEER_IMAGE, "Entrypoint": [binary, *flags], "ExposedPorts": {port: {}},
            "HostConfig": {
                "NetworkMode": "tasks", "PortBindings": {port: [{"HostPort": str(FRONT_PORT)}]}, "Binds": [f"{path}:{path}:ro" for path in mounts],
            },
        })
        self.docker.call("POST", "/containers/front/start")

    def specification(self, service: str, count: int, version: str) -> Json:
        return {
            "Name": service,
            "Labels": dict([traefik.ROUTER_RULE, ("traefik.http.services.web.loadbalancer.server.port", str(TASK_PORT))]),
            "Mode": {"Replicated": {"Replicas": count}},
            "TaskTemplate": {
                "ContainerSpec": {"Image": self.image_id, "Env": [f"VERSION={version}"]},
                "Resources": {"Limits": {"MemoryBytes": TASK_MEMORY_MIB << 20}},
                "Networks": [{"Target": "tasks"}],
                # The default delay is 5 s.
                "RestartPolicy": {"Delay": 0},
            },
            # New tasks start first, which is much faster than the default order. They are monitored for 1 ms instead of 5 s.
            "UpdateConfig": {"Parallelism": 2, "Order": "start-first", "Monitor": 1_000_000},
            # Traefik connects to the tasks, so Swarm need not maintain a virtual IP address.
            "EndpointSpec": {"Mode": "dnsrr"},
        }

    def create(self, service: str, count: int, version: str) -> None:
        self.docker.call("POST", "/services/create", self.specification(service, count, version))

    def update(self, service: str, count: int, version: str) -> None:
        index = self.docker.call("GET", f"/services/{service}")["Version"]["Index"]
        self.docker.call("POST", f"/services/{service}/update?version={index}", self.specification(service, count, version))

    def remove(self, service: str) -> None:
        self.docker.call("DELETE", f"/services/{service}")
