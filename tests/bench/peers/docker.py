"""The Docker daemon, which runs the containers of Swarm and Nomad."""

import http.client
import socket
from typing import Any

from .image import PEER_IMAGE, write_image
from .system import TIMEOUT_SECONDS, Host, Json, request, wait_for


class Docker:
    def __init__(self, host: Host) -> None:
        """Starts the daemon, and loads the image."""
        self.socket_path = f"{host.home}/docker.sock"
        host.start("dockerd", "--config-file", host.write("daemon.json", {
            "data-root": f"{host.home}/docker", "hosts": [f"unix://{self.socket_path}"], "cgroup-parent": f"/{host.tag}",
            "storage-driver": "overlay2", "dns": [host.address], "log-level": "warn",
            # The kernel forwards published ports, which saves a process for each.
            "userland-proxy": False,
        }))
        wait_for("dockerd", lambda: self.call("GET", "/info"))

        self.call("POST", "/images/load", write_image(host, PEER_IMAGE).read_bytes())
        self.version: str = self.call("GET", "/version")["Version"]

    def call(self, method: str, path: str, body: Json | bytes | None = None) -> Any:
        connection = http.client.HTTPConnection("docker")
        connection.sock = socket.socket(socket.AF_UNIX)
        connection.sock.settimeout(TIMEOUT_SECONDS)
        connection.sock.connect(self.socket_path)
        return request(connection, method, path, body)
