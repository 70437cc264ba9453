"""On one host: moving in by logical replication, a restore beside the database, the steps of a major upgrade, and a preview."""

import re

from cluster import import_images, step
from harness import edit, project
from recipe import CLIENT, FILE, HERE, admin, diagnosis, follow, sql, wait_for_backup
from testkit import contains, ctl, eventually, run

RDS = """
services:
  db: {image: "postgres:15", environment: {POSTGRES_PASSWORD: secret}, networks: [backups], healthcheck: {test: pg_isready -h 127.0.0.1, interval: 2s},
       command: postgres -c wal_level=logical}
networks: {backups: {name: shop_backups}}
"""
SOURCE = "postgresql://postgres:secret@db/postgres"
RESTORE = "task run shop-postgres-restore --wait -- db restore"

import_images()
project("rds", {"compose.yaml": RDS})
ctl("up")
project("shop", {"compose.yaml": CLIENT})
ctl("compose add postgres bucket")
run(f"{HERE}/prebuilt.sh")
with diagnosis():
    ctl("up postgres bucket")

    step("moving in")
    admin("CREATE TABLE orders (id serial PRIMARY KEY); INSERT INTO orders SELECT FROM generate_series(1, 1000)", database=SOURCE)
    follow("CREATE SUBSCRIPTION", SOURCE=SOURCE)
    eventually(lambda: follow("pg_subscription_rel") == "0\n")
    admin("INSERT INTO orders DEFAULT VALUES; DELETE FROM orders WHERE id <= 10", database=SOURCE)
    eventually(lambda: follow("confirmed_flush_lsn", SOURCE=SOURCE) == "t\n")
    follow("DROP SUBSCRIPTION", SOURCE=SOURCE)
    ctl("up")
    assert sql("INSERT INTO orders DEFAULT VALUES; SELECT count(*), max(id) FROM orders") == "992|1002"

    step("a restore beside the live database")
    wait_for_backup()
    time = sql("SELECT clock_timestamp() FROM pg_sleep(1)")
    sql("DELETE FROM orders WHERE id > 20")
    name = re.search(r"as the database (\w+)", ctl(f"{RESTORE} '{time}'"))[1]
    assert admin("SELECT count(*) FROM orders", database=f"-U app {name}") == "992"
    for arguments, cause in [("'1 day ago'", "the earliest time"), ("tomorrow", "in the future"), ("soon", "invalid input"), (f"'{time}' --table orders", "already exists")]:
        contains(ctl(f"{RESTORE} {arguments}", code=1), cause)
    assert sql("SELECT count(*) FROM orders") == "10"

    step("a new password")
    url = ctl("exec client -- printenv DATABASE_URL").strip()
    follow("POSTGRES_APP_PASSWORD")
    ctl("service update client --force-new-deployment")
    contains(ctl(f"exec client -- psql {url}", code=2), "password authentication failed")
    assert sql("SELECT 1") == "1"

    step("the steps of a major upgrade, with the same version")
    follow(">app.dump", flags="--yes")
    edit(FILE, "postgres-data", "postgres-18")
    edit(FILE, "backups/postgres", "backups/postgres-18")
    follow("<app.dump")
    assert sql("SELECT count(*) FROM orders") == "10"
    wait_for_backup()

    step("empty volumes return to a point in time")
    time = sql("SELECT clock_timestamp() FROM pg_sleep(1)")
    sql("DELETE FROM orders")
    ctl("exec postgres -- pgbackrest check")
    ctl("down --yes")
    edit(FILE, "postgres-18:", "restored:")
    run(f"env POSTGRES_RESTORE='{time}' ctl up")
    assert sql("SELECT count(*) FROM orders") == "10"

    step("a renamed service says why it does not start, and keeps its data")
    ctl("down --yes")
    edit(FILE, "services:\n  postgres:", "services:\n  pg:")
    edit("compose.yaml", "[postgres]", "[pg]")
    contains(ctl("up --progress-timeout 30s", code=None), "earlier name")
    ctl("down --yes")
    edit(FILE, "  pg:", "  postgres:")
    edit("compose.yaml", "[pg]", "[postgres]")
    ctl("up")
    assert sql("SELECT count(*) FROM orders") == "10"

    step("a preview has an empty database, its own password, and no backups")
    edit("compose.yaml", "  client:", "  web: {image: 'sample:v1', x-roadstead: {host: shop.test, port: 8080}}\n  client:")
    run("env POSTGRES_RESTORE=latest ctl up --preview one")
    assert admin("SELECT to_regclass('orders'), current_setting('archive_mode')", "shop-one-postgres") == "|off"
    assert ctl("exec shop-one-client -- printenv DATABASE_URL") != ctl("exec shop-client -- printenv DATABASE_URL")
