"""Takes a replica with a full disk out of service. Patroni would keep it as the primary, although its writes fail."""

import os
import shutil
import time
from collections.abc import Iterator

import peers
from common import RUN, VOLUME, progress, sql
from psycopg2 import OperationalError

MIN_FREE_BYTES = 64 << 20
# Higher, so that a replica does not stop again as soon as it has started.
RESUME_FREE_BYTES = 256 << 20
MIN_FREE_INODES = 16
# A query's temporary files can fill the disk for a moment.
MIN_FULL_SECONDS = 2
FAILOVER_TIMEOUT = 45
# The other replicas read this file through PostgreSQL.
FULL = RUN / "disk-full"


def has_room(size: int) -> bool:
    status = os.statvfs(VOLUME)
    return status.f_bavail * status.f_frsize >= size and (status.f_files == 0 or status.f_favail >= MIN_FREE_INODES)


def roles_with_room() -> list[str]:
    """Returns the roles of the other replicas that are running and have free space."""
    query = "SELECT CASE WHEN pg_is_in_recovery() THEN 'standby' ELSE 'primary' END WHERE (pg_stat_file(%s, true)).size IS NULL"
    roles = []
    for peer in peers.others(int(os.environ["REPLICAS"])):
        try:
            roles += [role for (role,) in sql(query, str(FULL), dsn=peers.dsn(peer), connect_timeout=2)]
        except OperationalError:
            continue
    return roles


def must_stop() -> bool:
    """A commit needs two replicas. Without two others, this one continues, so that clients can still read and delete data."""
    if has_room(MIN_FREE_BYTES):
        FULL.unlink(missing_ok=True)
        return False

    if not FULL.exists():
        FULL.touch()
        time.sleep(MIN_FULL_SECONDS)
    return not has_room(MIN_FREE_BYTES) and len(roles_with_room()) >= 2


def wait_for_room() -> None:
    """Also returns if the other replicas cannot continue without this one."""
    progress(f"the disk is full; PostgreSQL starts again when {RESUME_FREE_BYTES >> 20} MiB are free")
    deadline = time.monotonic() + FAILOVER_TIMEOUT
    while not has_room(RESUME_FREE_BYTES) and time.monotonic() < deadline:
        if {"primary", "standby"} <= set(roles_with_room()):
            deadline = time.monotonic() + FAILOVER_TIMEOUT
        time.sleep(2)


def warnings() -> Iterator[str]:
    usage = shutil.disk_usage(VOLUME)
    percent = 100 * usage.used // (usage.used + usage.free)
    if FULL.exists():
        yield "The database's disk is full, so this replica cannot store commits. Free or add space."
    elif percent >= int(os.environ["MAX_DISK_PERCENT"]):
        yield f"The database's disk is {percent}% full. PostgreSQL stops when it is full."
