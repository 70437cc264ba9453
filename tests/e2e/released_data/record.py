"""Fills data directories with a released binary, and records what that binary answers after reopening them. Run it through record.sh."""

import json
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

import check
import fill
import fill_0_5_0
import queries
from installation import Installation, QueryError, unpack, wait_for

# The newest release. The next one gets a module whose `everything` extends this one's.
VERSION = "0.5.0"
FILL = fill_0_5_0.everything

# Fields that depend on the clock, the machine or the binary, by the start of their query. They are not recorded.
VOLATILE = {
    "ctl certificate": {"NextAttemptAt", "Failures", "Failure"},
    "ctl log-group": {"storedBytes"},
    "ctl notify": {"incidents", "silences"},
    "ctl setting": {"description"},
    "ctl volume": {"ageSeconds", "deletedVolumes"},
    "ctl operator provider": {"authorityDigest"},
    "ctl status": {"term", "appliedIndex", "authority", "loadBalancerNodes", "loadBalancers", "networkProblems", "registryProblems", "problems"},
    "aws cloudwatch describe_alarms {}": {"StateValue", "StateReason", "StateUpdatedTimestamp", "StateTransitionedTimestamp"},
}


def without(value: Any, fields: set[str]) -> Any:
    if isinstance(value, dict):
        return {key: without(inner, fields) for key, inner in value.items() if key not in fields}
    if isinstance(value, list):
        return [without(inner, fields) for inner in value]
    return value


def stable(answers: check.Answers) -> check.Answers:
    """Removes the volatile fields."""
    result = {}
    for query, answer in answers.items():
        if isinstance(answer, QueryError):
            raise answer
        result[query] = without(answer, {field for start, fields in VOLATILE.items() if query.startswith(start) for field in fields})
    return result


def store_rotated_copy(host: Installation) -> None:
    """Rotates the sealing key in a copy of the server. A rotation purges the log, which the check replays in the original."""
    copy = Installation(host.binary, host.directory / "rotated")
    shutil.copytree(host.directory / "server", copy.directory / "server")
    with copy.server():
        copy.ctl("authority rotate-sealing-key")


def store(host: Installation, archive: Path) -> dict[str, list[str]]:
    """Writes the archive, and returns the queries for each role."""
    saved = host.directory / "saved"
    saved.mkdir()

    def save_agent() -> None:
        # containerd's folder has the image, and agent.toml has this run's name and paths. The agent installs its logger again.
        excluded = "--exclude=agent/containerd --exclude=agent.toml --exclude=roadstead-logger"
        command = f"tar --create {excluded} --one-file-system agent | tar --extract --directory saved"
        subprocess.run(["bash", "-o", "pipefail", "-c", command], cwd=host.directory, check=True)

    fill.start_provider(host)
    host.ctl(f"server init --address 127.0.0.1 --data-dir {host.directory}/server")
    with host.server():
        host.ctl("cluster create default")
        with host.agent(lambda: host.json("instance list").get("containerInstanceArns"), save_agent), host.load_balancer(lambda: True):
            by_role = FILL(host)
            by_role["server"] += queries.of_0_3_0(host)
    # A server of this size has not taken a snapshot yet.
    with host.server("--snapshot-after 10"):
        wait_for("a snapshot", (host.directory / "server/snapshot").exists)
    store_rotated_copy(host)
    names = ["server", "rotated/server", "lb", "access-key.json"]
    command = ["tar", "--create", "--use-compress-program=gzip -9n", "--sort=name", "--numeric-owner", "--exclude=ctl.pid", "--file", archive]
    subprocess.run([*command, *names, "--directory", saved, "agent"], cwd=host.directory, check=True)
    return by_role


def describe(host: Installation, by_role: dict[str, list[str]]) -> dict[str, check.Answers]:
    answers = {"lb": check.ask_load_balancer(host, by_role["lb"])}
    with host.server():
        answers["server"] = check.ask(host, by_role["server"])
        answers["agent"] = check.ask_agent(host, by_role["agent"])
    return {role: stable(of_role) for role, of_role in answers.items()}


def main() -> None:
    binary = Path(sys.argv[1]).resolve()
    fixture = Path(__file__).resolve().parent / VERSION
    if (fixture / "expected.json").exists():
        sys.exit(f"{VERSION} is recorded already, and a fixture never changes: set VERSION and FILL in {__file__}")
    fixture.mkdir(exist_ok=True)
    # The path appears in the data. record.sh has mounted a private /run.
    directory = Path("/run/released")
    directory.mkdir()
    by_role = store(Installation(binary, directory), fixture / "data.tar.gz")
    with tempfile.TemporaryDirectory() as reopened:
        unpack(fixture / "data.tar.gz", Path(reopened))
        expected = describe(Installation(binary, Path(reopened)), by_role)
    (fixture / "expected.json").write_text(json.dumps(expected, indent=1) + "\n")


if __name__ == "__main__":
    main()
