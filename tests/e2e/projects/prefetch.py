"""A host pulls a service's next image while the release job still runs."""

import re

from harness import HOSTS, base_image, edit, project, running
from testkit import ctl, eventually, query

COMPOSE = """
x-app: &app {stop_grace_period: 1s, deploy: {update_config: {monitor: 0s}}}
services:
  web: {<<: *app, build: ., x-roadstead: {release: sleep 0}}
  worker: {<<: *app, build: worker, depends_on: [web]}
"""


def worker_images():
    return set(re.findall(r"shop/worker@sha256:\w+", ctl(f"image list -o json --data-dir {HOSTS[0]['data']}")))


base_image()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": "FROM localhost/base\n", "worker/Dockerfile": "FROM localhost/base\nENV VERSION=v1\n"})
ctl("up")
assert len(worker_images()) == 1, worker_images()

edit("worker/Dockerfile", "v1", "v2")
edit("compose.yaml", "sleep 0", "sleep 600")
with running("ctl up"):
    eventually(lambda: len(worker_images()) == 2)
    assert query("service describe worker")["services"][0]["taskDefinition"].endswith(":1")
