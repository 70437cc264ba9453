"""PostgreSQL's archive_command and restore_command. They run for each WAL file, so they avoid the slow imports of `db`."""

import os
import shutil
import sys
from pathlib import Path

import bucket
import owner
from common import PGDATA, RUN, VOLUME, CommandError, read, run, write_durably

DIRECTORY = PGDATA / "pg_wal"
NAME_LENGTH = 24
SEGMENT_BYTES = 16 << 20
MIN_BACKLOG_BYTES = 4 * SEGMENT_BYTES

# The newest segment that was dropped instead of archived. The file exists until a later backup is complete.
GAP = VOLUME / "archive-gap"
PUSH_FAILED = RUN / "push-failed"
# The position of the primary's oldest segment. The file exists only while this standby is not streaming.
PRIMARY_OLDEST = RUN / "primary-oldest"
# The highest position that this standby has requested from the archive.
REQUESTED = RUN / "fetch-requested"
FETCH_FAILED = RUN / "fetch-failed"

# pgBackRest takes a backup only if the command mentions it.
ARCHIVE_COMMAND = f"python3 {__file__} push %p # runs pgbackrest"
RESTORE_COMMAND = f"test -e {PRIMARY_OLDEST} && python3 {__file__} fetch %f %p"


def max_retained_bytes() -> int:
    return max(MIN_BACKLOG_BYTES, shutil.disk_usage(VOLUME).total * int(os.environ["MAX_WAL_PERCENT"]) // 100)


def waiting() -> list[Path]:
    return sorted((DIRECTORY / "archive_status").glob("*.ready"))


def limit_backlog() -> None:
    """Gives up the whole backlog, because the WAL after a gap is useless until the next backup."""
    segments = [marker.stem for marker in waiting() if len(marker.stem) == NAME_LENGTH]
    size = len(segments) * SEGMENT_BYTES

    # A bucket that is merely slower than an import may exceed the limit while the disk has room.
    is_over_limit = PUSH_FAILED.exists() and size > max_retained_bytes()
    if is_over_limit or size > max(MIN_BACKLOG_BYTES, shutil.disk_usage(VOLUME).free):
        write_durably(GAP, segments[-1])
        print(f"dropping the unarchived WAL from {segments[0]} to {segments[-1]}, so that it does not fill the disk")


def push(path: Path) -> None:
    """PostgreSQL may delete the file once this returns. It keeps history files, which `fill_gaps` archives later."""
    if path.name > read(GAP):
        limit_backlog()
    if path.name <= read(GAP):
        return

    try:
        owner.require()
        run("pgbackrest", "archive-push", path)
    except owner.NotOwner:
        write_durably(GAP, path.name)
    except CommandError:
        PUSH_FAILED.touch()
        raise
    PUSH_FAILED.unlink(missing_ok=True)


def fetch(name: str, destination: str) -> bool:
    """Fetches only segments that the primary has deleted, so that a failover never waits for the bucket.

    History files come from the primary. One from the archive could lead this standby into another database's timeline.
    """
    position = name[8:]
    if len(name) != NAME_LENGTH or position >= read(PRIMARY_OLDEST):
        return False
    if position > read(REQUESTED):
        REQUESTED.write_text(position)

    try:
        if bucket.ENABLED and owner.is_own():
            run("pgbackrest", "archive-get", name, destination)
            FETCH_FAILED.unlink(missing_ok=True)
            return True
    except CommandError as error:
        print(f"cannot fetch {name} from the archive: {error}")
    FETCH_FAILED.touch()
    return False


if __name__ == "__main__":
    try:
        if sys.argv[1] == "push":
            push(PGDATA / sys.argv[2])
        elif not fetch(sys.argv[2], sys.argv[3]):
            sys.exit(1)
    except CommandError as failure:
        sys.exit(f"error: {failure}")
