"""Decides whether a cell passes, and formats its result."""

import itertools
import re
from collections import Counter
from dataclasses import dataclass

from . import effects
from .application import Client
from .traffic import Attempt

COLUMNS = [
    "application",
    "way",
    "scenario",
    "result",
    "attempts",
    "failures",
    "expected failures",
    "failed before rollback",
    "ran twice",
    "exit code",
    "seconds",
    "ctl reported",
    "problems",
]


def reports_loss(line):
    """Whether a line from `ctl` reports a loss that only the application can prevent."""
    return re.search(r"SIGTERM|stop_grace_period|stopTimeout|stops? first", line) is not None


@dataclass
class Result:
    expected_version: str
    must_fail: bool
    # The rollback may come after the command has succeeded.
    may_fail_late: bool
    # The command deploys another version, which must stay.
    must_change: bool
    exit_code: int
    output: str
    # The service's events during the scenario.
    events: list[str]
    # The output of `ctl status` afterwards. It has the losses of the old tasks that stopped after the command.
    status: str
    revision_changed: bool
    # When the command started, and when the last replaced task had stopped.
    started: float
    settled: float
    # When the last of the original tasks was told to stop.
    old_tasks_stopped: float
    attempts: dict[Client, list[Attempt]]
    # How often the servers handled each attempt ID.
    effects: Counter[str]
    # The addresses of the tasks that run afterwards.
    addresses: set[str]

    def problems(self):
        """Returns the reasons why the cell fails."""
        problems = self.outcome_problems()
        for client, attempts in self.attempts.items():
            problems += [f"{client.operation}: {problem}" for problem in self.client_problems(client, attempts)]
        return problems

    def outcome_problems(self):
        problems = []
        if self.must_fail != (self.exit_code != 0) and not (self.must_fail and self.may_fail_late):
            problems.append(f"exit code {self.exit_code}")

        final_versions = {attempt.version for attempt in self.all_attempts() if attempt.started > self.settled and not attempt.error}
        if self.must_fail and self.revision_changed:
            problems.append("the bad revision stays")
        elif self.must_change and not self.revision_changed:
            problems.append("the good revision was rolled back")
        elif wrong_versions := final_versions - {self.expected_version}:
            problems.append(f"ends on version {min(wrong_versions)}")
        return problems

    def client_problems(self, client, attempts):
        if repeated := self.repeated(attempts):
            yield f"{len(repeated)} ran twice"
        if lost := effects.lost(client, attempts, self.effects):
            yield f"{len(lost)} succeeded, but no server handled them"

        latest = sorted(attempts, key=lambda attempt: attempt.started)[-min(client.final_attempts, 4) :]
        if not client.slow and self.failures(client, latest):
            yield "still fails at the end"

        # Clients may notice a bad release until it is rolled back, unless their work is queued or their page is the old version's.
        if self.must_fail and not (client.durable or client.open_page):
            return

        errors = [attempt.error for attempt in self.failures(client, attempts)]
        if not all(any(part in error for part in client.unavoidable_errors) for error in errors):
            yield f"{len(errors)} of {len(attempts)} failed"
        elif errors and not any(map(reports_loss, self.report())):
            yield f"{len(errors)} of {len(attempts)} failed without a report"

        versions = [version for version, _ in itertools.groupby(attempt.version for attempt in attempts if attempt.version)]
        if client.monotonic and len(versions) > 2:
            yield f"changed versions {len(versions) - 1} times"

        # A stream may reconnect once for each stopped task that held it.
        servers = max((attempt.servers for attempt in attempts), key=len)
        if len(servers) - 1 > len(set(servers) - self.addresses):
            yield f"reconnected {len(servers) - 1} times"

    def is_expected(self, client, attempt):
        """Whether a failed attempt is one that no deployment could have saved."""
        is_stale = client.open_page and not self.must_fail and attempt.ended > self.old_tasks_stopped
        return is_stale or any(part in attempt.error for part in client.background_errors)

    def failures(self, client, attempts):
        return [attempt for attempt in attempts if attempt.error and not self.is_expected(client, attempt)]

    def all_failures(self):
        return [attempt for client, attempts in self.attempts.items() for attempt in self.failures(client, attempts)]

    def repeated(self, attempts):
        return [attempt for attempt in attempts if self.effects[attempt.id] > 1]

    def during_command(self, attempts):
        return [attempt for attempt in attempts if attempt.ended > self.started and attempt.started < self.settled]

    def bad_release_cost(self):
        failed, total = len(self.during_command(self.all_failures())), len(self.during_command(self.all_attempts()))
        outcome = "and was not rolled back" if self.revision_changed else "before its rollback"
        return f"the bad release failed {failed} of {total} requests {outcome}"

    def all_attempts(self):
        return list(itertools.chain(*self.attempts.values()))

    def report(self):
        """Returns the lines that inform the user. A drain and a scale-in have no receipt, so their service events also count."""
        return self.output.splitlines() + (self.status.splitlines() if self.revision_changed else self.events)

    def columns(self):
        """Returns the values of COLUMNS, from `result` on."""
        attempts, problems = self.all_attempts(), self.problems()
        failures = self.all_failures()
        expected = sum(bool(attempt.error) for attempt in attempts) - len(failures)
        before_rollback = len(self.during_command(failures)) if self.must_fail and not self.revision_changed else ""
        counts = [len(attempts), len(failures), expected, before_rollback, len(self.repeated(attempts))]

        highlights = [line for line in self.report() if reports_loss(line) or re.search(r" is at |served \d|verdict|^error", line)]
        summary = "; ".join(" ".join(line.partition("(ecs-svc/")[0].split())[:100] for line in highlights)
        seconds = round(self.settled - self.started)
        return ["FAIL" if problems else "pass", *counts, self.exit_code, seconds, summary, "; ".join(problems)]

    def details(self):
        """Returns the output of `ctl`, and each client's results in seconds since the command started."""
        lines = [self.output, "Service events:", *self.events, "", "Clients:"]
        for client, attempts in self.attempts.items():
            outcomes = {}
            for attempt in attempts:
                outcomes.setdefault(attempt.error or " ".join(["version", attempt.version, *attempt.servers]), []).append(attempt)

            for outcome, group in outcomes.items():
                first, last = min(attempt.started for attempt in group) - self.started, group[-1].ended - self.started
                lines.append(f"{client.operation}: {len(group)} from {first:.1f} to {last:.1f} s: {outcome}")

            for attempt in self.repeated(attempts) + effects.lost(client, attempts, self.effects):
                lines.append(f"{client.operation}: {attempt.id} at {attempt.started - self.started:.1f} s ran {self.effects[attempt.id]} times")

        if self.old_tasks_stopped < self.settled:
            lines.append(f"The last old task was told to stop at {self.old_tasks_stopped - self.started:.1f} s.")
        return "\n".join(lines) + "\n"


def row(values):
    return "| " + " | ".join(map(str, values)) + " |"


def table(rows):
    return "\n".join(map(row, [COLUMNS, ["---"] * len(COLUMNS), *rows])) + "\n"
