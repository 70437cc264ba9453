"""A folder with a Django application gets replicated PostgreSQL, Valkey and a bucket, and a dropped table comes back."""

import os
import re
import shlex
from pathlib import Path

from cluster import import_images, shell, step
from harness import edit
from recipe import (
    ARCHIVES,
    admin,
    diagnosis,
    django_project,
    follow,
    tasks,
    wait_for_backup,
    wait_for_standbys,
)
from testkit import contains, ctl, eventually, run


def order():
    return run("curl -sS http://127.0.0.1:8000/order")


def valkey(command):
    return ctl(f"exec valkey -- valkey-cli {command}").strip()


import_images([ARCHIVES["recipes"]])
django_project()
# The base image has the recipe's packages and user already, because there is no route to Debian's archive.
run(f"skopeo copy oci-archive:{ARCHIVES['patroni']} containers-storage:localhost/patroni")
os.mkdir("../base")
Path("../base/Dockerfile").write_text("FROM localhost/patroni\nUSER root\nRUN for name in apt-get groupadd useradd; do ln -s /bin/true /usr/local/bin/$name; done")
run("buildah build --tag debian:13-slim ../base")

with diagnosis():
    step("two commands")
    output = follow("compose add", "recipes.md", "--builder buildah")
    assert "left out" not in output and "warning" not in output, output
    ctl("exec postgres -- psql -U app -c 'CREATE TABLE orders (id serial PRIMARY KEY)'")
    assert order() == "order 1, 1 queued, invoices 1"
    wait_for_standbys()
    wait_for_backup()
    ordered = admin("SELECT now() + '2 s'")

    step("a machine without the build cache does not restart the database")
    replicas = tasks()
    run("buildah rmi localhost/shop/postgres localhost/shop-postgres")
    output = ctl("up --builder buildah --verbose")
    assert "Using cache" not in output.split("building shop/web")[0] and "secret" not in output, output
    assert tasks() == replicas

    step("the application has only its own keys")
    python = "exec web -- python3 -c "
    assert not re.search("CLUSTER_KEY|BACKUP", ctl(python + "'import os; print(os.environ)'"))
    contains(ctl(python + shlex.quote("import boto3; boto3.client('s3').list_objects_v2(Bucket='backups')"), code=1), "AccessDenied")
    contains(ctl(python + shlex.quote("import redis; redis.Redis('valkey').ping()"), code=1), "AuthenticationError")
    contains(shell("curl -s bucket:8333/app/invoices/1", "postgres"), "AccessDenied")
    for port in 8888, 18333:
        shell(f"curl -s --connect-timeout 2 bucket:{port}", "postgres", code=28)

    step("Valkey does not run as root")
    assert shell("stat -c %U:%a /data/appendonlydir", "valkey").strip() == "valkey:700"

    step("the queue and the bucket survive a restart")
    for service in ("valkey", "bucket"):
        ctl(f"service update {service} --force-new-deployment")

    step("a dropped table comes back")
    eventually(lambda: admin(f"SELECT now() - '{ordered}' > '1 minute' FROM pg_sleep(1)") == "t", 90)
    admin("DROP TABLE orders")
    contains(follow("db restore", flags="--table orders"), "restored orders in app")
    assert admin("SELECT id FROM orders") == "1"
    # A sequence skips some values after a recovery.
    assert re.fullmatch(r"order (\d+), 2 queued, invoices 1,\1", reply := order()), reply

    step("as a cache, Valkey evicts keys")
    assert valkey("config get maxmemory-policy").endswith("noeviction")
    edit("roadstead.d/valkey/compose.yaml", "MODE: queue", "MODE: cache")
    edit("roadstead.d/valkey/compose.yaml", "256mb", "4mb")
    ctl("up valkey --builder buildah")
    assert "OOM" not in shell("for key in $(seq 100); do echo setrange $key 100000 x; done | valkey-cli", "valkey")
    assert 0 < int(valkey("dbsize")) < 100
