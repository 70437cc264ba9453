"""Discards a data directory that pg_rewind or pg_basebackup did not finish. Patroni then copies the database again.

Such a directory is corrupt, but can look valid. Both programs run only when another replica is the primary and has all commits.
"""

import os
import shutil
from pathlib import Path

from common import PGDATA, VOLUME

MARKER, DISCARDED = VOLUME / "copying", VOLUME / "discarded"
PROGRAMS = ("pg_rewind", "pg_basebackup")
WRAPPERS = Path("/tmp/wrappers")
WRAPPER = """#!/bin/sh
case $1 in --help | --version) exec {program} "$@" ;; esac
touch {marker} && sync {volume} || exit
{program} "$@" &
trap 'kill -KILL $!' TERM
wait $! && rm {marker} && exec sync {volume}
mv --no-target-directory {data} {discarded}.$$
rm -rf {discarded}.*
exit 1
"""


def discard_unfinished() -> None:
    if MARKER.exists() and PGDATA.exists():
        print("discarding an unfinished copy of the database")
        shutil.rmtree(PGDATA)
    for directory in VOLUME.glob(f"{DISCARDED.name}.*"):
        shutil.rmtree(directory)


def guarded_path() -> str:
    """Returns a PATH in which both programs record whether they have finished."""
    WRAPPERS.mkdir(exist_ok=True)
    for name in PROGRAMS:
        (WRAPPERS / name).write_text(WRAPPER.format(program=shutil.which(name), marker=MARKER, volume=VOLUME, data=PGDATA, discarded=DISCARDED))
        (WRAPPERS / name).chmod(0o700)
    return f"{WRAPPERS}:{os.environ['PATH']}"
