"""Brings back a standby that needs WAL which the primary has deleted: from the archive, or else with a new copy of the database."""

import contextlib
import time

import peers
import wal
from api import patroni
from common import is_primary, sql
from psycopg2 import OperationalError

MAX_STALL_SECONDS = 60


def is_streaming() -> bool:
    with contextlib.suppress(OperationalError):
        return bool(sql("SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'"))
    return False


def is_stalled() -> bool:
    """Returns whether fetches are still failing, long after the last progress."""
    with contextlib.suppress(FileNotFoundError):
        failure, request = wal.FETCH_FAILED.stat().st_mtime, wal.REQUESTED.stat().st_mtime
        return time.time() - failure < MAX_STALL_SECONDS < failure - request
    return False


def stop_fetching() -> None:
    for file in (wal.PRIMARY_OLDEST, wal.REQUESTED, wal.FETCH_FAILED):
        file.unlink(missing_ok=True)


def catch_up() -> None:
    if is_streaming() or is_primary():
        stop_fetching()
        return

    primary = f"{peers.dsn(','.join(peers.others()))} target_session_attrs=primary"
    query = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8), min(substr(name, 9)) FROM pg_ls_waldir() WHERE name ~ '^[0-9A-F]{24}$'"
    try:
        [(timeline, oldest)] = sql(query, dsn=primary, connect_timeout=2)
    except OperationalError:
        return

    # Without the primary's history, this standby could replay a former primary's WAL beyond the failover.
    if int(timeline, 16) == 1 or (wal.DIRECTORY / f"{timeline}.history").exists():
        wal.PRIMARY_OLDEST.write_text(oldest)

    if is_stalled():
        print("neither the primary nor the archive provides the WAL that this standby needs; copying the database again")
        patroni("/reinitialize", "POST", {"force": True})
        stop_fetching()
