"""Finds the problems that `ctl status` lists as this replica's warnings.

Each line is one cause. Only its digits may vary, because other wording counts as a new cause.
"""

import collections
import threading
import time
from collections.abc import Callable, Iterable, Iterator

import owner
import wal
from common import STARTING, WARNINGS, Problem, sql

Step = Callable[[], Iterable[str] | None]

INTERVAL = 5
MAX_LAG_SECONDS = 30
MAX_ARCHIVE_SECONDS = 60


def repeat(title: str, step: Step, interval: int = INTERVAL) -> None:
    """Runs `step` in the background. Its results, or its error, are warnings until its next run."""

    def loop() -> None:
        path, before = WARNINGS / title, ""
        while True:
            try:
                warning = log = "\n".join(step() or [])
            except Exception as error:  # noqa: BLE001 - the next run may succeed
                warning = f"{title} failed: {error.summary if isinstance(error, Problem) else 'the log has the cause'}."
                log = f"{title} failed: {' '.join(str(error).split()):.1000}"

            if log != before:
                path.write_text(warning)
                print(log or f"{title} has no more warnings")
            before = log
            time.sleep(interval)

    threading.Thread(target=loop, daemon=True).start()


def repeat_while_serving(title: str, step: Step) -> None:
    repeat(title, lambda: None if STARTING.exists() else step())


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
        if wal.GAP.exists() and not owner.is_foreign():
            yield "The archive has a gap: WAL was dropped to protect the disk. Newer commits cannot be restored until the next backup."
        self.positions.append(position)
        if len(self.positions) == self.positions.maxlen:
            standbys = "SELECT application_name FROM pg_stat_replication WHERE usename = 'replicator' AND replay_lsn < %s"
            for (name,) in sql(standbys, self.positions[0]):
                yield f"The standby {name} is more than {MAX_LAG_SECONDS} s behind."
        waiting = "SELECT min(modification) FROM pg_ls_archive_statusdir() WHERE name ~ 'ready$' HAVING min(modification) < now() - %s::interval"
        for (since,) in sql(waiting, f"{MAX_ARCHIVE_SECONDS} s"):
            yield f"The WAL archive has been stalled since {since:%F %R %Z}, so newer commits have no backup. Check the bucket."
        for (name,) in sql("SELECT name FROM pg_settings WHERE pending_restart"):
            yield f"The new value of {name} needs a restart: run `ctl service update postgres --force-new-deployment`."
