"""Takes base backups on the primary, and repairs the archive."""

import contextlib
import os
import time
from typing import Any

import bucket
import owner
import wal
from bucket import ARCHIVE
from common import LOCAL, CommandError, Problem, is_primary, progress, read, run, sql

CHECK_INTERVAL = 60


def due_type(backups: list[dict[str, Any]], now: float, timeline: str, gap: str) -> str | None:
    """A new primary takes a backup at once, so that a restore of the present needs no WAL from the former one. So does one with a gap."""

    def hours_since(*types: str) -> float:
        return (now - max((float(backup["timestamp"]["stop"]) for backup in backups if backup["type"] in types), default=0)) / 3600

    if hours_since("full") >= float(os.environ["FULL_BACKUP_HOURS"]):
        return "full"
    is_old = hours_since("full", "diff") >= float(os.environ["DIFFERENTIAL_BACKUP_HOURS"])
    return "diff" if is_old or backups[-1]["archive"]["start"] <= gap or not backups[-1]["archive"]["stop"].startswith(timeline) else None


def push_leftovers() -> None:
    """Archives the WAL that this replica could not archive as the primary. As a standby, it would delete that WAL."""
    waiting = wal.waiting()
    if bucket.ENABLED and waiting and int(os.environ["REPLICAS"]) > 1:
        progress("archiving the WAL of the last run")
        with contextlib.suppress(CommandError, OSError):
            for marker in waiting:
                wal.push(wal.DIRECTORY / marker.stem)
                marker.rename(marker.with_suffix(".done"))


def fill_gaps(stanza: dict[str, Any]) -> None:
    """Archives the WAL that this replica still has and the bucket lacks, because it was dropped or a former primary failed."""
    archive, oldest = stanza["archive"][-1]["id"], stanza["backup"][0]["archive"]["start"]
    names = [path.stem for path in (wal.DIRECTORY / "archive_status").glob("*.done")]
    names = [name for name in names if name.endswith(".history") or (len(name) == wal.NAME_LENGTH and name >= oldest)]
    folders = {name[:16] if len(name) == wal.NAME_LENGTH else "" for name in names}
    listings = (run("pgbackrest", "repo-ls", f"archive/db/{archive}/{folder}".rstrip("/")) for folder in folders)
    archived = {file.split("-")[0] for listing in listings for file in listing.split()}
    for name in sorted(set(names) - archived):
        print(f"archiving {name}, which the bucket lacks")
        run("pgbackrest", "archive-push", wal.DIRECTORY / name)


def current_timeline(dsn: str = LOCAL) -> str:
    return str(sql("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)", dsn=dsn)[0][0])


def has_foreign_timeline(stanza: dict[str, Any], dsn: str = LOCAL) -> bool:
    """A restore follows the highest timeline. A copy that ran the recipe of Roadstead 0.4.0 may have added its own."""
    folder = f"archive/db/{stanza['archive'][-1]['id']}"
    newest = max(ARCHIVE.request("repo-ls", "--filter=history$", folder).split(), default="")
    own = f"{current_timeline(dsn)}.history"
    if newest != own:
        return newest > own
    return sql("SELECT pg_read_file(%s)", f"pg_wal/{own}", dsn=dsn) != [(ARCHIVE.request("repo-get", f"{folder}/{own}"),)]


def back_up_if_due(stanza: dict[str, Any]) -> None:
    if not stanza["backup"]:
        run("pgbackrest", "stanza-create")
    else:
        try:
            fill_gaps(stanza)
        except CommandError as error:
            # This must not prevent the backup that makes the gap harmless.
            print(error)

    gap = read(wal.GAP)
    if kind := due_type(stanza["backup"], time.time(), current_timeline(), gap):
        print(f"starting a backup of type {kind}")
        run("pgbackrest", "backup", f"--type={kind}")
        print("the backup is complete")

    if gap and gap == read(wal.GAP):
        wal.GAP.unlink()
        print(f"the archive is repaired: the newest backup starts after the gap, which ends with {gap}")


class Schedule:
    """The times of the backups are read from the bucket, so a new primary continues the schedule."""

    def __init__(self) -> None:
        self.next_check = 0.0

    def step(self) -> None:
        if not is_primary():
            self.next_check = 0
        elif time.monotonic() >= self.next_check or wal.GAP.exists():
            owner.require()
            stanza = ARCHIVE.info()
            if stanza["backup"] and has_foreign_timeline(stanza):
                raise Problem("another database has written to the archive, so a restore could return its rows. Change the path in BACKUP_URL")

            back_up_if_due(stanza)
            self.next_check = time.monotonic() + CHECK_INTERVAL
