"""Fills an empty volume with a new database or from a backup. Patroni has no `bootstrap` section, so nothing else does."""

import json
import os
import shutil
import time
from collections.abc import Iterator

import bucket
import copies
import owner
import restore
from bucket import ARCHIVE, SOURCE, Repository
from common import (
    PGDATA,
    VOLUME,
    CommandError,
    derive,
    is_primary,
    progress,
    read,
    run,
    sql,
    write_durably,
)
from psycopg2.extensions import make_dsn
from restore import TEMPORARY

DRAFT = VOLUME / "draft"
# Describes the restore that filled the data directory. Standbys copy it.
RECEIPT = PGDATA / "restore.json"
WHEN = (os.environ.get("RESTORE") or ("latest" if SOURCE.url else "")) if bucket.ENABLED else ""
REQUEST = {"when": WHEN, "source": SOURCE.url}
BUCKET_TIMEOUT = 120


def create_database(shared_settings: object) -> None:
    if PGDATA.exists():
        return
    shutil.rmtree(DRAFT, ignore_errors=True)

    has_backups = bucket.ENABLED and has_database(ARCHIVE)
    if WHEN:
        restore_draft()
    elif has_backups:
        raise CommandError(
            f"the volumes are empty, but {ARCHIVE.url} has a database. If that database is gone for good, restore it with "
            "`POSTGRES_RESTORE=latest ctl up`. To start an empty one, change the path in BACKUP_URL."
        )
    else:
        initialize_draft()

    write_durably(DRAFT / "patroni.dynamic.json", json.dumps(shared_settings))
    copies.MARKER.unlink(missing_ok=True)
    DRAFT.rename(PGDATA)
    run("sync", VOLUME)

    if bucket.ENABLED and not has_backups:
        owner.require()
        run("pgbackrest", "stanza-create", "--no-online")


def has_database(repository: Repository) -> bool:
    """The bucket may be starting at the same time."""
    deadline = time.monotonic() + BUCKET_TIMEOUT
    while True:
        try:
            return bool(repository.info()["db"])
        except CommandError as error:
            if time.monotonic() > deadline:
                raise
            progress(str(error))
            time.sleep(2)


def initialize_draft() -> None:
    progress("creating the database")
    run("initdb", "--data-checksums", "--encoding=UTF8", "--locale-provider=builtin", "--locale=C.UTF-8", DRAFT)
    with restore.temporary_server(DRAFT):
        for statement in ("CREATE ROLE replicator LOGIN REPLICATION", "CREATE ROLE app LOGIN", "CREATE DATABASE app OWNER app"):
            sql(statement, dsn=TEMPORARY)
        set_passwords(TEMPORARY)
    owner.new_identity(DRAFT, is_copy=False)


def restore_draft() -> None:
    """Writes to the bucket only in its last step, so a restore that fails changes nothing there."""
    if SOURCE.url:
        SOURCE.configure()
    source, watch = (SOURCE, None) if SOURCE.url else (ARCHIVE, owner.Watch())
    if not has_database(source):
        raise CommandError(f"{source.url} has no backups; to restore from another path, set POSTGRES_RESTORE_URL")

    progress(f"restoring the database from {source.url}")
    restore.download(source, DRAFT, None if WHEN == "latest" else WHEN)
    with restore.temporary_server(DRAFT, keeps_wal=True):
        for name in ("restore_command", "recovery_target_time", "recovery_target_action"):
            sql(f"ALTER SYSTEM RESET {name}", dsn=TEMPORARY)
        set_passwords(TEMPORARY)
        [(last_commit,)] = sql("SELECT date_trunc('second', pg_last_xact_replay_timestamp())::text", dsn=TEMPORARY)

        is_copy = watch is None or not watch.may_take_over()
        if is_copy:
            print(f"this database is a copy, and does not write to {source.url}")
            disable_subscriptions()

    write_durably(DRAFT / RECEIPT.name, json.dumps({"request": REQUEST, "last_commit": last_commit}))
    identifier = owner.new_identity(DRAFT, is_copy)
    if not is_copy:
        owner.assign(identifier)


def disable_subscriptions() -> None:
    """A copy would consume the changes that a publisher keeps for the original."""
    query = "SELECT datname, quote_ident(subname) FROM pg_subscription JOIN pg_database ON pg_database.oid = subdbid WHERE subenabled"
    for database, name in sql(query, dsn=TEMPORARY):
        print(f"disabling the subscription {name} in {database}")
        sql(f"ALTER SUBSCRIPTION {name} DISABLE", dsn=make_dsn(TEMPORARY, dbname=database))


def set_passwords(dsn: str) -> None:
    """Does not wait for a standby, which may need its new password to connect. A failed statement is not logged."""
    passwords = {"postgres": derive("postgres"), "replicator": derive("replicator"), "app": os.environ["APP_PASSWORD"]}
    options = "-c synchronous_commit=local -c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1"
    for role, password in passwords.items():
        sql(f"ALTER ROLE {role} PASSWORD %s", password, dsn=f"{dsn} options='{options}'")


def forget_restore() -> None:
    """A later request for a restore must not be mistaken for the one that filled this volume."""
    if not WHEN:
        RECEIPT.unlink(missing_ok=True)


def report_restore() -> Iterator[str]:
    if not is_primary():
        return

    receipt = json.loads(read(RECEIPT) or "{}")
    variables = " and ".join(f"POSTGRES_{name}" for name in ("RESTORE", "RESTORE_URL") if os.environ.get(name))
    if receipt.get("request") == REQUEST:
        extent = f", up to the commit of {receipt['last_commit']}" if receipt["last_commit"] else ""
        yield f"The restore is complete{extent}. Run `ctl up` without {variables}, so that it cannot happen again by itself."
    else:
        yield f"Nothing was restored, because the volumes already have a database. Use empty volumes, or run `ctl up` without {variables}."
