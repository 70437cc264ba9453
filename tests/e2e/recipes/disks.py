"""The PostgreSQL recipe on small disks: a full disk, a standby that misses WAL, and a long outage of the bucket."""

import re
import shutil
import time

from cluster import give_disk, step, volumes_directory
from harness import edit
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
    problems,
    sql,
    wait_for_backup,
    wait_for_problem,
    wait_for_standbys,
)
from testkit import contains, ctl, eventually, run

DISK_MIB, SEGMENT_MIB = 1024, 16
COPYING = "copying the database again"


def fill_primary_disk(receipts, title):
    """Returns the replica's name, and the file that fills its disk."""
    volume, host = primary()
    filler, started = volumes_directory(host) / "filler", time.monotonic()
    with no_loss(receipts, title):
        run(f"fallocate -l {DISK_MIB}M {filler}", code=1)
        eventually(lambda: re.search(rf"postgres-[^{volume[-1]}] \(primary\)", ctl("task list --service postgres")))
        sql("INSERT INTO notes SELECT generate_series(1, 10000)")
        elapsed = time.monotonic() - started
    step(f"the new primary stored the client's rows after {elapsed:.1f} s")
    assert max(elapsed, receipts.longest_gap(started)) < 30
    return f"shop-postgres-{volume[-1]}", filler


def stop_standby(replica, filler):
    run(f"fallocate -l {DISK_MIB}M {filler}", code=1)
    eventually(lambda: replica not in admin("SELECT application_name FROM pg_stat_replication"))


def write_segments(count):
    admin("INSERT INTO notes VALUES (0); SELECT pg_switch_wal();" * count + "CHECKPOINT")


def outrun_absent_standby():
    """Writes until the primary has deleted the WAL that it is writing now."""
    segment = admin("SELECT pg_walfile_name(pg_current_wal_lsn())")
    eventually(lambda: write_segments(2) or segment not in admin("SELECT name FROM pg_ls_waldir()").split(), 180)


def rejoin(replica, filler):
    filler.unlink()
    wait_for_standbys()
    eventually(lambda: admin("SELECT count(*) FROM notes", replica) == sql("SELECT count(*) FROM notes"))


def logged(text):
    return text in ctl(f"logs postgres --filter '{text}'")


for host in range(3):
    give_disk(host, "ext4", f"{DISK_MIB}M")
create(replicas=3)
edit("roadstead.d/postgres/db/patroni.yaml", "wal_keep_size: 512MB", "wal_keep_size: 32MB")
# A standby is unhealthy from its full disk until it has caught up. On a slow machine, this test keeps it so for over five minutes.
# Its task would then be replaced, which restarts its wait for the archive and stays in `ctl status` as a recent failure.
edit(FILE, "retries: 30", "retries: 120")
with diagnosis():
    with outside_bucket():
        follow("--secret")
        wait_for_standbys()
        wait_for_backup()
        sql("CREATE TABLE notes (id integer)")
        with load() as receipts:
            replica, filler = fill_primary_disk(receipts, "the primary's disk is full")
        wait_for_problem("disk is full")
        rejoin(replica, filler)

        step("a standby that was away catches up from the archive")
        stop_standby(replica, filler)
        outrun_absent_standby()
        rejoin(replica, filler)
        assert logged("restored log file") and not logged(COPYING)

    sql("DROP TABLE receipts")
    with load() as receipts:
        replica, filler = fill_primary_disk(receipts, "the primary's disk is full while the bucket is down")
    rejoin(replica, filler)
    stop_standby(replica, filler)

    step("more WAL than the disk holds is written while the bucket is down")
    _, host = primary()
    used = []
    for _ in range(DISK_MIB // SEGMENT_MIB // 4):
        write_segments(4)
        used.append(shutil.disk_usage(volumes_directory(host)).used >> 20)
    step(f"at most {max(used)} of {DISK_MIB} MiB were in use")
    assert primary()[1] == host and max(used) < DISK_MIB * 0.8
    wait_for_problem("The archive has a gap")

    with outside_bucket():
        step("a backup repairs the gap, and the replica that missed the dropped WAL gets a new copy")
        rejoin(replica, filler)
        assert logged(COPYING)
        eventually(lambda: logged("the archive is repaired"), 180)
        contains(follow("schedule run"), "the drill passed")
        eventually(lambda: "postgres" not in problems(), 120)
