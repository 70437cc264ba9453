"""The work that every system does. Each time starts before the call to the system, or before the kill."""

import itertools
import os
import signal
from time import monotonic, sleep

from . import processes
from .client import Client
from .image import APPLICATION
from .system import System, wait_for
from .table import Results

IDLE_SECONDS = 10
LARGE_SERVICE = 30
ROLLOUT_SERVICE = 10
KILLS = 3


class Benchmark:
    def __init__(self, system: System, results: Results, profile: bool) -> None:
        self.system = system
        self.results = results
        self.profile = profile
        self.client = Client(system.host.address)
        # The name of a service is also its first version.
        self.versions = (f"web{number}" for number in itertools.count(1))

    def run(self, rounds: int) -> None:
        self.results.add("load_average", os.getloadavg()[0])
        start = monotonic()
        self.results.add("version", self.system.boot())
        service = self.start(1)
        self.results.add("boot", monotonic() - start)
        self.remove(service)
        self.idle("idle_0")

        for _ in range(rounds):
            self.remove(self.start(1, "start_1"))

        service = self.start(LARGE_SERVICE, "start_30")
        settle()
        self.idle("idle_30")
        # Each kill hits another task, which has run for more than 10 s, so that no system backs off.
        for pid in processes.named(APPLICATION)[:KILLS]:
            self.kill(service, pid)
        self.remove(service)

        service = self.start(ROLLOUT_SERVICE)
        sleep(1.5)
        for _ in range(rounds):
            settle()
            self.roll_out(service)

        for _ in range(rounds - 1):
            self.remove(service)
            service = self.start(LARGE_SERVICE, "start_30")

    def start(self, count: int, row: str | None = None) -> str:
        service = next(self.versions)
        cpu_before, start = processes.total_cpu_seconds(), monotonic()
        self.system.create(service, count, service)
        wait_for(f"{count} tasks", lambda: len(self.client.listening(service)) >= count, 0.005)
        tasks = self.client.listening(service)
        end = self.client.wait_for_answers(set(tasks), count)

        if row:
            self.results.add(f"{row}.cpu", processes.total_cpu_seconds() - cpu_before)
            self.results.add(f"{row}.listen", max(tasks.values()) - start)
            self.results.add(f"{row}.answer", end - start)
        return service

    def remove(self, service: str) -> None:
        self.system.remove(service)
        wait_for("the tasks to stop", lambda: not processes.named(APPLICATION))

        # containerd 1.6 can leave a shim behind, so this wait is short.
        deadline = monotonic() + 5
        wait_for("the shims to exit", lambda: len(processes.named("containerd-shim")) <= self.system.idle_shims or monotonic() > deadline)
        settle()

    def idle(self, row: str) -> None:
        # Traefik is paused, because its fast polling is this benchmark's tuning and not a cost of the peer.
        proxies = processes.named("traefik")
        for pid in proxies:
            os.kill(pid, signal.SIGSTOP)
        sleep(2)

        profile = processes.Profile(overhead_pids()) if self.profile else None
        cpu_before, start = processes.total_cpu_seconds(), monotonic()
        sleep(IDLE_SECONDS)
        self.results.add(f"{row}.cpu", 100 * (processes.total_cpu_seconds() - cpu_before) / (monotonic() - start))
        if profile:
            self.results.add(f"{row}.profile", profile.by_role(overhead_pids()))

        self.results.add(f"{row}.memory", processes.memory_mib(overhead_pids()))
        self.results.add(f"{row}.anonymous", processes.memory_mib(overhead_pids(), "Pss_Anon"))
        for pid in proxies:
            self.results.add(f"{row}.traefik", processes.memory_mib([pid]))
            os.kill(pid, signal.SIGCONT)
            sleep(0.5)

    def kill(self, service: str, pid: int) -> None:
        known = self.client.listening(service).keys()
        start = monotonic()
        os.kill(pid, signal.SIGKILL)
        wait_for("a replacement", lambda: self.client.listening(service).keys() - known, 0.005)
        tasks = self.client.listening(service)
        end = self.client.wait_for_answers(tasks.keys() - known, LARGE_SERVICE)

        self.results.add("kill.listen", max(tasks.values()) - start)
        self.results.add("kill.answer", end - start)

        # An odd pause, so that the next kill meets another phase of any periodic check.
        sleep(0.37)
        settle()

    def roll_out(self, service: str) -> None:
        version = next(self.versions)
        old_pids = set(processes.named(APPLICATION))
        process_counts = []

        def old_processes_are_gone() -> bool:
            pids = processes.named(APPLICATION)
            process_counts.append(len(pids))
            return old_pids.isdisjoint(pids)

        with self.client.load() as responses:
            sleep(0.3)
            start = monotonic()
            self.system.update(service, ROLLOUT_SERVICE, version)
            wait_for("the old tasks to stop", old_processes_are_gone, 0.05)
            self.results.add("rollout.gone", monotonic() - start)
            wait_for("the new tasks", lambda: len({response.task for response in responses if response.version == version}) >= ROLLOUT_SERVICE)
            sleep(0.5)

        # For clients, the rollout ends with the last response of an old task or the first of a new one, whichever is later.
        first_new = {response.task: response.received_at for response in reversed(responses) if response.version == version}
        old = [response.received_at for response in responses if response.version not in (None, version)]
        self.results.add("rollout.answer", max([*first_new.values(), *old]) - start)
        self.results.add("rollout.min_processes", min(process_counts))
        self.results.add("rollout.max_processes", max(process_counts))
        self.results.add("rollout.slowest", 1000 * max(response.seconds for response in responses))
        self.results.add("rollout.requests", len(responses))
        self.results.add("rollout.failures", sum(response.version is None for response in responses))


def overhead_pids() -> list[int]:
    """Returns the system's own processes, which include containerd, its shims, loggers and pause containers."""
    excluded = {1, os.getpid(), *processes.named(APPLICATION), *processes.named("traefik")}
    return [pid for pid in processes.all_pids() if pid not in excluded]


def settle() -> None:
    """Waits up to 4.5 s for the system to use less than a fifth of a core, so that one measurement does not slow the next."""
    for _ in range(15):
        cpu_before = processes.total_cpu_seconds()
        sleep(0.3)
        if processes.total_cpu_seconds() - cpu_before < 0.06:
            return
