"""A single PostgreSQL, and a client on host 0 that reaches it by name."""

import contextlib
import itertools
import json
import shlex
import shutil
import threading
import time
from pathlib import Path

from cluster import import_images, instance, only_on, shell, start
from harness import edit
from testkit import ctl, eventually


def deploy(host, memory=512):
    import_images()
    shutil.copy(Path(__file__).with_name("database.yaml"), ".")
    edit("database.yaml", "memory: 512", f"memory: {memory}")
    ctl("secret set shop/db", stdin="correct-horse")
    only_on(host, lambda: ctl("apply database.yaml"))
    variables = {"PGHOST": "db", "PGUSER": "postgres", "PGPASSWORD": "correct-horse", "PGCONNECT_TIMEOUT": "2"}
    container = {
        "name": "client", "image": "postgres:15", "memory": 256, "command": ["sleep", "1d"], "stopTimeout": 2, "healthCheck": {"command": ["CMD", "true"]},
        "environment": [{"name": name, "value": value} for name, value in variables.items()],
    }
    pin = {"type": "memberOf", "expression": f"attribute:roadstead.instance-id == '{instance(0)}'"}
    service = {"serviceName": "client", "placementConstraints": [pin], "taskDefinition": {"networkMode": "awsvpc", "containerDefinitions": [container]}}
    Path("client.json").write_text(json.dumps({"name": "client", "services": [service]}))
    ctl("apply client.json")
    eventually(lambda: sql("SELECT 1", code=None) == "1")
    sql("CREATE TABLE receipts (id serial PRIMARY KEY, token uuid DEFAULT gen_random_uuid())")


def sql(statement, **options):
    return shell(f"psql -qAtc {shlex.quote(statement)}", "client", **options)


class Receipts(dict):
    """The arrival time of each row that the database has acknowledged."""

    def wait_for_more(self, count=10):
        wanted = len(self) + count
        eventually(lambda: len(self) >= wanted, 180)

    def longest_gap(self, since):
        return max(later - earlier for earlier, later in itertools.pairwise(list(self.values())) if later > since)


@contextlib.contextmanager
def load(pgbench):
    """Runs pgbench, and a second client that inserts 20 receipts a second. Both reconnect."""
    inserts = "printf '%s\\n' 'INSERT INTO receipts DEFAULT VALUES RETURNING token \\watch 0.05' | psql -qAt"
    script = f"exec 2>/dev/null; while usleep 200000; do pgbench -n -T 3600 {pgbench} >/dev/null; done & while usleep 100000; do {inserts}; done"
    receipts = Receipts()
    with start(f"ctl exec client -- sh -c {shlex.quote(script)}") as process:
        reader = threading.Thread(target=lambda: [receipts.setdefault(line.strip(), time.monotonic()) for line in process.stdout if len(line) == 37])
        reader.start()
        try:
            receipts.wait_for_more()
            yield receipts
        finally:
            process.terminate()
            reader.join()


def check(acknowledged):
    missing = set(acknowledged) - set(sql("SELECT token FROM receipts").split())
    assert not missing, f"{len(missing)} of {len(acknowledged)} acknowledged rows are missing"
    assert sql("SELECT (SELECT sum(abalance) FROM pgbench_accounts) = (SELECT sum(delta) FROM pgbench_history)") == "t"
