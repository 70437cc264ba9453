"""The PostgreSQL recipe with a client and an outside bucket, for the scripts beside this file."""

import contextlib
import json
import os
import re
import shlex
import shutil
import threading
import time
from pathlib import Path

import boto3
from cluster import REPOSITORY, host_of, import_images, shell, start, step
from database import Receipts
from harness import HOSTS, ROOT, edit, isolate_builders, project
from testkit import ctl, eventually, query, run, seaweedfs

HERE = Path(__file__).parent
ARCHIVES = dict(json.loads(os.environ["ARCHIVES"]))
FILE = "roadstead.d/postgres/compose.yaml"
CLIENT = f"""
services:
  client:
    image: patroni
    command: sleep 1d
    init: true
    deploy: {{placement: {{constraints: [node.labels.roadstead.instance-id == {HOSTS[0]["instance"]}]}}}}
    x-roadstead: {{uses: [postgres]}}
"""


def follow(part, guide="postgres.md", flags="", **variables):
    """Runs the first block of a guide that contains `part`."""
    blocks = re.findall(r"```sh\n(.*?)\n```", (REPOSITORY / "docs/guides" / guide).read_text(), re.DOTALL)
    commands = next(block for block in blocks if part in block)
    return run(shlex.join(["env", *map("=".join, variables.items()), "bash", "-eo", "pipefail", "-c", f"{commands} {flags}"]), timeout=600)


def django_project():
    isolate_builders()
    os.environ["STORAGE_DRIVER"] = "overlay"
    run(f"skopeo copy oci-archive:{ARCHIVES['django']} containers-storage:localhost/django:3")
    os.chdir(shutil.copytree(HERE / "shop", "shop"))


@contextlib.contextmanager
def outside_bucket():
    """Runs beside the cluster, and keeps its files when it stops."""
    with seaweedfs.serving(ROOT / "bucket", "backups", "correct-horse"):
        s3 = boto3.client("s3", "us-east-1", endpoint_url="http://127.0.0.1:9000", aws_access_key_id="backups", aws_secret_access_key="correct-horse")
        if not s3.list_buckets()["Buckets"]:
            s3.create_bucket(Bucket="backups")
        yield s3


def create(replicas):
    """Writes the project `shop`. Its replicas avoid host 0, which has the only server, unless there is no other."""
    import_images()
    shutil.rmtree(ROOT / "shop", ignore_errors=True)
    project("shop", {"compose.yaml": CLIENT})
    ctl(f"compose add postgres --replicas {replicas}")
    run(f"{HERE}/prebuilt.sh")
    edit(FILE, "bucket:8333", f"{HOSTS[0]['address']}:9000")
    if len(HOSTS) > 4:
        edit(FILE, "per_node: 1", f"per_node: 1, constraints: [node.labels.roadstead.instance-id != {HOSTS[0]['instance']}]")
    os.environ["BACKUP_SECRET_KEY"] = "correct-horse"


def sql(statement):
    return shell(f'psql "$DATABASE_URL" -qAtc {shlex.quote(statement)}', "shop-client")


def admin(statement, target="shop-postgres", database="app", **options):
    return ctl(f"exec {target} -- psql {database} -qAtc {shlex.quote(statement)}", **options).strip()


def primary():
    """Returns the primary's volume and host."""
    number = re.search(r"shop-postgres-(\d) \(primary\)", ctl("task list --service shop-postgres"))[1]
    return f"shop_postgres-data-{number}", host_of(f"shop_postgres-data-{number}")


def tasks():
    return sorted(query("task list --service shop-postgres")["taskArns"])


def problems():
    return json.dumps(query("status")["problems"])


def wait_for_problem(text):
    eventually(lambda: text in problems(), 180)


def wait_for_standbys():
    standbys = "SELECT count(*) FROM pg_sleep(1), pg_stat_replication WHERE state = 'streaming' AND sync_state = 'quorum'"
    eventually(lambda: admin(standbys, code=None) == "2", 180)
    eventually(lambda: '"synchronous_mode_strict": true' in shell("sleep 1; curl -s localhost:8008/config", "shop-postgres"))
    eventually(lambda: {task["healthStatus"] for task in query(f"task describe {' '.join(tasks())}")["tasks"]} == {"HEALTHY"})


def wait_for_backup(service="shop-postgres"):
    eventually(lambda: "full backup:" in shell("sleep 1; pgbackrest info", service, code=None), 180)


@contextlib.contextmanager
def load():
    """Runs pgbench, and a client that commits 20 receipts a second. Both reconnect, and neither has a timeout."""
    shell('pgbench -iq "$DATABASE_URL"', "shop-client")
    sql("CREATE TABLE receipts (token uuid DEFAULT gen_random_uuid())")
    inserts = r"""printf '%s\n' 'INSERT INTO receipts DEFAULT VALUES RETURNING token \watch 0.05' | psql "$DATABASE_URL" -qAt"""
    script = f'exec 2>/dev/null; while sleep 0.5; do pgbench -n -c 4 -R 100 -T 3600 "$DATABASE_URL" >&2; done & while sleep 0.1; do {inserts}; done'
    receipts = Receipts()
    with start(f"ctl exec shop-client -- sh -c {shlex.quote(script)}") as process:
        reader = threading.Thread(target=lambda: [receipts.setdefault(line.strip(), time.monotonic()) for line in process.stdout if len(line) == 37])
        reader.start()
        try:
            receipts.wait_for_more()
            yield receipts
        finally:
            process.terminate()
            reader.join()


@contextlib.contextmanager
def no_loss(receipts, title):
    started = time.monotonic()
    yield
    receipts.wait_for_more(40)
    acknowledged = set(receipts)
    missing = acknowledged - set(sql("SELECT token FROM receipts").split())
    assert not missing, f"{title}: {len(missing)} of {len(acknowledged)} acknowledged rows are missing"
    step(f"{title}: all {len(acknowledged)} rows are present, with no commit for {receipts.longest_gap(started):.1f} s")


@contextlib.contextmanager
def diagnosis():
    try:
        yield
    except Exception:
        for line in ("status", "task list", "logs --tail 60"):
            print(ctl(line, code=None))
        raise
