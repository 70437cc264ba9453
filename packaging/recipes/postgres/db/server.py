"""Runs one replica: etcd, Patroni, and the primary's background work."""

import contextlib
import json
import os
import signal
import subprocess
import sys
import time
from pathlib import Path

import backups
import bucket
import copies
import creation
import disk
import membership
import monitor
import owner
import peers
import standby
import wal
import yaml
from api import patroni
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
HANDOVER_TIMEOUT = 10
LAST_UPLOAD_TIMEOUT = 15


def start_patroni() -> subprocess.Popen[bytes]:
    def login(name: str) -> dict[str, str]:
        return {"username": name, "password": derive(name)}

    host, path = os.environ["ROADSTEAD_REPLICA_HOST"], os.environ["PATRONICTL_CONFIG_FILE"]
    archive = {
        "archive_mode": "on" if bucket.ENABLED else "off",
        "archive_command": wal.ARCHIVE_COMMAND,
        "max_slot_wal_keep_size": f"{wal.max_retained_bytes() >> 20}MB",
    }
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
            "recovery_conf": {"restore_command": wal.RESTORE_COMMAND},
        },
    }))
    # The PID in a file from an earlier container may belong to another process here.
    (PGDATA / "postmaster.pid").unlink(missing_ok=True)
    log = subprocess.Popen(["grep", "--text", "--line-buffered", "-v", "INFO: no action"], stdin=subprocess.PIPE)
    return subprocess.Popen(["patroni", path], env=os.environ | {"PATH": copies.guarded_path()}, stderr=log.stdin)


def has_caught_up() -> bool:
    with contextlib.suppress(OSError):
        status = json.loads(patroni("/read-only?lag=16MB"))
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
            creation.set_passwords(LOCAL)
            self.has_set_passwords = True
        # Once both standbys have caught up, every commit needs one of them. Until then, the database must work alone.
        current = json.loads(patroni("/config"))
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
    owner.store_identity()
    creation.forget_restore()

    if bucket.ENABLED:
        bucket.ARCHIVE.configure()
        owner.READ_ONLY.touch()
        monitor.repeat("The heartbeat", owner.send_heartbeat, owner.HEARTBEAT_INTERVAL)
    peers.announce()
    start_checks()

    if disk.must_stop():
        disk.wait_for_room()
    while True:
        processes = [membership.start(lambda: creation.create_database(SHARED))]
        try:
            run_until_disk_is_full(processes)
        except BaseException as error:
            # etcd exits at its first failed write.
            if not isinstance(error, CommandError) or disk.has_room(disk.MIN_FREE_BYTES):
                stop(processes)
                raise
            print(error)
        stop_without_writing(processes)
        disk.wait_for_room()


def is_running(processes: list[subprocess.Popen[bytes]]) -> bool:
    peers.require_current()
    for process in processes:
        if process.poll() is not None:
            raise CommandError(f"{'etcd' if process is processes[0] else 'Patroni'} exited with code {process.returncode}")
    return True


def start_checks() -> None:
    monitor.repeat("The disk check", disk.warnings)
    monitor.repeat("Catching up", standby.catch_up)
    monitor.repeat_while_serving("The database check", monitor.Database().step)
    monitor.repeat_while_serving("Applying the settings", Configuration().step)
    if creation.WHEN:
        monitor.repeat_while_serving("The restore check", creation.report_restore)
    if bucket.ENABLED:
        monitor.repeat_while_serving("The backup", backups.Schedule().step)


def run_until_disk_is_full(processes: list[subprocess.Popen[bytes]]) -> None:
    progress("waiting for a majority of the replicas")
    wait_until(lambda: is_running(processes) and membership.become_voter())
    backups.push_leftovers()
    processes.append(start_patroni())
    progress("waiting to become the primary, or to catch up with it")

    # If the other replicas did not take over, stopping again at once would leave the database without a primary.
    earliest_stop = time.monotonic() + (0 if disk.has_room(disk.MIN_FREE_BYTES) else disk.FAILOVER_TIMEOUT)
    while is_running(processes) and not (disk.must_stop() and time.monotonic() >= earliest_stop):
        if STARTING.exists() and has_caught_up():
            STARTING.unlink()
        time.sleep(1)


def stop_without_writing(processes: list[subprocess.Popen[bytes]]) -> None:
    """On a full disk, the shutdown's checkpoint fails, and Patroni may have no etcd in which to give up the primary role."""
    progress("the disk is full; stopping PostgreSQL")
    disk.FULL.touch()
    for process in reversed(processes):
        process.kill()
        process.wait()
    for program in copies.PROGRAMS:
        subprocess.call(["pkill", "--signal", "KILL", "--exact", program])

    # SIGQUIT is PostgreSQL's immediate shutdown. The lock must outlast its last process.
    wait_until(lambda: subprocess.call(["pkill", "--signal", "QUIT", "--exact", "postgres"]) == 1)
    wait_until(membership.release_primary_lock, HANDOVER_TIMEOUT)
    copies.discard_unfinished()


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
                subprocess.call(["pkill", "--signal", "KILL", "--full", f"^(pgbackrest|python3 {wal.__file__} push) "])
            time.sleep(0.1)
