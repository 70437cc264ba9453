"""The Patroni guide's files and commands, while a client on host 0 records every acknowledged row."""

import contextlib
import json
import os
import re
import shlex
import threading
import time
from pathlib import Path

from cluster import (
    REPOSITORY,
    example,
    fault,
    host_of,
    import_images,
    instance,
    shell,
    start,
    step,
    wait_for_agent,
)
from database import Receipts
from harness import (
    HOSTS,
    contains,
    ctl,
    edit,
    eventually,
    outside,
    query,
    requests,
    run,
)

BLOCKS = re.findall(r"```.*?\n(.*?)\n```", (REPOSITORY / "docs/guides/patroni.md").read_text(), re.DOTALL)


def block(part):
    return next(text for text in BLOCKS if part in text)


def follow(part, replica=1, variables=""):
    """Runs the guide's commands that contain `part`, for this replica instead of replica 1."""
    commands = re.sub(r"\b(pg|pg-data)-1\b", rf"\1-{replica}", block(part))
    print(run(f"env {variables} bash -eo pipefail -c {shlex.quote(commands)}"))


def sql(statement):
    return shell(f'psql "$URL" -qAtc {shlex.quote(statement)}', "client")


def primary():
    return int(sql(r"SELECT substring(pg_read_file('/run/patroni.yaml') FROM 'name: pg-(\d)')"))


def wait_for_standbys():
    states = "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming' ORDER BY 1"
    eventually(lambda: sql(f"SELECT pg_sleep(1); {states}").split() == ["async", "sync"] and len(healthy_tasks()) == 3, 150)


def healthy_tasks():
    tasks = query("task describe " + " ".join(query("task list --service pg")["taskArns"]))["tasks"]
    healthy = [task for task in tasks if (task["desiredStatus"], task["healthStatus"]) == ("RUNNING", "HEALTHY")]
    return {task["containerInstanceArn"].split("/")[-1]: task["taskArn"] for task in healthy}


def start_client():
    container = {
        "name": "client", "image": "patroni", "memory": 128, "command": ["sleep", "1d"], "stopTimeout": 2, "healthCheck": {"command": ["CMD", "true"]},
        "environment": [{"name": "URL", "value": block("postgresql://")}], "secrets": [{"name": "PGPASSWORD", "valueFrom": "pg/superuser"}],
    }
    pin = {"type": "memberOf", "expression": f"attribute:roadstead.instance-id == '{instance(0)}'"}
    service = {"serviceName": "client", "placementConstraints": [pin], "taskDefinition": {"networkMode": "awsvpc", "containerDefinitions": [container]}}
    Path("client.json").write_text(json.dumps({"name": "client", "services": [service]}))
    ctl("apply client.json")


@contextlib.contextmanager
def writes():
    sql("CREATE TABLE receipts (token uuid DEFAULT gen_random_uuid())")
    script = r"""while sleep 0.2; do printf '%s\n' 'INSERT INTO receipts DEFAULT VALUES RETURNING token \watch 0.05' | psql "$URL" -qAt; done 2>/dev/null"""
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


@contextlib.contextmanager
def no_loss(receipts, title):
    started = time.monotonic()
    yield
    receipts.wait_for_more(40)
    acknowledged = set(receipts)
    missing = acknowledged - set(sql("SELECT token FROM receipts").split())
    assert not missing, f"{title}: {len(missing)} of {len(acknowledged)} acknowledged rows are missing"
    step(f"{title}: all {len(acknowledged)} rows are present, with no commit for {receipts.longest_gap(started):.1f} s")


def power_off_primary(receipts):
    replica = primary()
    host = host_of(f"pg-data-{replica}")
    with no_loss(receipts, f"the primary pg-{replica} loses power"):
        fault("power_off", host)
    assert primary() != replica
    return replica, host


def check_ports():
    curl = "curl -sSm 10"
    contains(shell(f"{curl} pg-0.default.internal:8008/config", "client"), '"synchronous_mode_strict": true')
    contains(shell(f"{curl} -iX POST pg-0.default.internal:8008/reload", "client"), "401 Unauthorized")
    shell(f"{curl} pg-0.default.internal:2379/version", "client", code=7)
    # The error depends on when curl notices the rejected handshake.
    assert re.match(r"curl: \((35|55|56)\)", shell(f"{curl} -k --http1.1 https://pg-0.default.internal:2380/version", "client", code=None))
    contains(shell('PGPASSWORD=wrong psql "$URL"', "client", code=2), "password authentication failed")


def connect_from_outside():
    # That host runs no containers, so it gets psql from the image's layer, which is the largest blob.
    run(f"tar -xf {dict(json.loads(os.environ['ARCHIVES']))['patroni']}")
    layer = max(Path("blobs/sha256").iterdir(), key=os.path.getsize)
    Path("image").mkdir()
    run(f"tar -xf {layer} -C image --exclude=python3*")
    addresses = ",".join(HOSTS[host]["address"] for host in (1, 2, 3))
    url = re.sub("@[^/]+", f":{shell('echo $PGPASSWORD', 'client')}@{addresses}", block("postgresql://"))
    assert outside(f"chroot image /usr/lib/postgresql/15/bin/psql {url} -Atc 'SELECT pg_is_in_recovery()'").strip() == "f"


def update():
    before = healthy_tasks()
    edit("roadstead.yaml", "stopTimeout: 120", f"stopTimeout: 120\n          {block('hostPorts')}")
    with requests(healthy_tasks) as samples:
        print(ctl("up"))
    assert min(map(len, samples)) == 2, "more than one replica was down"
    assert samples[-1].keys() == before.keys()
    assert not set(samples[-1].values()) & set(before.values())


# Tests have no route to Debian's archive, so an image with the same packages replaces the build.
contains((REPOSITORY / "tests/images/patroni.sh").read_text(), block("FROM debian").splitlines()[2].strip())
import_images()
example("patroni.md", "roadstead.yaml")
edit("roadstead.yaml", "builds: [{image: patroni}]", "")
ctl(f"instance drain {instance(0)}")
follow("ctl secret set")
ctl(f"instance activate {instance(0)}")
start_client()
wait_for_standbys()
members = run(block("patronictl list").splitlines()[0].removeprefix("$ "))
contains(members, "Leader", "Sync Standby", "Replica")
for name in ("pg-0", "pg-1", "pg-2"):
    contains(ctl("task list"), name)
    contains(ctl(f"exec {name} --container patroni -- cat /run/patroni.yaml"), f"name: {name}")
check_ports()
follow("edit-config")
eventually(lambda: sql("SHOW work_mem") == "16MB")

with writes() as receipts:
    follow("pg_dump")
    contains(run("sh -c 'ctl exec -i client -- pg_restore -f - < pg.dump'"), next(iter(receipts)))

    with no_loss(receipts, "rolling update"):
        update()
    wait_for_standbys()
    connect_from_outside()

    replica, host = power_off_primary(receipts)
    with no_loss(receipts, "the host returns"):
        fault("power_on", host)
        wait_for_agent(host)
        wait_for_standbys()
    assert primary() != replica and host_of(f"pg-data-{replica}") == host

    with no_loss(receipts, "the standby is copied again"):
        follow("reinit", replica)
        wait_for_standbys()

    replica, host = power_off_primary(receipts)
    with no_loss(receipts, "the host is replaced"):
        wait_for_agent(host, connected=False)
        follow("member remove", replica, f"HOST={instance(host)}")
        # The cleanup expects every agent to be running. This one stays cut off from the network.
        fault("start_agent", host)
        wait_for_standbys()
    assert host_of(f"pg-data-{replica}") == 0
