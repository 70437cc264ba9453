"""Finds the problems that `ctl status` lists as this replica's warnings."""

import collections
import os
import shutil
import threading
import time
from collections.abc import Callable, Iterator

from common import VOLUME, WARNINGS, sql

INTERVAL = 5
MAX_LAG_SECONDS = 30
MAX_ARCHIVE_SECONDS = 60


def repeat(title: str, step: Callable[[], Iterator[str] | None]) -> None:
    """Runs `step` in the background. Its results, or its error, are warnings until its next run."""

    def loop() -> None:
        path, before = WARNINGS / title, ""
        while True:
            try:
                text = "\n".join(step() or [])
            except Exception as error:  # noqa: BLE001 - the next run may succeed
                text = f"{title} failed: {' '.join(str(error).split()):.300}".rstrip(".") + "."
            if text != before:
                path.write_text(text)
                print(text or f"{title} has no more warnings")
            before = text
            time.sleep(INTERVAL)

    threading.Thread(target=loop, daemon=True).start()


def disk() -> Iterator[str]:
    usage = shutil.disk_usage(VOLUME)
    percent = 100 * usage.used // (usage.used + usage.free)
    if percent >= int(os.environ["MAX_DISK_PERCENT"]):
        yield f"The database's disk is {percent}% full. PostgreSQL stops when it is full."


class Database:
    def __init__(self) -> None:
        # The primary's recent WAL positions, oldest first.
        self.positions: collections.deque[str] = collections.deque(maxlen=MAX_LAG_SECONDS // INTERVAL + 1)

    def step(self) -> Iterator[str]:
        [(position,)] = sql("SELECT CASE WHEN NOT pg_is_in_recovery() THEN pg_current_wal_flush_lsn() END")
        if position is None:
            self.positions.clear()
            if not sql("SELECT FROM pg_stat_wal_receiver WHERE status = 'streaming'"):
                yield "This standby receives no WAL from a primary. Its log has the cause."
            return
        if os.environ.get("RESTORE"):
            yield "The restore is complete. Run `ctl up` without POSTGRES_RESTORE, so that it cannot happen again by itself."
        self.positions.append(position)
        if len(self.positions) == self.positions.maxlen:
            standbys = "SELECT application_name FROM pg_stat_replication WHERE usename = 'replicator' AND replay_lsn < %s"
            for (name,) in sql(standbys, self.positions[0]):
                yield f"The standby {name} is more than {MAX_LAG_SECONDS} s behind."
        waiting = "SELECT min(modification) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready$' HAVING min(modification) < now() - %s::interval"
        for (since,) in sql(waiting, f"{MAX_ARCHIVE_SECONDS} s"):
            yield f"The WAL archive has been stalled since {since:%F %R %Z}, so newer commits have no backup and the disk fills. Check the bucket."
        for (name,) in sql("SELECT name FROM pg_settings WHERE pending_restart"):
            yield f"The new value of {name} needs a restart: run `ctl service update postgres --force-new-deployment`."
