"""Runs the clients, and records each attempt.

A client program reads lines of the form `ID OPERATION`, and performs the operations concurrently. For each, it prints a JSON object
with `id`, and with either `error` or the server's `version`. A stream adds `servers`, the task address of each connection so far.
The program sends the ID with its request, and the server logs it: see effects.py.
"""

import contextlib
import itertools
import json
import queue
import shlex
import subprocess
import threading
import time
import uuid
from dataclasses import dataclass, field

from .tasks import wait_for

BASELINE_ATTEMPTS = 8
# Several slow attempts start together, so that each replica is likely to get one.
SLOW_BURST = 4


@dataclass
class Attempt:
    id: str
    started: float
    ended: float
    version: str | None = None
    error: str | None = None
    servers: list[str] = field(default_factory=list)


class Process:
    """A running client program."""

    def __init__(self, command, ids):
        self.command, self.ids = command, ids
        self.child = subprocess.Popen(shlex.split(command), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.replies = {}
        threading.Thread(target=self.read_replies, daemon=True).start()

    def read_replies(self):
        for reply in map(json.loads, self.child.stdout):
            self.replies[reply.pop("id")].put(reply)

    def attempt(self, client):
        started, attempt_id = time.monotonic(), next(self.ids)
        self.replies[attempt_id] = queue.SimpleQueue()

        try:
            self.child.stdin.write(f"{attempt_id} {client.operation}\n".encode())
            reply = self.replies[attempt_id].get(timeout=client.timeout)
        except queue.Empty:
            reply = {"error": f"no result within {client.timeout} s"}
        except BrokenPipeError:
            reply = {"error": "the client program has exited"}
        return Attempt(attempt_id, started, time.monotonic(), **reply)

    def check(self):
        assert self.child.poll() is None, f"`{self.command}` exited with code {self.child.returncode}"

    def close(self):
        self.child.stdin.close()
        with contextlib.suppress(subprocess.TimeoutExpired):
            self.child.wait(10)
        self.child.kill()


class Loop(threading.Thread):
    """Repeats one client's operation until `stopping` is set, and then awaits the attempts in flight."""

    def __init__(self, client, process):
        super().__init__(daemon=True)
        self.client, self.process = client, process
        self.attempts = []
        self.stopping = threading.Event()

    def run(self):
        threads = [self.start_attempt() for _ in range(SLOW_BURST if self.client.slow else 1)]
        while not self.stopping.wait(self.client.interval):
            if not (self.client.sequential and threads[-1].is_alive()):
                threads.append(self.start_attempt())

        for thread in threads:
            thread.join()

    def start_attempt(self):
        thread = threading.Thread(target=lambda: self.attempts.append(self.process.attempt(self.client)), daemon=True)
        thread.start()
        return thread

    def warm_up(self):
        """Waits for the first success. These attempts do not count."""
        deadline = time.monotonic() + 180
        while error := self.process.attempt(self.client).error:
            self.process.check()
            assert time.monotonic() < deadline, f"{self.client.operation} fails before the scenario: {error}"
            time.sleep(self.client.interval)

    def wait_for_attempts(self, count, since=0):
        wait_for(self.client.operation, lambda: sum(attempt.started > since for attempt in self.attempts) >= count)


class Traffic:
    """All clients of an application. `commands` maps each program to the command that starts it."""

    def __init__(self, clients, commands):
        self.id_prefix = uuid.uuid4().hex[:8]
        # Unlike a generator, `map` can be shared by threads.
        ids = map(f"{self.id_prefix}-{{}}".format, itertools.count())
        self.processes = {program: Process(command, ids) for program, command in commands.items()}
        self.loops = [Loop(client, self.processes[client.program]) for client in clients]
        self.quick_loops = [loop for loop in self.loops if not loop.client.slow]

    def start(self):
        for loop in self.quick_loops:
            loop.warm_up()

        for loop in self.loops:
            loop.start()
        for loop in self.quick_loops:
            loop.wait_for_attempts(BASELINE_ATTEMPTS)

    def stop_slow_clients(self):
        for loop in self.loops:
            if loop.client.slow:
                loop.stopping.set()

    def finish(self, settled):
        """Returns each client's attempts, including its final ones after the time `settled`."""
        for loop in self.quick_loops:
            loop.wait_for_attempts(loop.client.final_attempts, settled)

        for loop in self.loops:
            loop.stopping.set()
        for loop in self.loops:
            loop.join()
            loop.process.check()
        return {loop.client: loop.attempts for loop in self.loops}

    def close(self):
        for loop in self.loops:
            loop.stopping.set()
        for process in self.processes.values():
            process.close()
