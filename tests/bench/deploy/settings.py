"""Usage: [VARIABLE=VALUE]... tests/bench/run.sh DIRECTORY deploy

  IMAGE=python      the application: python, node, or small for a quick check of the benchmark itself
  BUILDER=podman    the engine of every side: podman or docker
  STORE=containerd  the image store of Docker: containerd, its default since version 29, or classic
  ROWS="..."        any of spare, dependency, cold, line, ci, worker, health, spike and crash; the default is all
  ROUNDS=1          how often dependency, cold and line are repeated
  BASELINE=FILE     an earlier ctl, which gets a cluster and a column of its own
  KEEP=1            keeps the logs of all roles and commands in target/bench-deploy
  ROADSTEAD_LOG=... sets their detail; roadstead_agent::runtime=debug shows the time of each layer
"""

import dataclasses
import os
import sys
from pathlib import Path
from typing import NoReturn

REPOSITORY = Path(__file__).resolve().parents[3]
TARGET = (REPOSITORY / "target").resolve()
ROWS = ("spare", "dependency", "cold", "line", "ci", "worker", "health", "spike", "crash")


@dataclasses.dataclass(frozen=True)
class Settings:
    ctl: Path
    baseline: Path | None
    image: str
    builder: str
    store: str
    rows: list[str]
    rounds: int
    keep_logs: bool


def reject(problem: str) -> NoReturn:
    print(f"error: {problem}\n\n{__doc__}", file=sys.stderr)
    sys.exit(2)


def choice(variable: str, *choices: str) -> str:
    value = os.environ.get(variable) or choices[0]
    if value not in choices:
        reject(f"{variable} is {value}, but must be one of {', '.join(choices)}")
    return value


def binary(variable: str) -> Path:
    path = Path(os.environ.get(variable, "")).resolve()
    if not path.is_file() or not os.access(path, os.X_OK):
        reject(f"{variable} must name a ctl binary, and {path} is none")
    return path


def from_environment() -> Settings:
    rows = os.environ.get("ROWS", "").split() or list(ROWS)
    if unknown := [row for row in rows if row not in ROWS]:
        reject(f"there is no row named {unknown[0]}")

    rounds = os.environ.get("ROUNDS") or "1"
    if not rounds.isdecimal() or not 1 <= int(rounds) <= 20:
        reject(f"ROUNDS is {rounds}, but must be a number from 1 to 20")

    return Settings(
        ctl=binary("ROADSTEAD_CTL"),
        baseline=binary("BASELINE") if os.environ.get("BASELINE") else None,
        image=choice("IMAGE", "python", "node", "small"),
        builder=choice("BUILDER", "podman", "docker"),
        store=choice("STORE", "containerd", "classic"),
        rows=rows,
        rounds=int(rounds),
        keep_logs=choice("KEEP", "0", "1") == "1",
    )
