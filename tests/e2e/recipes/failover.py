"""The PostgreSQL recipe under pgbench: growth, a rollout, a drain, a power loss, a replaced host, and the loss of all hosts.

It prints the figures in docs/benchmarks.md. `disaster.py` continues in a new cluster.
"""

import json

from cluster import fault, host_of, instance, shell, step, wait_for_agent
from harness import ROOT, edit
from recipe import (
    FILE,
    admin,
    create,
    diagnosis,
    follow,
    load,
    no_loss,
    outside_bucket,
    primary,
    sql,
    tasks,
    wait_for_backup,
    wait_for_standbys,
)
from testkit import contains, ctl, eventually, run

SPARE = 4


def check_ports():
    curl = "curl -sSm 5"
    contains(shell(f"{curl} -iX POST postgres:8008/reload", "client"), "401 Unauthorized")
    shell(f"{curl} postgres:2379/version", "client", code=7)
    for port in (2380, 2381):
        contains(shell(f"! {curl} -k https://postgres:{port}/version", "client"), "curl: (")
    contains(shell("PGPASSWORD=wrong psql -h postgres", "client", code=2), "password authentication failed")
    run(f"curl -sm 2 {sql('SELECT inet_server_addr()')}:8008", code=28)


def timeline():
    return int(admin("SELECT pg_walfile_name(pg_current_wal_lsn())")[:8], 16)


def power_off_primary(receipts):
    volume, host = primary()
    with no_loss(receipts, "the primary's host loses power"):
        fault("power_off", host)
    assert primary()[1] != host
    return volume, host


def planned_changes(receipts):
    with no_loss(receipts, "from one replica to three"):
        edit(FILE, "&replicas 1", "&replicas 3")
        ctl("up", timeout=400)
        wait_for_standbys()

    replicas = tasks()
    contains(ctl("up --rollback --yes"), "could lose their majority")
    assert tasks() == replicas

    before = timeline()
    with no_loss(receipts, "a rollout"):
        edit("roadstead.d/postgres/db/patroni.yaml", "shared_buffers: 256MB", "shared_buffers: 200MB")
        edit("roadstead.d/postgres/db/patroni.yaml", "max_connections: 200", "max_connections: 210")
        assert "warning" not in ctl("up")
    assert (sql("SHOW shared_buffers"), timeline()) == ("200MB", before + 1)
    wait_for_standbys()

    _, host = primary()
    with no_loss(receipts, "a drain"):
        ctl(f"instance drain {instance(host)}")
        eventually(lambda: instance(host)[:8] not in ctl("task list --service postgres") and "(primary)" in ctl("task list --service postgres"))
    assert primary()[1] != host
    ctl(f"instance activate {instance(host)}")
    wait_for_standbys()


def failures(receipts):
    volume, host = power_off_primary(receipts)
    with no_loss(receipts, "the host returns"):
        fault("power_on", host)
        wait_for_agent(host)
        wait_for_standbys()

    volume, host = power_off_primary(receipts)
    with no_loss(receipts, "the host is replaced"):
        ctl(f"instance activate {instance(SPARE)}")
        follow("deregister", HOST=instance(host), VOLUME=volume)
        # The cleanup expects every agent to be running. This one stays cut off from the network.
        fault("start_agent", host)
        wait_for_standbys()
    assert host_of(volume) == SPARE


create(replicas=1)
ctl(f"instance drain {instance(SPARE)}")
with outside_bucket(), diagnosis():
    follow("--secret")
    wait_for_backup()
    check_ports()
    with load() as receipts:
        planned_changes(receipts)
        failures(receipts)
        contains(follow("schedule run"), "the drill passed")

        step("all hosts are destroyed, shortly before the next WAL segment would be archived")
        eventually(lambda: admin("SELECT now() - last_archived_time > '26 s' FROM pg_stat_archiver, pg_sleep(0.5)") == "t", 200)
        hosts = dict.fromkeys([primary()[1], *(host_of(f"shop_postgres-data-{number}") for number in range(3))])
        for host in hosts:
            fault("power_off", host)
    (ROOT / "receipts.json").write_text(json.dumps(receipts))
for host in hosts:
    fault("start_agent", host)
