"""Each process of the application connects to the benchmark when it is ready, so that no side is observed through its own API."""

import dataclasses
import json
import socket
import threading
from collections.abc import Sequence

from .network import OBSERVER, Machine

PORT = 7999


@dataclasses.dataclass(frozen=True)
class Announcement:
    # The address of its host, which masquerades the connection.
    host: str
    service: str
    version: str
    # Identifies the process, which also serves it at /instance.
    instance: str
    # Identifies the execution of the build's dependency step.
    dependencies: str
    started_at: float
    ready_at: float


class Announcements:
    def __init__(self) -> None:
        self.received: list[Announcement] = []
        self.listener = socket.create_server((OBSERVER, PORT))
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self) -> None:
        while True:
            connection, (host, _) = self.listener.accept()
            threading.Thread(target=self.receive, args=[connection, host], daemon=True).start()

    def receive(self, connection: socket.socket, host: str) -> None:
        with connection, connection.makefile() as stream:
            self.received.append(Announcement(host, **json.load(stream)))

    def find(self, hosts: Sequence[Machine], service: str, version: str | None = None) -> list[Announcement]:
        """Returns the matching announcements, oldest first."""
        addresses = {host.address for host in hosts}
        return [
            announcement
            for announcement in self.received
            if announcement.host in addresses and announcement.service == service and version in (None, announcement.version)
        ]
