"""Services that sleep, finish or fail, a task that runs too long, and a folder with only a Dockerfile."""

import time

from harness import base_image, edit, project, workloads
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
services:
  web:
    build: .
    ports: ["8000:8080"]
    deploy: {update_config: {monitor: 0s}}
    x-roadstead: {idle_timeout: 5s}
  setup: {build: ., command: echo set up}
  retry:
    build: .
    restart: on-failure
    volumes: [/state]
    command: sh -c 'echo attempt; test -e /state/tried || { touch /state/tried; exit 1; }'
  broken: {build: ., restart: "no", command: sh -c 'echo broke; exit 7'}
  slow:
    build: .
    x-roadstead: {schedule: "0 3 * * *", max_runtime: 1s}
"""


def status(name):
    return workloads("--project nap")[f"nap-{name}"]["status"]


base_image()
project("nap", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\nENV VERSION=awake\n"})
contains(ctl("up", code=4), "nap-broken")
assert [status(name) for name in ("setup", "retry", "broken")] == ["completed", "completed", "failed"]
contains(ctl("status", code=None), "nap-broken")
edit("compose.yaml", "echo broke; exit 7", "true")
ctl("up")

# The service exits with code 0 when it is told to stop.
ctl("schedule run nap-slow")
eventually(lambda: status("slow") == "last run failed" and "maximum run time" in ctl("status", code=None))

eventually(lambda: status("web") == "sleeping" and not workloads()["nap-web"].get("hosts"))
contains(ctl("up"), "no changes")
assert status("web") == "sleeping"
began = time.time()
assert run("curl -sS --max-time 60 127.0.0.1:8000").startswith("awake")
waited = time.time() - began
[task] = query(f"task describe {query('task list --service nap-web')['taskArns'][0]}")["tasks"]
print(f"the request took {waited:.3f} s, and the container's start {task['startedAt'] - task['pullStoppedAt']:.3f} s")
logs = ctl("logs")
assert [logs.count(f" {line}\n") for line in ("set up", "attempt", "broke")] == [1, 2, 1], logs
ctl("down --yes")

project("plain", {"Dockerfile": "FROM localhost/base\nENV P=8080\nEXPOSE $P\n", ".env": "VERSION=plain\n"})
assert run(f"curl -sS {query('up')['urls'][0]}").startswith("plain")
ctl("down --yes")
