"""What Kamal does: push with the engine to a plain registry, pull on all hosts at once, start, and poll every second.

It saves Kamal's SSH connections, proxy and container network, and the registry has no TLS, so it is faster than the real thing.
"""

import concurrent.futures
import json
import time

from . import application
from .clients import Client
from .network import Machine, Network
from .process import retry, wait_for

NAME = "Kamal's steps"
CONTAINERD_CONFIGURATION = """\
version = 2
root = "{folder}/containerd"
state = "/run/{tag}"
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]

[grpc]
address = "/run/{tag}/containerd.sock"
"""


def start_registry(machine: Machine) -> str:
    """Returns the registry's address."""
    configuration = {"version": "0.1", "storage": {"filesystem": {"rootdirectory": f"{machine.folder}/blobs"}}, "http": {"addr": ":5000"}}
    (machine.folder / "registry.yaml").write_text(json.dumps(configuration))
    machine.start("docker-registry", "serve", "registry.yaml", log="registry")
    wait_for("the plain registry", lambda: Client(machine.address, 5000).get("/v2/"), 30)
    return f"{machine.address}:5000"


class Host:
    def __init__(self, machine: Machine) -> None:
        self.machine = machine
        self.containers: list[str] = []
        self.next_port = application.PORT

        (machine.folder / "containerd.toml").write_text(CONTAINERD_CONFIGURATION.format(folder=machine.folder, tag=machine.tag))
        self.containerd = machine.start("containerd", "--config", "containerd.toml", log="containerd")
        retry(lambda: self.ctr("version"))

    def ctr(self, *arguments: str) -> str:
        # The namespace also names the containers' control group.
        return self.machine.run("ctr", "--address", f"/run/{self.machine.tag}/containerd.sock", "--namespace", self.machine.tag, *arguments)

    def pull_and_start(self, image: str) -> int:
        """Returns the port of the new container."""
        self.next_port += 1
        name = f"web-{self.next_port}"
        log = self.machine.logs / f"{self.machine.name}.{name}.log"

        self.ctr("images", "pull", "--plain-http", image)
        self.ctr("run", "--detach", "--net-host", "--log-uri", f"file://{log}", "--env", f"PORT={self.next_port}", image, name)
        self.containers.append(name)
        return self.next_port

    def deploy(self, image: str) -> float:
        """Returns the time of the new container's first answer."""
        client = Client(self.machine.address, self.pull_and_start(image))
        wait_for(f"an answer from {self.machine.name}", lambda: client.get("/instance"), 60, interval=1)
        return time.time()

    def remove_containers(self, keep: int) -> None:
        while len(self.containers) > keep:
            name = self.containers.pop(0)
            self.ctr("tasks", "delete", "--force", name)
            self.ctr("containers", "delete", name)


class Kamal:
    def __init__(self, network: Network) -> None:
        self.hosts = [Host(network.add_machine(f"kamal-host{number}")) for number in (1, 2, 3)]
        self.machines = [host.machine for host in self.hosts]

    def deploy(self, image: str) -> float:
        """Deploys an image that was pushed. Returns the time by which every host has answered."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            deployments = [pool.submit(host.deploy, image) for host in self.hosts]
        return max(deployment.result() for deployment in deployments)

    def remove_old_containers(self) -> None:
        for host in self.hosts:
            host.remove_containers(keep=1)
