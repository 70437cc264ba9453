"""On one host: only a database's successor takes over its archive, and the reports say whether anything was restored."""

import json
import os

from cluster import shell, step
from harness import HOSTS, edit
from recipe import (
    FILE,
    admin,
    create,
    diagnosis,
    follow,
    outside_bucket,
    problems,
    wait_for_backup,
    wait_for_problem,
)
from testkit import contains, ctl, eventually, run

SOURCE = f"http://{HOSTS[0]['address']}:9000/backups/shop"
NOT_OWNER = "belongs to another database"


def files():
    return {item["Key"]: item["ETag"] for item in s3.list_objects_v2(Bucket="backups", Prefix="shop/")["Contents"]}


def owner():
    return json.load(s3.get_object(Bucket="backups", Key="shop/owner.json")["Body"])


def notes(project):
    return admin("SELECT string_agg(note, ' ') FROM notes", f"{project}-postgres")


def write(project, note):
    """Returns when PostgreSQL has passed the row to its archive command."""
    service = f"{project}-postgres"
    admin(f"INSERT INTO notes VALUES ('{note}')", service)
    segment = admin("SELECT pg_walfile_name(pg_switch_wal() - 1)", service)
    eventually(lambda: admin(f"SELECT last_archived_wal >= '{segment}' FROM pg_stat_archiver", service) == "t")


def restore(project, variables=""):
    run(f"env POSTGRES_RESTORE=latest {variables} ctl up postgres postgres-restore -p {project} --secret BACKUP_SECRET_KEY")


def drill(project, code=0):
    return ctl(f"schedule run {project}-postgres-restore --wait", code=code)


def check_copy(project):
    assert notes(project) == "first"
    write(project, "copy")
    assert admin("SELECT subenabled FROM pg_subscription", f"{project}-postgres") == "f"
    contains(shell("! pgbackrest backup", f"{project}-postgres"), "stop file")
    timeline = admin("SELECT pg_walfile_name(pg_current_wal_lsn())", f"{project}-postgres")[:8]
    assert not [name for name in files() if f"/{timeline}" in name]


create(replicas=1)
edit(FILE, "backups/postgres", "backups/${ARCHIVE:-${COMPOSE_PROJECT_NAME}}")
edit(FILE, "failure_action: pause", "failure_action: pause, monitor: 0s")
# A rehearsal in another installation has production's names. Here, a second project pretends to have them.
edit("roadstead.d/postgres/db/owner.py", '["ROADSTEAD_REPLICA_HOST"]', '["ROADSTEAD_REPLICA_HOST"].replace("rehearsal", "shop")')
os.environ["ARCHIVE"] = "shop"
with outside_bucket() as s3, diagnosis():
    follow("--secret")
    wait_for_backup()
    admin("CREATE TABLE notes (note text); CREATE SUBSCRIPTION feed CONNECTION 'host=/none' PUBLICATION feed WITH (connect = false)")
    admin("ALTER SUBSCRIPTION feed ENABLE")
    write("shop", "first")

    step("a rehearsal with production's names is a copy while production runs")
    original = owner()
    restore("rehearsal")
    check_copy("rehearsal")
    assert owner() == original
    contains(drill("rehearsal", code=1), NOT_OWNER)
    wait_for_problem(NOT_OWNER)
    ctl("down -p rehearsal --yes")

    step("another project is a copy even while production is down")
    shell("rm /data/postgresql/identity.json", "shop-postgres")
    ctl("down --yes")
    before = files()
    restore("test")
    check_copy("test")
    assert files() == before

    step("the archive and the volume of the 0.4.0 recipe: production adopts the archive, and a copy does not")
    for name in ("owner.json", "heartbeat"):
        s3.delete_object(Bucket="backups", Key=f"shop/{name}")
    before = files()
    write("test", "copy")
    assert files() == before
    ctl("down -p test --yes")
    restore("shop")
    write("shop", "second")
    assert owner()["name"] == "default/shop-postgres"
    contains(drill("shop"), "the drill passed")

    step("a volume with a database is not reported as restored")
    wait_for_problem("Nothing was restored")
    assert "restore is complete" not in problems()
    ctl("down --yes")

    step("staging reads production's archive, and has its own")
    before = files()
    del os.environ["ARCHIVE"]
    follow("POSTGRES_RESTORE_URL", SOURCE=SOURCE)
    write("staging", "copy")
    assert notes("staging") == "first second copy"
    wait_for_backup("staging-postgres")
    contains(drill("staging"), "the drill passed")
    assert files() == before
    ctl("down -p staging --yes")

    step("after a disaster, the restored database has production's rows and its archive")
    original = owner()
    edit(FILE, "postgres-data", "restored-data")
    restore("shop")
    assert notes("shop") == "first second" and owner() != original
    write("shop", "third")
    contains(drill("shop"), "the drill passed")
    wait_for_problem("The restore is complete")
    ctl("down --yes")

    step("the former owner returns, and writes nothing")
    before = files()
    edit(FILE, "restored-data", "postgres-data")
    follow("--secret")
    write("shop", "late")
    assert files() == before

    step("an archive in which a copy has left its timeline, as with the 0.4.0 recipe, is reported and fails the drill")
    s3.delete_object(Bucket="backups", Key="shop/owner.json")
    wait_for_problem("another database has written to the archive")
    contains(drill("shop", code=1), "lacks the row")

    step("a new path repairs it")
    run("env ARCHIVE=new ctl up")
    wait_for_backup()
    contains(drill("shop"), "the drill passed")
