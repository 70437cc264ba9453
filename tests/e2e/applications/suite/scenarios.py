"""Performs one operation under traffic. Each scenario prepares its own starting state, so that it can run alone."""

import contextlib
import shlex
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import on, step
from testkit import ctl, run

from . import effects, tasks
from .application import BAD, DOMAIN, FOLDER, MOUNT, NEW, OLD
from .score import Result
from .traffic import Traffic


class Scenarios:
    def __init__(self, way):
        self.way, self.application, self.service = way, way.application, way.service
        # None after a scenario that has left the service in an unknown state.
        self.version = OLD

    def release(self):
        self.prepare(OLD)
        return self.measure(self.way.release(NEW), NEW)

    def rollback(self):
        if self.version != NEW:
            self.prepare(OLD)
        self.prepare(NEW)
        return self.measure(self.way.rollback(), OLD)

    def bad_release(self):
        version = self.prepare()
        return self.measure(self.way.release(BAD), version, must_fail=True)

    def drain(self):
        version = self.prepare()
        self.prepare_replicas(self.application.replicas)

        # Prefer the host with fewer tasks of other services, which leaves a broker with one replica in place.
        others = [tasks.host(task) for task in tasks.live() if task["group"] != f"service:{self.service}"]
        host = min(map(tasks.host, tasks.live(f"--service {self.service}")), key=others.count)
        try:
            return self.measure(f"ctl instance drain {host}", version, drained_host=host)
        finally:
            ctl(f"instance activate {host}")

    def scale_in(self):
        version = self.prepare()
        self.prepare_replicas(2)
        return self.measure(self.way.scale(version, 1), version)

    def steady(self):
        """Changes nothing."""
        return self.measure("ctl service list", self.prepare())

    def prepare(self, version=None):
        """Deploys a version without traffic, and returns it. By default, any working version is enough."""
        version = version or self.version or OLD
        if version != self.version:
            step(f"  preparing version {version}")
            self.version = None
            run(self.way.release(version), timeout=tasks.TIMEOUT)
            self.version = version

        tasks.wait_until_stable(self.service)
        return version

    def prepare_replicas(self, count):
        if tasks.describe_service(self.service)["desiredCount"] != count:
            run(self.way.scale(self.version, count), timeout=tasks.TIMEOUT)
            tasks.wait_until_stable(self.service)

    def measure(self, command, version, must_fail=False, drained_host=None):
        """Runs a command under traffic. The clients should see `version` afterwards."""
        before = tasks.describe_service(self.service)
        must_change = version != self.version
        commands = {program: self.client_command(program, before["desiredCount"], drained_host) for program in self.application.programs}

        with contextlib.closing(Traffic(self.application.clients, commands)) as traffic, ThreadPoolExecutor() as executor:
            traffic.start()
            original_tasks = tasks.arns(f"--service {self.service}")
            self.version = None

            step(f"  {command[command.index('ctl '):]}")
            started = time.monotonic()
            operation = executor.submit(self.operate, command, must_fail, drained_host)

            # Once tasks are stopping, more slow work would go to their replacements, and only prolong the test.
            if any(client.slow for client in self.application.clients):
                tasks.wait_for("a task to stop", lambda: operation.done() or original_tasks - tasks.arns(f"--service {self.service}"))
                traffic.stop_slow_clients()

            process = operation.result()
            settled = time.monotonic()
            step(f"  exit code {process.returncode}, waiting for the clients")
            attempts = traffic.finish(settled)

        after = tasks.describe_service(self.service)
        result = Result(
            expected_version=version,
            must_fail=must_fail,
            may_fail_late=self.application.crashes_after_verdict,
            must_change=must_change,
            exit_code=process.returncode,
            output=process.stdout,
            events=[event["message"] for event in reversed(after["events"]) if event not in before["events"]],
            status=ctl("status", code=None),
            revision_changed=after["taskDefinition"] != before["taskDefinition"],
            started=started,
            settled=settled,
            old_tasks_stopped=tasks.last_stop(original_tasks),
            attempts=attempts,
            effects=effects.count(traffic.id_prefix, attempts),
            addresses={tasks.address(task) for task in tasks.live(f"--service {self.service}") if tasks.is_running(task)},
        )
        if not result.outcome_problems():
            self.version = version
        return result

    def operate(self, command, must_fail, drained_host):
        """Runs a command, and waits until the tasks that it replaces have stopped."""
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        process = subprocess.run(shlex.split(command), text=True, timeout=tasks.TIMEOUT, check=False, **streams)

        if drained_host:
            tasks.wait_for("an empty host", lambda: not tasks.live(f"--instance {drained_host}"))

        is_accepted = must_fail and process.returncode == 0
        if is_accepted and self.application.crashes_after_verdict:
            tasks.wait_for("the rollback", lambda: "was rolled back" in ctl("status", code=None), timeout=120)

        # A bad release that was accepted may crash forever.
        if not is_accepted or self.application.crashes_after_verdict:
            tasks.wait_until_stable(self.service)
        return process

    def client_command(self, program, replicas, drained_host):
        command = f"env DOMAIN={DOMAIN} REPLICAS={replicas} {program.command}"
        if not program.image:
            return on(-1, f"env --chdir {FOLDER}/clients {command}")

        flags = f"--service {self.way.service_name(program.service)}"
        candidates = tasks.wait_for(
            program.service, lambda: [task for task in tasks.live(flags) if tasks.is_running(task) and tasks.host(task) != drained_host]
        )
        return f"ctl exec --interactive --workdir {MOUNT}/clients {candidates[0]['taskArn']} -- {command}"


# In the order that needs the least preparation. A drain comes last, because rebalancing would disturb the next scenario.
SCENARIOS = {
    "steady": Scenarios.steady,
    "release": Scenarios.release,
    "rollback": Scenarios.rollback,
    "bad-release": Scenarios.bad_release,
    "scale-in": Scenarios.scale_in,
    "drain": Scenarios.drain,
}
