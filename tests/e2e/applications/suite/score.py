"""Decides whether a cell passes, and formats its result."""

import itertools
import re
from dataclasses import dataclass

from .application import Client
from .traffic import Attempt

COLUMNS = ["application", "way", "scenario", "result", "attempts", "failures", "exit code", "seconds", "ctl reported", "problems"]


def reports_loss(line):
    """Whether a line from `ctl` reports a loss that only the application can prevent."""
    return re.search(r"SIGTERM|stop_grace_period|stopTimeout|stops? first", line) is not None


@dataclass
class Result:
    expected_version: str
    must_fail: bool
    exit_code: int
    output: str
    # The service's events during the scenario.
    events: list[str]
    revision_changed: bool
    # When the command started, and when the last replaced task had stopped.
    started: float
    settled: float
    attempts: dict[Client, list[Attempt]]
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
        if self.must_fail != (self.exit_code != 0):
            problems.append(f"exit code {self.exit_code}")

        final_versions = {attempt.version for attempt in self.all_attempts() if attempt.started > self.settled and not attempt.error}
        if self.must_fail and self.revision_changed:
            problems.append("the bad revision stays")
        elif wrong_versions := final_versions - {self.expected_version}:
            problems.append(f"ends on version {min(wrong_versions)}")
        return problems

    def client_problems(self, client, attempts):
        latest = sorted(attempts, key=lambda attempt: attempt.started)[-min(client.final_attempts, 4) :]
        if not client.slow and any(attempt.error for attempt in latest):
            yield "still fails at the end"

        # Clients may notice a bad release until it is rolled back.
        if self.must_fail:
            return

        errors = [attempt.error for attempt in attempts if attempt.error]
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

    def all_attempts(self):
        return list(itertools.chain(*self.attempts.values()))

    def report(self):
        """Returns the lines that inform the user. A drain and a scale-in have no receipt, so their service events also count."""
        return self.output.splitlines() + ([] if self.revision_changed else self.events)

    def columns(self):
        """Returns the values of COLUMNS, from `result` on."""
        attempts, problems = self.all_attempts(), self.problems()
        failures = sum(bool(attempt.error) for attempt in attempts)

        highlights = [line for line in self.report() if reports_loss(line) or re.search(r" is at |served \d|verdict|^error", line)]
        summary = "; ".join(" ".join(line.partition("(ecs-svc/")[0].split())[:100] for line in highlights)
        seconds = round(self.settled - self.started)
        return ["FAIL" if problems else "pass", len(attempts), failures, self.exit_code, seconds, summary, "; ".join(problems)]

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
        return "\n".join(lines) + "\n"


def row(values):
    return "| " + " | ".join(map(str, values)) + " |"


def table(rows):
    return "\n".join(map(row, [COLUMNS, ["---"] * len(COLUMNS), *rows])) + "\n"
