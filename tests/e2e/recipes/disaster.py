"""A new cluster has only the project's files and the bucket of `failover.py`, which it reaches over HTTPS."""

import contextlib
import json
from pathlib import Path

from cluster import start, step
from harness import HOSTS, ROOT, edit
from recipe import (
    FILE,
    create,
    diagnosis,
    follow,
    outside_bucket,
    sql,
    wait_for_standbys,
)
from testkit import contains, ctl, run

create(replicas=3)
address, certificate = HOSTS[0]["address"], "roadstead.d/postgres/db/bucket.pem"
run(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=bucket -addext subjectAltName=IP:{address} -keyout tls.pem -out {certificate}")
Path("tls.pem").write_text(Path("tls.pem").read_text() + Path(certificate).read_text())
Path("haproxy.cfg").write_text("global\n maxconn 100\nlisten bucket\n bind :9443 ssl crt tls.pem\n server bucket 127.0.0.1:9000\n")
edit(FILE, f"BACKUP_URL: http://{address}:9000", f"SSL_CERT_FILE: /opt/db/bucket.pem\n  BACKUP_URL: https://{address}:9443")
with outside_bucket(), diagnosis(), contextlib.ExitStack() as stack:
    stack.callback(stack.enter_context(start("/usr/sbin/haproxy -f haproxy.cfg")).kill)
    step("the database neither starts empty nor goes back in time by itself")
    contains(ctl("up --secret BACKUP_SECRET_KEY --progress-timeout 40s", code=4), "POSTGRES_RESTORE=latest ctl up")

    follow("POSTGRES_RESTORE")
    receipts, restored = json.loads((ROOT / "receipts.json").read_text()), set(sql("SELECT token FROM receipts").split())
    last = max(receipts.values())
    lost = last - min((time for token, time in receipts.items() if token not in restored), default=last)
    step(f"a new cluster has all commits except those of the last {lost:.1f} s")
    assert lost <= 60
    assert sql("SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history)") == "t"
    wait_for_standbys()
    contains(follow("schedule run"), "the drill passed")
