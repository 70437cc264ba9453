"""Configures pgBackRest for a bucket, and reads and writes small files there."""

import json
import os
import socket
import subprocess
import urllib.parse
from pathlib import Path
from typing import Any

from common import PGDATA, RUN, CommandError, Problem, run

ENABLED = not os.environ.get("PREVIEW")
REQUEST_TIMEOUT = 15


class Repository:
    """The path in the setting PREFIX_URL. Its other settings default to those of the backups."""

    def __init__(self, prefix: str, config: Path, proxy_port: int) -> None:
        self.prefix, self.config, self.proxy_port = prefix, config, proxy_port
        self.url = os.environ.get(f"{prefix}_URL", "")

    def setting(self, name: str) -> str:
        return os.environ.get(f"{self.prefix}_{name}") or os.environ[f"BACKUP_{name}"]

    def configure(self) -> None:
        url = urllib.parse.urlsplit(self.url)
        bucket, _, path = url.path.strip("/").partition("/")
        if url.scheme not in ("http", "https") or not url.hostname or not bucket:
            raise CommandError(f"{self.prefix}_URL must look like https://HOST/BUCKET/PATH")

        options = {
            "repo1-type": "s3",
            "repo1-s3-endpoint": url.hostname,
            "repo1-storage-port": url.port or 443,
            "repo1-s3-uri-style": "path",
            "repo1-s3-bucket": bucket,
            "repo1-path": f"/{path}",
            "repo1-s3-region": self.setting("REGION"),
            "repo1-s3-key": self.setting("ACCESS_KEY"),
            "repo1-s3-key-secret": self.setting("SECRET_KEY"),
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
            start_tls_proxy(self.proxy_port, f"{url.hostname}:{url.port or 80}")
            options |= {"repo1-s3-endpoint": "127.0.0.1", "repo1-storage-port": self.proxy_port, "repo1-storage-verify-tls": "n"}

        lines = ["[global]", *(f"{name}={value}" for name, value in options.items()), "[db]", f"pg1-path={PGDATA}", ""]
        self.config.write_text("\n".join(lines))

    def require_reachable(self) -> None:
        """pgBackRest would retry for a long time, and behind the TLS proxy it cannot name the cause."""
        url = urllib.parse.urlsplit(self.url)
        try:
            socket.create_connection((url.hostname, url.port or socket.getservbyname(url.scheme)), timeout=5).close()
        except OSError as error:
            raise Problem(f"cannot connect to the bucket at {url.netloc}", error.strerror or str(error)) from error

    def info(self) -> dict[str, Any]:
        self.require_reachable()
        stanza: dict[str, Any] = json.loads(run("pgbackrest", f"--config={self.config}", "info", "--output=json"))[0]
        status = stanza["repo"][0]["status"]
        # The lower codes stand for a repository that is merely empty.
        if status["code"] > 3:
            raise Problem(f"cannot access {self.url}", status["message"].splitlines()[0])
        return stanza

    def read(self, name: str) -> str:
        """Returns an empty string only if the bucket confirms that the file is missing."""
        return self.request("repo-get", "--raw", "--ignore-missing", name)

    def write(self, name: str, text: str) -> None:
        self.request("repo-put", "--raw", name, text=text)

    def request(self, *arguments: str, text: str = "") -> str:
        self.require_reachable()
        command = ["pgbackrest", f"--config={self.config}", *arguments]
        try:
            result = subprocess.run(command, input=text, capture_output=True, text=True, timeout=REQUEST_TIMEOUT, check=False)
        except subprocess.TimeoutExpired as error:
            raise Problem(f"cannot access {self.url}", "the request timed out") from error

        # Code 1 stands for a missing file.
        if result.returncode not in (0, 1):
            raise Problem(f"cannot access {self.url}", (result.stderr + result.stdout).strip().partition("\n")[0])
        return result.stdout


def start_tls_proxy(port: int, address: str) -> None:
    """This version of pgBackRest speaks only HTTPS."""
    pem = RUN / f"proxy-{port}.pem"
    pem.write_text(run("openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-subj", "/CN=localhost", "-keyout", "-"))
    listen = f"OPENSSL-LISTEN:{port},bind=127.0.0.1,fork,reuseaddr,nodelay,verify=0,cert={pem}"
    subprocess.Popen(["socat", "-T60", "-b65536", listen, f"TCP4:{address},nodelay,connect-timeout=5"], stderr=subprocess.DEVNULL)


ARCHIVE = Repository("BACKUP", Path(os.environ["PGBACKREST_CONFIG"]), 8443)
# Another database's archive, which a restore only reads.
SOURCE = Repository("RESTORE", RUN / "source.conf", 8444)
