"""A renamed database never runs beside its predecessor, whether its data is in a volume or in a bind mount."""

from harness import base_image, edit, project
from testkit import contains, ctl, eventually

# Each database holds a lock for as long as it runs, and takes two seconds to shut down.
DATABASE = """
mkdir /data/lock && echo only writer || echo second writer
trap 'sleep 2; rmdir /data/lock; exit' TERM
while true; do sleep 0.2; done
"""
COMPOSE = """
name: shop
x-quick: &quick {build: ., deploy: {update_config: {monitor: 0s}}}
services:
  old-a: {<<: *quick, command: sh /database.sh, volumes: ["data:/data"]}
  old-b: {<<: *quick, command: sh /database.sh, volumes: ["./files:/data"]}
  backup: {<<: *quick, volumes: ["data:/data"], depends_on: {old-a: {condition: service_started}}}
volumes: {data: }
"""


def check_only_writers(prefix):
    for service in (f"shop-{prefix}-a", f"shop-{prefix}-b"):
        eventually(lambda service=service: "writer" in ctl(f"logs {service}"))
        contains(ctl(f"logs {service}"), "only writer")


base_image()
files = {"compose.yaml": COMPOSE, "database.sh": DATABASE, "files/.keep": "", "Dockerfile": "FROM localhost/base\nCOPY database.sh /\n"}
project("shop", files)
ctl("up")
check_only_writers("old")

edit("compose.yaml", "old-", "new-")
contains(ctl("up", code=1), "nothing was changed", "which is not in the file", "--prune")
ctl("up --prune --yes")
check_only_writers("new")
contains(ctl("up"), "no changes")
