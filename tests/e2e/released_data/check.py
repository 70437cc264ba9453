#!/usr/bin/env -S python3 -B
"""Checks that a binary opens the data that a release stored.

    check.py CTL VERSION

Each key in VERSION/expected.json is a query, and its value is the answer of the released binary. CTL must return every recorded
field with the same value, and may add fields. Run this as root in a network and mount namespace of its own, with `lo` up: the
roles listen on fixed ports.

A fixture never changes. To add the fixture of a new release, run record.sh.
"""

import json
import shutil
import sys
import tempfile
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Any

from installation import Installation, QueryError, unpack, wait_for

Answers = dict[str, Any]

# Queries and fields whose lists gain entries while a server runs. The recorded entries must still be there, in their order.
GROWING_QUERIES = ("ctl events", "ctl audit", "ctl setting list", "aws cloudwatch describe_alarm_history")
GROWING_FIELDS = {"events", "details", "attributes", "Attributes"}

# Queries for values that the sealing key encrypts.
SEALED_QUERIES = ("aws secretsmanager get_secret_value", "aws ssm get_parameter")

# Answers that a later release changed, as (field, recorded value, new value).
KNOWN_CHANGES = [
    # 0.1.0 showed the default placement strategy. 0.2.0 shows an empty list for it.
    ("placementStrategy", [{"type": "spread", "field": "attribute:ecs.availability-zone"}, {"type": "spread", "field": "instanceId"}], []),
    # The zone IDs of 0.3.0 did not name their region.
    *(("AvailabilityZoneId", zone, f"use1-{zone}") for zone in ("az1", "az2", "az3")),
    # 0.6.0 enforces these two, so it shows what the services and load balancers from `ctl` have always allowed.
    ("enableExecuteCommand", False, True),
    *((field, "ipv4", "dualstack") for field in ("IpAddressType", "ipAddressType")),
]

# 0.6.0 scales out on each sample of the warm tasks. The fixtures' target tracking policies all track CPU.
SCALE_OUT_ALARM = {"Namespace": "Roadstead/Service", "MetricName": "WarmCPUUtilization", "Period": 10}

# Settings that a later release deleted.
DELETED_SETTINGS = ["strict-permissions"]


def differences(expected: Any, actual: Any, path: str = "", *, may_grow: bool = False) -> Iterator[str]:
    """Yields a line for each value in `expected` that `actual` lacks or has changed."""
    if isinstance(expected, dict) and isinstance(actual, dict):
        if "Period" in expected and "-AlarmHigh-" in expected.get("AlarmName", ""):
            expected = expected | SCALE_OUT_ALARM
        for key, value in expected.items():
            if key not in actual:
                yield f"{path}.{key}: missing, expected {json.dumps(value)}"
            elif (key, value, actual[key]) not in KNOWN_CHANGES:
                yield from differences(value, actual[key], f"{path}.{key}", may_grow=may_grow or key in GROWING_FIELDS)
    elif isinstance(expected, list) and isinstance(actual, list) and may_grow:
        start = 0
        for index, entry in enumerate(expected):
            if path == ".settings" and entry["name"] in DELETED_SETTINGS:
                continue
            matches = (at for at in range(start, len(actual)) if not any(differences(entry, actual[at])))
            if (found := next(matches, None)) is None:
                yield f"{path}[{index}]: missing or changed, expected {json.dumps(entry)}"
            else:
                start = found + 1
    elif isinstance(expected, list) and isinstance(actual, list) and len(expected) == len(actual):
        for index, (entry, actual_entry) in enumerate(zip(expected, actual, strict=True)):
            yield from differences(entry, actual_entry, f"{path}[{index}]")
    elif expected != actual or isinstance(expected, bool) != isinstance(actual, bool):
        yield f"{path or '.'}: expected {json.dumps(expected)}, got {json.dumps(actual)}"


def compare(stage: str, expected: Answers, actual: Answers) -> int:
    """Prints the differences, and returns the number of queries that have any."""
    failures = 0
    for query, answer in expected.items():
        if isinstance(actual[query], QueryError):
            lines = [str(actual[query])]
        else:
            lines = list(differences(answer, actual[query], may_grow=query.startswith(GROWING_QUERIES)))
        if lines:
            failures += 1
            print(f"FAILED {stage}: {query}", *lines, sep="\n    ")
    print(f"{stage}: {len(expected) - failures} of {len(expected)} answers match")
    return failures


def ask(installation: Installation, queries: Iterable[str]) -> Answers:
    answers: Answers = {}
    for query in queries:
        try:
            answers[query] = installation.query(query)
        except QueryError as error:
            answers[query] = error
    return answers


def ask_load_balancer(installation: Installation, queries: Iterable[str]) -> Answers:
    """Queries a load balancer that has only its stored table."""
    with installation.load_balancer(lambda: [installation.query(query) for query in queries]):
        return ask(installation, queries)


def ask_agent(installation: Installation, queries: Iterable[str]) -> Answers:
    """Starts the agent beside a running server. Its containers are gone, as after a reboot, so it must report their tasks as stopped."""
    tasks = installation.json("task list --service web")["taskArns"]
    # The fixture has no image from which to start replacements.
    installation.ctl("service update web --desired-count 0 --no-wait")

    def have_stopped() -> bool:
        described = installation.json(f"task describe {' '.join(tasks)}")["tasks"]
        return all(container["lastStatus"] == "STOPPED" for task in described for container in task["containers"])

    with installation.agent(have_stopped):
        wait_for("answers from the agent", lambda: [installation.query(query) for query in queries])
        return ask(installation, queries)


def write(installation: Installation) -> None:
    installation.ctl("cluster create after-upgrade")
    installation.ctl("secret set after-upgrade --file -", "new value")
    # Creating a link parses all stored console sessions. No query shows them, and they expire within hours.
    installation.ctl("console")


def check(binary: Path, fixture: Path, directory: Path) -> int:
    """Returns the number of answers that differ."""
    expected = json.loads((fixture / "expected.json").read_text())

    def unpacked(name: str) -> Installation:
        unpack(fixture / "data.tar.gz", directory / name)
        return Installation(binary, directory / name)

    installation = unpacked("snapshot")
    failures = compare("load balancer", expected["lb"], ask_load_balancer(installation, expected["lb"]))
    with installation.server():
        failures += compare("server from its snapshot", expected["server"], ask(installation, expected["server"]))
    # Without the server's copies, only the agent's records lead to the logs of a task.
    shutil.rmtree(installation.directory / "server/logs", ignore_errors=True)
    with installation.server():
        failures += compare("agent", expected["agent"], ask_agent(installation, expected["agent"]))
        write(installation)
    with installation.server():
        written = {"text secret get after-upgrade": ["new value"]}
        failures += compare("write and restart", written, ask(installation, written))

    # The log is complete, so without the snapshot the server must reach the same state from the stored commands.
    installation = unpacked("log")
    (installation.directory / "server/snapshot").unlink()
    with installation.server():
        failures += compare("server from its log", expected["server"], ask(installation, expected["server"]))

    rotated = Installation(binary, installation.directory / "rotated")
    if rotated.directory.exists():
        shutil.copy(installation.directory / "access-key.json", rotated.directory)
        sealed = {query: answer for query, answer in expected["server"].items() if query.startswith(SEALED_QUERIES)}
        with rotated.server():
            failures += compare("server with a rotated sealing key", sealed, ask(rotated, sealed))
    return failures


def main() -> None:
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    with tempfile.TemporaryDirectory() as directory:
        failures = check(Path(sys.argv[1]).resolve(), Path(__file__).resolve().parent / sys.argv[2], Path(directory))
    sys.exit(1 if failures else 0)


if __name__ == "__main__":
    main()
