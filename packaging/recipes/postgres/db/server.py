"""Runs one replica: etcd, Patroni, and the primary's background work."""

import base64
import contextlib
import json
import os
import shutil
import signal
import subprocess
import sys
import time
import urllib.request
from pathlib import Path
from typing import Any

import backups
import copies
import membership
import monitor
import peers
import restore
import yaml
from common import (
    LOCAL,
    PGDATA,
    RUN,
    STARTING,
    VOLUME,
    CommandError,
    derive,
    is_primary,
    progress,
    run,
    sql,
    wait_until,
)
from psycopg2 import Error as DatabaseError

SETTINGS = yaml.safe_load((Path(__file__).parent / "patroni.yaml").read_text())
SHARED = SETTINGS.pop("shared")
BUCKET_TIMEOUT = 120
LAST_UPLOAD_TIMEOUT = 15


def create_database() -> None:
    """Patroni has no `bootstrap` section, so only this function can start from nothing or from a backup."""
    if PGDATA.exists():
        return
    draft, when = VOLUME / "draft", os.environ.get("RESTORE") if backups.ENABLED else None
    shutil.rmtree(draft, ignore_errors=True)
    has_backups = backups.ENABLED and bucket_has_database()
    if when:
        progress(f"restoring the database from {os.environ['BACKUP_URL']}")
        restore.download(draft, None if when == "latest" else when)
    elif has_backups:
        raise CommandError(
            f"the volumes are empty, but {os.environ['BACKUP_URL']} has a database. If that database is gone for good, restore it with "
            "`POSTGRES_RESTORE=latest ctl up`. To start an empty one, change the path in BACKUP_URL."
        )
    else:
        progress("creating the database")
        run("initdb", "--data-checksums", "--encoding=UTF8", "--locale-provider=builtin", "--locale=C.UTF-8", draft)
    with restore.temporary_server(draft, archives=bool(when)):
        if when:
            statements = [f"ALTER SYSTEM RESET {name}" for name in ("restore_command", "recovery_target_time", "recovery_target_action")]
        else:
            statements = ["CREATE ROLE replicator LOGIN REPLICATION", "CREATE ROLE app LOGIN", "CREATE DATABASE app OWNER app"]
        for statement in statements:
            sql(statement, dsn=restore.TEMPORARY)
        set_passwords(restore.TEMPORARY)
    (draft / "patroni.dynamic.json").write_text(json.dumps(SHARED))
    run("sync", draft / "patroni.dynamic.json", draft)
    copies.MARKER.unlink(missing_ok=True)
    draft.rename(PGDATA)
    run("sync", VOLUME)
    if backups.ENABLED and not when:
        run("pgbackrest", "stanza-create", "--no-online")


def bucket_has_database() -> bool:
    """The bucket may be starting at the same time."""
    deadline = time.monotonic() + BUCKET_TIMEOUT
    while True:
        try:
            return bool(backups.info()["db"])
        except CommandError as error:
            if time.monotonic() > deadline:
                raise
            progress(str(error))
            time.sleep(2)


def set_passwords(dsn: str) -> None:
    """Does not wait for a standby, which may need its new password to connect. A failed statement is not logged."""
    passwords = {"postgres": derive("postgres"), "replicator": derive("replicator"), "app": os.environ["APP_PASSWORD"]}
    options = "-c synchronous_commit=local -c log_statement=none -c log_min_error_statement=panic -c log_min_duration_statement=-1"
    for role, password in passwords.items():
        sql(f"ALTER ROLE {role} PASSWORD %s", password, dsn=f"{dsn} options='{options}'")


def start_patroni() -> subprocess.Popen[bytes]:
    def login(name: str) -> dict[str, str]:
        return {"username": name, "password": derive(name)}

    host, path = os.environ["ROADSTEAD_REPLICA_HOST"], os.environ["PATRONICTL_CONFIG_FILE"]
    archive = {"archive_mode": "on" if backups.ENABLED else "off", "archive_command": "pgbackrest archive-push %p"}
    Path(path).write_text(yaml.safe_dump(SETTINGS | {
        "scope": "postgres",
        "name": os.environ["ROADSTEAD_REPLICA_NAME"],
        "etcd3": {"hosts": membership.LOCAL_ADDRESS, "use_proxies": True},
        "restapi": {"listen": "0.0.0.0:8008", "connect_address": f"{host}:8008", "authentication": login("patroni")},
        "postgresql": SETTINGS["postgresql"] | {
            "listen": "0.0.0.0:5432",
            "connect_address": f"{host}:5432",
            "data_dir": str(PGDATA),
            "pgpass": str(RUN / "pgpass"),
            "use_unix_socket": True,
            "use_unix_socket_repl": True,
            "authentication": {"superuser": login("postgres"), "replication": login("replicator")},
            "parameters": archive | SETTINGS["postgresql"]["parameters"],
        },
    }))
    # The PID in a file from an earlier container may belong to another process here.
    (PGDATA / "postmaster.pid").unlink(missing_ok=True)
    log = subprocess.Popen(["grep", "--text", "--line-buffered", "-v", "INFO: no action"], stdin=subprocess.PIPE)
    return subprocess.Popen(["patroni", path], env=os.environ | {"PATH": copies.guarded_path()}, stderr=log.stdin)


def patroni(path: str, method: str = "GET", body: object = None) -> Any:
    headers = {"Authorization": "Basic " + base64.b64encode(f"patroni:{derive('patroni')}".encode()).decode()}
    request = urllib.request.Request(f"http://127.0.0.1:8008{path}", json.dumps(body).encode() if body else None, headers, method=method)
    with urllib.request.urlopen(request, timeout=10) as response:
        return json.load(response)


def has_caught_up() -> bool:
    with contextlib.suppress(OSError):
        status = patroni("/read-only?lag=16MB")
        return bool(status["role"] == "primary" or status.get("replication_state") == "streaming")
    return False


class Configuration:
    """Applies this revision's passwords and shared settings while this replica is the primary."""

    def __init__(self) -> None:
        self.has_set_passwords = False

    def step(self) -> None:
        if not is_primary():
            self.has_set_passwords = False
            return
        if not self.has_set_passwords:
            set_passwords(LOCAL)
            self.has_set_passwords = True
        # Once both standbys have caught up, every commit needs one of them. Until then, the database must work alone.
        current = patroni("/config")
        standbys = len(sql("SELECT FROM pg_stat_replication WHERE sync_state = 'quorum'"))
        if standbys == 0 and membership.is_alone():
            # Ending only the strict mode would leave PostgreSQL waiting for a standby.
            desired = SHARED | {"synchronous_mode": False}
        else:
            desired = SHARED | {"synchronous_mode_strict": standbys >= 2 or current.get("synchronous_mode_strict", False)}
        if current.get("pause"):
            desired["pause"] = True
        if current != desired:
            patroni("/config", "PUT", desired)


def check_version() -> None:
    file = PGDATA / "PG_VERSION"
    installed = run("postgres", "--version").split()[2].split(".")[0]
    if file.exists() and (stored := file.read_text().strip()) != installed:
        raise CommandError(f"the data is from PostgreSQL {stored}, and the image has {installed}; a major upgrade needs a new database")


def check_name() -> None:
    """etcd and Patroni store the replicas' names."""
    file, name = VOLUME / "name", os.environ["ROADSTEAD_REPLICA_HOST"]
    stored = file.read_text() if file.exists() else ""
    if not stored:
        file.write_text(name)
    elif stored != name:
        raise CommandError(f"this volume belongs to {stored}, not {name}; give the service its earlier name again")


def serve() -> None:
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(0))
    progress("starting")
    copies.discard_unfinished()
    check_version()
    check_name()
    if backups.ENABLED:
        backups.configure()
    processes = [membership.start(create_database)]

    def is_running() -> bool:
        peers.require_current()
        for process in processes:
            if process.poll() is not None:
                raise CommandError(f"{'etcd' if process is processes[0] else 'Patroni'} exited with code {process.returncode}")
        return True

    try:
        progress("waiting for a majority of the replicas")
        wait_until(lambda: is_running() and membership.become_voter())
        backups.push_leftovers()
        processes.append(start_patroni())
        progress("waiting to become the primary, or to catch up with it; if the log reports removed WAL, use `patronictl reinit`")
        wait_until(lambda: is_running() and has_caught_up())
        monitor.repeat("The disk check", monitor.disk)
        monitor.repeat("The database check", monitor.Database().step)
        monitor.repeat("Applying the settings", Configuration().step)
        if backups.ENABLED:
            monitor.repeat("The backup", backups.Schedule().step)
        STARTING.unlink()
        wait_until(lambda: not is_running())
    finally:
        stop(processes)


def stop(processes: list[subprocess.Popen[bytes]]) -> None:
    """Patroni hands the primary role to a standby as it stops, for which it needs etcd."""
    signal.signal(signal.SIGTERM, signal.SIG_IGN)
    # Writes continue during this checkpoint, which shortens the one of the shutdown.
    with contextlib.suppress(DatabaseError):
        sql("CHECKPOINT", dsn=f"{LOCAL} options='-c statement_timeout=60s'")
    deadline = time.monotonic() + LAST_UPLOAD_TIMEOUT
    for process in reversed(processes):
        process.terminate()
        while process.poll() is None:
            if time.monotonic() > deadline:
                # PostgreSQL would wait for an unreachable bucket. The next primary archives the remaining WAL.
                subprocess.call(["pkill", "--signal", "KILL", "--exact", "pgbackrest"])
            time.sleep(0.1)
