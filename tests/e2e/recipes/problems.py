"""The PostgreSQL recipe's problems reach the shared list without a restart. Then it shrinks to one replica."""

from cluster import give_disk, instance, step, volume, volumes_directory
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
    tasks,
    wait_for_backup,
    wait_for_standbys,
)
from testkit import contains, ctl, eventually, run

WARNINGS = ["WAL archive has been stalled", "shop-postgres-1 is more than 30 s behind", "% full", "cannot connect to the bucket"]


def write_and_find(parts):
    sql("INSERT INTO notes SELECT 1 FROM pg_sleep(2)")
    found = problems()
    return [part for part in parts if part in found]


for host in range(3):
    give_disk(host, "ext4", "4G")
create(replicas=3)
edit(FILE, "MAX_DISK_PERCENT: 99", "MAX_DISK_PERCENT: 40")
edit(FILE, "MAX_WAL_PERCENT: 10", "MAX_WAL_PERCENT: 25")
with diagnosis():
    with outside_bucket():
        follow("--secret")
        wait_for_standbys()
        wait_for_backup()
        sql("CREATE TABLE notes (id integer)")
        assert "postgres" not in problems()
    before = tasks()

    step("the bucket is down, a standby lags and a disk fills")
    ctl("exec shop-postgres-1 -- pkill -STOP -f startup")
    run(f"fallocate -l 1600M {volumes_directory(2)}/filler")
    eventually(lambda: write_and_find(WARNINGS) == WARNINGS, 240)
    print(ctl("status"))

    with outside_bucket() as s3:
        ctl("exec shop-postgres-1 -- pkill -CONT -f startup")
        (volumes_directory(2) / "filler").unlink()
        eventually(lambda: not write_and_find(WARNINGS), 180)

        step("a damaged backup fails the drill, and a new one repairs it")
        bundle = next(item["Key"] for item in s3.list_objects_v2(Bucket="backups")["Contents"] if "/bundle/" in item["Key"])
        s3.delete_object(Bucket="backups", Key=bundle)
        contains(ctl("schedule run postgres-restore --wait", code=1), "cannot restore the backup")
        eventually(lambda: "shop-postgres-restore" in problems())
        ctl("exec postgres -- pgbackrest backup --type=full")
        contains(follow("schedule run"), "the drill passed")
        eventually(lambda: "postgres" not in problems())
        assert tasks() == before

    # The new primary must archive what the old one could not.
    _, host = primary()
    with load() as receipts, no_loss(receipts, "a drain while the bucket is down"):
        admin("SELECT pg_switch_wal()")
        ctl(f"instance drain {instance(host)}")
        eventually(lambda: not volume("shop_postgres-data-0").get("taskArns"))

    with outside_bucket():
        eventually(lambda: "which the bucket lacks" in ctl("logs postgres --filter lacks"))
        contains(follow("schedule run"), "the drill passed")
        ctl(f"instance activate {instance(host)}")
        wait_for_standbys()
        before = tasks()

        step("one replica continues alone")
        contains(ctl("exec postgres -- db promote-alone", code=1), "two primaries")
        rows = sql("SELECT count(*) FROM notes")
        edit(FILE, "&replicas 3", "&replicas 1")
        contains(ctl("up --no-wait", code=1), "no majority")
        follow("--desired-count 1 --no-wait")
        eventually(lambda: not set(tasks()) & set(before) and ctl("exec postgres -- true", code=None) == "", 240)
        follow("promote-alone")
        eventually(lambda: "(primary)" in ctl("task list --service postgres"), 120)
        assert sql("SELECT count(*) FROM notes; INSERT INTO notes VALUES (2)") == rows

        step("the outdated volumes do not elect a second primary")
        ctl("service update postgres --desired-count 3 --no-wait")
        eventually(lambda: "from before `db promote-alone`" in ctl("logs postgres --filter promote"))
        assert sql("SELECT max(id) FROM notes") == "2"
        ctl("service update postgres --desired-count 1 --no-wait")
        for name in ("shop_postgres-data-1", "shop_postgres-data-2"):
            eventually(lambda name=name: not volume(name).get("taskArns"))
            ctl(f"volume delete {name}")
        edit(FILE, "&replicas 1", "&replicas 3")
        ctl("up")
        wait_for_standbys()

        step("a standby whose pg_rewind fails copies the database again")
        standby = "shop-postgres-1" if primary()[0].endswith("2") else "shop-postgres-2"
        ctl(f"exec {standby} -- /tmp/wrappers/pg_rewind --invalid", code=1)
        eventually(lambda: "copying" not in ctl(f"exec {standby} -- ls /data", code=None) and admin("SELECT max(id) FROM notes", standby, code=None) == "2", 180)
