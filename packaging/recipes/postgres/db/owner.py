"""Lets only one database write to an archive.

A restored copy has the same PostgreSQL system identifier as its original, so pgBackRest accepts both. Each database therefore has an
identity of its own, which standbys copy and a restore replaces. The archive names its owner's identity.
"""

import contextlib
import json
import os
import time
import uuid
from pathlib import Path
from typing import Any

from bucket import ARCHIVE
from common import (
    PGDATA,
    RUN,
    CommandError,
    Problem,
    derive,
    progress,
    read,
    run,
    write_durably,
)

IDENTITY = PGDATA / "identity.json"
# These are separate files in the bucket, so that a late heartbeat cannot undo a change of owner.
OWNER, HEARTBEAT = "owner.json", "heartbeat"
HEARTBEAT_INTERVAL = 15
OWNER_TIMEOUT = 60
# While this file exists, pgBackRest rejects the commands that write, even if an operator runs them.
READ_ONLY = RUN / "db.stop"


class NotOwner(Problem):
    def __init__(self, holder: dict[str, str]) -> None:
        name = holder.get("name", "unnamed")
        super().__init__(f"the archive belongs to another database ({name}), so this one has no backups. Give it its own path in BACKUP_URL")


def own_name() -> str:
    """Returns CLUSTER/SERVICE."""
    replica, cluster = os.environ["ROADSTEAD_REPLICA_HOST"].split(".")[:2]
    return f"{cluster}/{replica.rsplit('-', 1)[0]}"


def has_data() -> bool:
    return (PGDATA / "global/pg_control").exists()


def identity() -> dict[str, Any]:
    try:
        return dict(json.loads(IDENTITY.read_text()))
    except FileNotFoundError:
        # The recipe of Roadstead 0.4.0 wrote no identity. All replicas of such a database derive the same one.
        return {"id": derive("identity")[:32], "is_copy": False}


def store_identity() -> None:
    """A derived identity must outlive a change of the cluster key."""
    if has_data() and not IDENTITY.exists():
        write_durably(IDENTITY, json.dumps(identity()))


def new_identity(directory: Path, is_copy: bool) -> str:
    identifier = uuid.uuid4().hex
    write_durably(directory / IDENTITY.name, json.dumps({"id": identifier, "is_copy": is_copy}))
    return identifier


def record(identifier: str) -> dict[str, str]:
    return {"id": identifier, "name": own_name()}


def current() -> dict[str, str]:
    return dict(json.loads(ARCHIVE.read(OWNER) or "{}"))


def assign(identifier: str) -> None:
    ARCHIVE.write(OWNER, json.dumps(record(identifier)))
    print(f"this database now owns {ARCHIVE.url}")


def is_own() -> bool:
    """An empty volume would otherwise derive the identity of the database that it replaces."""
    return has_data() and current() == record(identity()["id"])


def may_adopt() -> bool:
    """An archive without an owner must be empty, or have this database's own backups."""
    databases = ARCHIVE.info()["db"]
    return not databases or (not identity()["is_copy"] and str(databases[-1]["system-id"]) in run("pg_controldata", PGDATA).split())


def require() -> None:
    """Precedes each write to the archive."""
    identifier, holder = identity()["id"], current()
    if not holder and may_adopt():
        assign(identifier)
        holder = current()

    if holder != record(identifier):
        READ_ONLY.write_text(json.dumps(holder))
        raise NotOwner(holder)
    READ_ONLY.unlink(missing_ok=True)


def is_foreign() -> bool:
    """Returns whether the last check found another database's archive."""
    return bool(read(READ_ONLY))


def send_heartbeat() -> None:
    """All replicas send it, so that it continues without a primary. The backup schedule reports the bucket's errors."""
    with contextlib.suppress(CommandError):
        if is_own():
            ARCHIVE.write(HEARTBEAT, uuid.uuid4().hex)


class Watch:
    """Tells a disaster from a copy, by watching the owner during a restore. It compares no clocks."""

    def __init__(self) -> None:
        self.holder, self.heartbeat = current(), ARCHIVE.read(HEARTBEAT)
        self.deadline = time.monotonic() + OWNER_TIMEOUT

    def may_take_over(self) -> bool:
        # Another name is another environment, even if the owner is down. An unnamed owner sends no heartbeat, and may be running.
        if self.holder.get("name") != own_name():
            return False

        progress(f"checking for up to {OWNER_TIMEOUT} s that the original database is gone")
        while current() == self.holder and ARCHIVE.read(HEARTBEAT) == self.heartbeat:
            if time.monotonic() > self.deadline:
                return True
            time.sleep(2)
        return False
