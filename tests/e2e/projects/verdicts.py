"""`ctl ps`, `ctl why`, `ctl status` and `ctl task list` agree. The console shows the problems of `ctl status`."""

from harness import base_image, edit, project, workloads
from testkit import contains, ctl, eventually, query

COMPOSE = """
x-app: &app {build: ., restart: always, stop_grace_period: 1s, deploy: {update_config: {monitor: 0s}}}
services:
  worker: {<<: *app, environment: {VERSION: v1}}
  web:
    <<: *app
    command: sh -c 'sample-service; sleep 1d'
    ports: ["8000:8080"]
"""


def wait_for_agreement(service, cause):
    views = []

    def agree():
        problem = workloads()[f"shop-{service}"].get("problem", "")
        views[:] = [problem, ctl(f"why {service}"), " ".join(row["reason"] for row in query("status")["problems"])]
        return cause in problem and all(problem in view for view in views)

    try:
        eventually(agree)
    finally:
        print(*views, sep="\n")


base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
ctl("up")
assert not any("problem" in workload for workload in workloads().values())

edit("compose.yaml", "VERSION: v1", "CRASH_AFTER: 12")
ctl("up")

# The server exits, and its container keeps running.
ctl("exec web -- killall sample-service")
wait_for_agreement("web", "ealth check")
contains(ctl("task list --service shop-web"), "UNHEALTHY")
assert workloads()["shop-web"]["status"] != "running"

wait_for_agreement("worker", "ctl rollback --project shop")
eventually(lambda: "succeeded, then crashed" in ctl("ps --releases"))
assert workloads()["shop-worker"]["status"] != "running"
ctl("down --yes")
