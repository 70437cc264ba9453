"""Restores backups into a temporary server."""

import contextlib
import datetime
import os
import signal
import subprocess
import tempfile
import uuid
from collections.abc import Iterator
from pathlib import Path

import backups
import bucket
import owner
from bucket import ARCHIVE, Repository
from common import LOCAL, RUN, CommandError, derive, is_primary, run, sql, wait_until
from psycopg2.extensions import make_dsn

TEMPORARY = f"{LOCAL} port=5433"
LIVE = f"{LOCAL} host=postgres"
ARCHIVE_TIMEOUT = 120


def download(source: Repository, directory: Path, time: str | None, *flags: str) -> None:
    """Prepares a data directory that recovers up to `time`, or else to the end of the archive."""
    target = ["--type=time", f"--target={time}", "--target-action=promote"] if time else []
    command = ["pgbackrest", "restore", f"--config={source.config}", f"--pg1-path={directory}", "--process-max=4", "--log-level-console=info", *target, *flags]
    if subprocess.call(command) != 0:
        raise CommandError("pgBackRest cannot restore the backup")


@contextlib.contextmanager
def temporary_server(directory: Path, keeps_wal: bool = False) -> Iterator[None]:
    """Runs PostgreSQL without network clients or subscriptions, from the end of its recovery to the end of the block."""
    (RUN / "hba.conf").write_text("local all all trust\n")
    settings = {
        "port": 5433, "listen_addresses": "", "hba_file": RUN / "hba.conf", "ident_file": "/dev/null", "shared_buffers": "128MB",
        "synchronous_standby_names": "", "max_logical_replication_workers": 0,
        # The backup has the original's archive_command. Without one, the new WAL waits for the replica's own server.
        "archive_mode": "on" if keeps_wal else "off", "archive_command": "",
        # A hot standby pauses for good if the WAL raises max_connections.
        "hot_standby": "off",
    }
    command = ["postgres", "-D", str(directory), *(f"--{name}={value}" for name, value in settings.items())]
    with subprocess.Popen(command, env=os.environ | {"PGBACKREST_PG1_PATH": str(directory)}) as server:
        try:
            wait_until(lambda: server.poll() is not None or (accepts_connections(directory) and is_primary(TEMPORARY)))
            if server.poll() is not None:
                raise CommandError("PostgreSQL did not start; its log above has the cause")
            yield
        finally:
            server.send_signal(signal.SIGINT)


def accepts_connections(directory: Path) -> bool:
    """A connection attempt would log a misleading FATAL."""
    with contextlib.suppress(FileNotFoundError):
        return "ready" in (directory / "postmaster.pid").read_text()
    return False


def resolve_time(when: str) -> datetime.datetime:
    expression = "now() + %s::interval" if when.lower().endswith("ago") else "%s::timestamptz"
    [(time, now)] = sql(f"SELECT {expression}, now()", when, dsn=LIVE)
    if time > now:
        raise CommandError(f"{time} is in the future")
    ends = [datetime.datetime.fromtimestamp(backup["timestamp"]["stop"] + 1, datetime.UTC) for backup in ARCHIVE.info()["backup"]]
    if not ends or time < min(ends):
        raise CommandError(f"the earliest time that can be restored is {min(ends)}" if ends else "there is no backup yet")
    return datetime.datetime.fromtimestamp(time.timestamp(), datetime.UTC)


def flush_archive() -> None:
    """Recovery stops at the first commit after its target, so the archive needs one."""
    sql("SELECT pg_current_xact_id()", dsn=LIVE)
    [(segment,)] = sql("SELECT pg_walfile_name(pg_switch_wal() - 1)", dsn=LIVE)
    print("waiting for the newest WAL to be archived")
    if not wait_until(lambda: sql("SELECT FROM pg_stat_archiver WHERE last_archived_wal >= %s", segment, dsn=LIVE), ARCHIVE_TIMEOUT):
        print("the archive is stalled, so only earlier times can be restored")


def connect() -> None:
    if "ROADSTEAD_REPLICA" in os.environ:
        raise CommandError("run this in its own task: ctl task run PROJECT-postgres-restore --wait -- db ...")
    if not bucket.ENABLED:
        raise CommandError("a preview has no backups")
    os.environ["PGPASSWORD"] = derive("postgres")
    ARCHIVE.configure()

    if sql("SELECT WHERE pg_read_file(%s, true) <> ''", str(owner.READ_ONLY), dsn=LIVE):
        raise owner.NotOwner(owner.current())


@contextlib.contextmanager
def restored(time: str | None, *flags: str) -> Iterator[None]:
    flush_archive()
    with tempfile.TemporaryDirectory() as directory:
        download(ARCHIVE, Path(directory), time, *flags)
        with temporary_server(Path(directory)):
            yield


def drill() -> None:
    """Restores as after a disaster. Only a row that was just written proves that the result is this database, and is complete."""
    if not bucket.ENABLED:
        print("a preview has no backups")
        return
    connect()
    time, token = resolve_time("now"), uuid.uuid4().hex

    table = "CREATE TABLE IF NOT EXISTS restore_drills (token text PRIMARY KEY, started timestamptz DEFAULT now())"
    sql(f"{table}; DELETE FROM restore_drills WHERE started < now() - interval '7 days'; INSERT INTO restore_drills VALUES (%s)", token, dsn=LIVE)

    with restored(None):
        if not sql(f"{table}; SELECT FROM restore_drills WHERE token = %s", token, dsn=TEMPORARY):
            raise CommandError(
                "the restored database lacks the row that the drill has just written: the archive is stalled, has a gap, or has another "
                "database's history; see `ctl status`"
            )
        print("checking all tables and indexes")
        run("pg_amcheck", "--all", "--install-missing", "--heapallindexed", f"--maintenance-db={TEMPORARY}")
    print(f"the drill passed: the state of {time:%F %T} UTC was restored and checked")


def copy_back(when: str, database: str, tables: list[str]) -> None:
    connect()
    time = resolve_time(when)
    flags = [f"--target-timeline={int(backups.current_timeline(LIVE), 16)}"] if backups.has_foreign_timeline(ARCHIVE.info(), LIVE) else []

    with restored(f"{time:%F %T.%f}+00", *flags):
        print("copying the data to the live server")
        if tables:
            copy(database, database, [f"--table-and-children={table}" for table in tables])
            result = f"restored {', '.join(tables)} in {database}"
        else:
            result = f"restored {database} as the database {copy_database(database, f'{database[:40]}_{time:%Y%m%d_%H%M%S}')}"
    print(f"{result}, as of {time:%F %T} UTC")


def copy_database(source: str, name: str) -> str:
    [(role,)] = sql("SELECT pg_get_userbyid(datdba) FROM pg_database WHERE datname = current_database()", dsn=make_dsn(TEMPORARY, dbname=source))
    run("createdb", f"--maintenance-db={LIVE}", f"--owner={role}", "--template=template0", "--", name)
    try:
        copy(source, name, [])
    except CommandError:
        run("dropdb", f"--maintenance-db={LIVE}", "--", name)
        raise
    return name


def copy(source: str, destination: str, flags: list[str]) -> None:
    """Uses one transaction, so a failure changes nothing."""
    command = ["pg_dump", "--format=custom", "--compress=0", "--no-subscriptions", "--strict-names", *flags, make_dsn(TEMPORARY, dbname=source)]
    with subprocess.Popen(command, stdout=subprocess.PIPE) as dump:
        status = subprocess.call(["pg_restore", "--single-transaction", f"--dbname={make_dsn(LIVE, dbname=destination)}"], stdin=dump.stdout)
    if status != 0 or dump.returncode != 0:
        raise CommandError("the copy failed, and nothing was changed; the cause is above")
