"""A build argument reaches the deployment with buildah, podman, and BuildKit on both of Docker's image stores."""

import json
import os
import shutil
from pathlib import Path

from harness import (
    ROOT,
    contains,
    ctl,
    eventually,
    isolate_builders,
    project,
    query,
    run,
    running,
)

# `tests/setup.sh long` installs Debian 13's Docker there.
DEBIAN = Path(__file__).resolve().parents[3] / "target/roots/docker"
DOCKERFILE = """
FROM scratch
COPY sample-service /
ARG VERSION
ENV VERSION=$VERSION
VOLUME /cache
CMD ["/sample-service"]
"""
COMPOSE = """
x-quick: &quick {deploy: {update_config: {monitor: 0s}}}
services:
  web: {<<: *quick, build: {context: ., args: [VERSION]}, ports: ["8000:8080"]}
  worker: {<<: *quick, image: shop-web}
"""


def check(builder):
    for version in ("one", "two", "one"):
        os.environ["VERSION"] = version
        ctl(f"up --builder {builder}")
        assert run("curl -sS --max-time 30 127.0.0.1:8000").startswith(version), builder
    contains(ctl(f"up --builder {builder}"), "no changes")
    web, worker = (query(f"task-definition describe shop-{name}")["taskDefinition"]["containerDefinitions"][0] for name in ("web", "worker"))
    assert web["image"] == worker["image"] and web["mountPoints"][0]["containerPath"] == "/cache", (web, worker)


def install_docker_client():
    run(f"mount --bind {DEBIAN} {DEBIAN}")
    run(f"mount -t tmpfs tmpfs {DEBIAN}/run")
    for path in ("/proc", "/sys", "/dev", "/etc/docker", "/var/lib/containers", "/tmp", ROOT.parent):
        run(f"mount --mkdir --rbind {path} {DEBIAN}{path}")
    project("bin", {"docker": f'#!/bin/sh\nexec chroot {DEBIAN} /usr/bin/docker "$@"\n'})
    os.chmod("docker", 0o755)
    os.environ["PATH"] = f"{ROOT}/bin:{os.environ['PATH']}"


isolate_builders()
install_docker_client()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE})
run(f"strip -o sample-service {shutil.which('sample-service')}")
check("buildah")
check("podman")
for uses_containerd in (False, True):
    Path("/etc/docker/daemon.json").write_text(json.dumps({"features": {"containerd-snapshotter": uses_containerd}}))
    options = f"-H {os.environ['DOCKER_HOST']} --data-root /var/lib/containers/docker-{uses_containerd} --bridge none --iptables=false"
    with running(f"chroot {DEBIAN} dockerd {options}"):
        eventually(lambda: "Server Version" in run("docker info", code=None))
        assert ("io.containerd.snapshotter" in run("docker info")) == uses_containerd
        check("docker")
        assert "build-" not in run("docker images")
