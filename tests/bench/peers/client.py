"""Observes tasks as a client does. It polls no API, because that would load each system differently."""

import collections
import contextlib
import dataclasses
import http.client
import socket
import threading
import time
from collections.abc import Iterator

from .system import FRONT_PORT, wait_for

ANNOUNCEMENT_PORT = 7999
LOAD_CONNECTIONS = 4
LOAD_REQUESTS_PER_SECOND = 200


@dataclasses.dataclass
class Response:
    # Both are None if the request failed.
    version: str | None
    task: str | None
    received_at: float
    seconds: float


class Client:
    def __init__(self, address: str) -> None:
        self.address = address
        self.announcements: dict[str, dict[str, float]] = collections.defaultdict(dict)
        self.socket = socket.socket(type=socket.SOCK_DGRAM)
        self.socket.bind((address, ANNOUNCEMENT_PORT))
        threading.Thread(target=self.receive_announcements, daemon=True).start()

    def receive_announcements(self) -> None:
        while True:
            version, task = self.socket.recv(100).decode().split()
            self.announcements[version][task] = time.monotonic()

    def listening(self, version: str) -> dict[str, float]:
        """Returns the time at which each task of a version began to listen."""
        return self.announcements[version].copy()

    def connect(self) -> contextlib.closing[http.client.HTTPConnection]:
        return contextlib.closing(http.client.HTTPConnection(self.address, FRONT_PORT, timeout=5))

    def wait_for_answers(self, tasks: set[str], service_size: int) -> float:
        """Returns the time by which each of the tasks has answered through the load balancer."""
        missing = set(tasks)

        def ask_every_target() -> bool:
            for _ in range(service_size):
                missing.discard(get(connection).task or "")
                if not missing:
                    return True
            return False

        # The pause grows with the service, so that the requests leave the cores to the system.
        with self.connect() as connection:
            wait_for("answers through the load balancer", ask_every_target, 0.005 + service_size / 2000)
        return time.monotonic()

    @contextlib.contextmanager
    def load(self) -> Iterator[list[Response]]:
        """Sends requests at a steady rate, and collects the responses."""
        responses: list[Response] = []
        stop = threading.Event()

        def send(due: float) -> None:
            with self.connect() as connection:
                while not stop.wait(max(0, due - time.monotonic())):
                    responses.append(get(connection))
                    due = max(due + LOAD_CONNECTIONS / LOAD_REQUESTS_PER_SECOND, time.monotonic())

        threads = [threading.Thread(target=send, args=[time.monotonic() + index / LOAD_REQUESTS_PER_SECOND]) for index in range(LOAD_CONNECTIONS)]
        for thread in threads:
            thread.start()
        try:
            yield responses
        finally:
            stop.set()
            for thread in threads:
                thread.join()


def get(connection: http.client.HTTPConnection) -> Response:
    start = time.monotonic()
    version = task = None
    try:
        connection.request("GET", "/")
        response = connection.getresponse()
        body = response.read()
        if response.status == 200:
            version, task = body.decode().split()
    except (OSError, ValueError, http.client.HTTPException):
        connection.close()

    end = time.monotonic()
    return Response(version, task, end, end - start)
