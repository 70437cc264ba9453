"""Releases under traffic: an interrupted client, a crash, a rename and a rollback."""

import signal
import subprocess

from harness import base_image, edit, project, requests
from testkit import contains, ctl, eventually, query, run

COMPOSE = """
x-app: &app {build: ., environment: {VERSION: v1}, stop_grace_period: 1s}
services:
  worker: {<<: *app, deploy: {update_config: {monitor: 2s}}}
  web:
    <<: *app
    command: sh -c 'test $$VERSION != broken || { printf "no \\033[31mmodule named shop\\n"; exit 1; }; exec sample-service'
    ports: [{published: 8000, target: 8080, app_protocol: http}]
    volumes: ["uploads:/uploads"]
    depends_on: {worker: {condition: service_healthy}}
    deploy: {replicas: 2, update_config: {monitor: 0s}}
volumes: {uploads: }
"""


def get():
    return run("curl -sS --max-time 30 127.0.0.1:8000", code=None)


def versions():
    return [get().split()[0], ctl("exec worker -- sh -c 'echo $VERSION'").split()[-1]]


def statuses():
    return [release["status"] for release in query("ps --releases")["releases"]]


def interrupted():
    edit("compose.yaml", "VERSION: v1", "VERSION: v2")
    with subprocess.Popen(["ctl", "up", "--verbose"], stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as client:
        next(line for line in client.stdout if "ecs-svc/" in line)
        client.send_signal(signal.SIGINT)
        contains(client.stdout.read(), "release 2 of shop continues")
    assert client.returncode == 130
    eventually(lambda: statuses() == ["SUCCEEDED"] * 2, seconds=120)
    assert versions() == ["v2", "v2"]


def crash():
    edit("compose.yaml", "VERSION: v2", "VERSION: broken")
    output = ctl("up", code=5)
    contains(output, "  no module named shop", "release 3 of shop failed and was rolled back", "\n  shop-worker runs 1 task of shop-worker:2")
    assert versions() == ["v2", "v2"]


def rename_and_return():
    edit("compose.yaml", "VERSION: broken", "VERSION: v4")
    edit("compose.yaml", "  web:", "  site:")
    # With the volume, the old service would have to stop first.
    edit("compose.yaml", '["uploads:/uploads"]', "[]")
    contains(ctl("up", code=1), "nothing was changed", "pass --prune")
    ctl("up --prune --yes")
    assert versions() == ["v4", "v4"]
    contains(ctl("up --rollback", code=1), "the rollback would delete service shop-site")
    contains(ctl("up --rollback --yes"), "returning to release 2")
    assert versions() == ["v2", "v2"]


base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n"})
ctl("up")
with requests(get) as responses:
    for step in (interrupted, crash, rename_and_return):
        step()
assert {response[:2] for response in responses} == {"v1", "v2", "v4"}, set(responses)
contains(ctl("ps --releases"), "rolled back", "shop/web@", "create site; delete web", "return to release 2")
assert "release 2 of shop" in [event.get("via") for event in query("audit --action UpdateService")["events"]]

contains(ctl("task run --service web --wait -- sh -c 'echo once $VERSION'"), "once v2")
ctl("service update worker --desired-count 0")
contains(ctl("service delete worker --force", code=1), "worker means shop-worker")
assert query("service describe worker")["services"][0]["desiredCount"] == 0
