"""Paths, passwords, and helpers for commands and queries."""

import contextlib
import hmac
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psycopg2

VOLUME = Path("/data")
PGDATA = VOLUME / "postgresql"
# In memory, because it holds secrets and must stay writable when the disk is full.
RUN = Path("/dev/shm/db")
# The checks in compose.yaml read these.
STARTING = RUN / "starting"
WARNINGS = RUN / "warnings"

LOCAL = "user=postgres dbname=postgres"


class CommandError(Exception):
    """A failure that needs no traceback."""


class Problem(CommandError):
    """A failure whose summary is stable enough for a warning. New wording would cause a new notification."""

    def __init__(self, summary: str, detail: str = "") -> None:
        super().__init__(f"{summary}: {detail}" if detail else summary)
        self.summary = summary


def derive(purpose: str) -> str:
    """Returns a secret that is the same in all replicas."""
    return hmac.new(os.environ["CLUSTER_KEY"].encode(), purpose.encode(), "sha256").hexdigest()


def run(*command: str | Path, timeout: float | None = None) -> str:
    result = subprocess.run(command, capture_output=True, text=True, timeout=timeout, check=False)
    if result.returncode != 0:
        raise CommandError(f"{command[0]} failed: {(result.stderr + result.stdout).strip()}")
    return result.stdout


def read(file: Path) -> str:
    """Returns an empty string if the file is missing."""
    try:
        return file.read_text()
    except FileNotFoundError:
        return ""


def write_durably(file: Path, text: str) -> None:
    draft = file.with_suffix(".new")
    draft.write_text(text)
    run("sync", draft)
    draft.rename(file)
    run("sync", file.parent)


def sql(statement: str, *values: object, dsn: str = LOCAL, connect_timeout: int = 10) -> list[tuple[Any, ...]]:
    with contextlib.closing(psycopg2.connect(dsn, connect_timeout=connect_timeout)) as connection:
        connection.autocommit = True
        cursor = connection.cursor()
        cursor.execute(statement, values or None)
        return [] if cursor.description is None else list(cursor.fetchall())


def is_primary(dsn: str = LOCAL) -> bool:
    try:
        return sql("SELECT pg_is_in_recovery()", dsn=dsn) == [(False,)]
    except psycopg2.OperationalError:
        return False


def wait_until(condition: Callable[[], object], seconds: float = float("inf")) -> bool:
    deadline = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > deadline:
            return False
        time.sleep(1)
    return True


def progress(message: str) -> None:
    """Logs a step of the start, and makes it the output of the health check."""
    if not STARTING.exists() or STARTING.read_text() != message:
        STARTING.write_text(message)
        print(message)
