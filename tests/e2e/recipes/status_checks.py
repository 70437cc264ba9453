"""Primary checks and warning checks, in a service whose role and warning are files."""

import json

from cluster import failure, fault, files, import_busybox, shell, start, wait_for_agent
from harness import edit, project
from testkit import contains, ctl, eventually, query

COMPOSE = """
x-common: &common {image: "busybox:1", init: true, stop_grace_period: 1s}
services:
  db:
    <<: *common
    command: sh -c 'rm -f /data/stopping; echo $$ROADSTEAD_REPLICA >/data/index.html; nc -ll -p 81 -e sh -c "echo hello; sleep 1d" & httpd -h /data;
      trap "touch /data/stopping" TERM; while test -e /data/primary -o ! -e /data/stopping; do sleep 1; done'
    stop_grace_period: 1m
    volumes: [data:/data]
    deploy: {replicas: 2, update_config: {monitor: 0s}}
    x-roadstead:
      primary_check: [HTTP, ":80/primary"]
      warning_check: "test $$ROADSTEAD_REPLICA = 0 -o -e /data/fine || { echo the archive is stalled; exit 1; }"
  client: {<<: *common, command: sleep 1d, deploy: {update_config: {monitor: 0s}}}
volumes: {data: {labels: {roadstead.per-replica: "true"}}}
"""


def answers():
    return set(shell("for name in db db db shop-db shop-db; do wget -qO- $name 2>/dev/null || echo none; done", "shop-client").split())


def problems():
    return json.dumps(query("status")["problems"])


import_busybox()
project("shop", {"compose.yaml": COMPOSE})
ctl("up")
contains(shell("wget -qO- db", "client", code=1), "refused")
eventually(lambda: "No task passes the primary check" in problems())
contains(ctl("ps"), "no primary")

# A rollback must not report success while the database is down.
edit("compose.yaml", "command: sleep 1d", "command: sleep 2d")
ctl("up")
contains(ctl("up --rollback", code=4), "shop-db is still down", "primary check")
tasks = query("task list")

shell("touch /data/primary", "shop-db-0")
eventually(lambda: answers() == {"0"})
contains(ctl("task list"), "shop-db-0 (primary)")
assert shell("cat /data/index.html", "db") == "0"

# Both pass the check, as after a partition. The newer primary wins, and the idle connection to the older one ends.
waiting = start("ctl exec client -- nc db 81 -e sh -c 'cat >/greeting'")
eventually(lambda: shell("cat /greeting", "client", code=None) == "hello")
shell("touch /data/primary", "shop-db-1")
contains(failure(waiting), "abort")
eventually(lambda: answers() == {"1"})

eventually(lambda: "Task shop-db-1 warns: The archive is stalled".lower() in problems().lower())
contains(ctl("ps"), "running, with warnings")
fault("kill_agent", 0)
wait_for_agent(0, connected=False)
fault("start_agent", 0)
wait_for_agent(0)
assert answers() == {"1"}
shell("touch /data/fine", "shop-db-1")
eventually(lambda: "warns" not in problems())
assert query("task list") == tasks

# A primary gets new connections until it has handed over.
former_address = shell("hostname -i", "shop-db-1")
ctl(f"task stop {next(line for line in ctl('task list').splitlines() if '(primary)' in line).split()[0]}")
eventually(lambda: (files("shop_data-1") / "stopping").exists() and "STOPPING" in ctl(f"task describe {' '.join(tasks['taskArns'])}"))
assert answers() == {"1"}
(files("shop_data-1") / "primary").unlink()
eventually(lambda: answers() == {"0"})

# The service's own name resolves to a task's address, which a client may still have.
eventually(lambda: "refused" in shell(f"timeout 2 wget -qO- {former_address} 2>&1; true", "client"))

# Neither a new name nor fewer replicas could elect a primary. Shrinking needs the direct command first.
edit("compose.yaml", "  db:", "  store:")
contains(ctl("up --prune --yes", code=1), "know each other by name")
edit("compose.yaml", "  store:", "  db:")
edit("compose.yaml", "replicas: 2", "replicas: 1")
contains(ctl("up --yes", code=1), "no majority", "ctl service update shop-db --desired-count 1 --no-wait")
ctl("service update shop-db --desired-count 1 --no-wait")
ctl("up --no-wait")

edit("compose.yaml", "    volumes: [data", '    ports: ["8000:80"]\n    volumes: [data')
contains(ctl("up", code=1), "also lead to its standbys")
