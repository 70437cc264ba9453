"""Configures pgBackRest, and takes base backups on the primary."""

import contextlib
import json
import os
import socket
import subprocess
import time
import urllib.parse
from pathlib import Path
from typing import Any

from common import PGDATA, RUN, CommandError, is_primary, progress, run, sql

ENABLED = not os.environ.get("PREVIEW")
TLS_PROXY_PORT = 8443
WAL_NAME_LENGTH = 24


def configure() -> None:
    url = urllib.parse.urlsplit(os.environ["BACKUP_URL"])
    bucket, _, path = url.path.strip("/").partition("/")
    if url.scheme not in ("http", "https") or not url.hostname or not bucket:
        raise CommandError("BACKUP_URL must look like https://HOST/BUCKET/PATH")
    options = {
        "repo1-type": "s3",
        "repo1-s3-endpoint": url.hostname,
        "repo1-storage-port": url.port or 443,
        "repo1-s3-uri-style": "path",
        "repo1-s3-bucket": bucket,
        "repo1-path": f"/{path}",
        "repo1-s3-region": os.environ["BACKUP_REGION"],
        "repo1-s3-key": os.environ["BACKUP_ACCESS_KEY"],
        "repo1-s3-key-secret": os.environ["BACKUP_SECRET_KEY"],
        "repo1-retention-full-type": "time",
        "repo1-retention-full": int(os.environ["BACKUP_RETENTION_DAYS"]),
        "repo1-bundle": "y",
        "compress-type": "zst",
        "start-fast": "y",
        "io-timeout": 20,
        "log-level-file": "off",
        "lock-path": RUN,
        "spool-path": RUN,
    }
    if url.scheme == "http":
        start_tls_proxy(f"{url.hostname}:{url.port or 80}")
        options |= {"repo1-s3-endpoint": "127.0.0.1", "repo1-storage-port": TLS_PROXY_PORT, "repo1-storage-verify-tls": "n"}
    lines = ["[global]", *(f"{name}={value}" for name, value in options.items()), "[db]", f"pg1-path={PGDATA}", ""]
    Path(os.environ["PGBACKREST_CONFIG"]).write_text("\n".join(lines))


def start_tls_proxy(address: str) -> None:
    """This version of pgBackRest speaks only HTTPS."""
    pem = RUN / "proxy.pem"
    pem.write_text(run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost", "-keyout", "-"))
    listen = f"OPENSSL-LISTEN:{TLS_PROXY_PORT},bind=127.0.0.1,fork,reuseaddr,nodelay,verify=0,cert={pem}"
    subprocess.Popen(["socat", "-T60", "-b65536", listen, f"TCP4:{address},nodelay,connect-timeout=5"], stderr=subprocess.DEVNULL)


def info() -> dict[str, Any]:
    # pgBackRest would retry for a long time, and behind the TLS proxy it cannot name the cause.
    url = urllib.parse.urlsplit(os.environ["BACKUP_URL"])
    try:
        socket.create_connection((url.hostname, url.port or socket.getservbyname(url.scheme)), timeout=5).close()
    except OSError as error:
        raise CommandError(f"cannot connect to the bucket at {url.netloc}: {error.strerror or error}") from error
    stanza: dict[str, Any] = json.loads(run("pgbackrest", "info", "--output=json"))[0]
    status = stanza["repo"][0]["status"]
    # The lower codes stand for a repository that is merely empty.
    if status["code"] > 3:
        raise CommandError(f"cannot read {os.environ['BACKUP_URL']}: {status['message'].splitlines()[0]}")
    return stanza


def due_type(backups: list[dict[str, Any]], now: float, timeline: str) -> str | None:
    """A new primary takes a backup at once, so that a restore of the present needs no WAL from the former one."""

    def hours_since(*types: str) -> float:
        return (now - max((float(backup["timestamp"]["stop"]) for backup in backups if backup["type"] in types), default=0)) / 3600

    if hours_since("full") >= float(os.environ["FULL_BACKUP_HOURS"]):
        return "full"
    is_old = hours_since("full", "diff") >= float(os.environ["DIFFERENTIAL_BACKUP_HOURS"])
    return "diff" if is_old or not backups[-1]["archive"]["stop"].startswith(timeline) else None


def push_leftovers() -> None:
    """Archives the WAL that this replica could not archive as the primary. As a standby, it would delete that WAL."""
    waiting = sorted((PGDATA / "pg_wal/archive_status").glob("*.ready"))
    if ENABLED and waiting and int(os.environ["REPLICAS"]) > 1:
        progress("archiving the WAL of the last run")
        with contextlib.suppress(CommandError):
            info()
            for marker in waiting:
                run("pgbackrest", "archive-push", PGDATA / "pg_wal" / marker.stem)
                marker.rename(marker.with_suffix(".done"))


def fill_gaps(stanza: dict[str, Any]) -> None:
    """Archives the WAL that this replica received as a standby, if the former primary did not."""
    archive, oldest = stanza["archive"][-1]["id"], stanza["backup"][0]["archive"]["start"]
    names = [path.stem for path in (PGDATA / "pg_wal/archive_status").glob("*.done")]
    names = [name for name in names if name.endswith(".history") or (len(name) == WAL_NAME_LENGTH and name >= oldest)]
    folders = {name[:16] if len(name) == WAL_NAME_LENGTH else "" for name in names}
    listings = (run("pgbackrest", "repo-ls", f"archive/db/{archive}/{folder}".rstrip("/")) for folder in folders)
    archived = {file.split("-")[0] for listing in listings for file in listing.split()}
    for name in sorted(set(names) - archived):
        print(f"archiving {name}, which the bucket lacks")
        run("pgbackrest", "archive-push", PGDATA / "pg_wal" / name)


class Schedule:
    """The times of the backups are read from the bucket, so a new primary continues the schedule."""

    def __init__(self) -> None:
        self.next_check = 0.0

    def step(self) -> None:
        if not is_primary():
            self.next_check = 0
        elif time.monotonic() >= self.next_check:
            stanza = info()
            if not stanza["backup"]:
                run("pgbackrest", "stanza-create")
            [(timeline,)] = sql("SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)")
            try:
                if stanza["backup"]:
                    fill_gaps(stanza)
            except CommandError as error:
                # This must not prevent the backup that makes the gap harmless.
                print(error)
            if kind := due_type(stanza["backup"], time.time(), timeline):
                print(f"starting a backup of type {kind}")
                run("pgbackrest", "backup", f"--type={kind}")
                print("the backup is complete")
            self.next_check = time.monotonic() + 60
