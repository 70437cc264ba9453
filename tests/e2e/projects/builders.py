"""A build argument reaches the deployment with buildah, a local and a remote podman, and BuildKit on both of Docker's image stores."""

import os
import shutil

from buildkit import docker_engine, install_docker_client
from harness import ROOT, isolate_builders, project, running
from testkit import contains, ctl, eventually, query, run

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


def check(builder, label=""):
    """A new label gives images that the registry does not have yet."""
    for version in (f"{label}one", f"{label}two", f"{label}one"):
        os.environ["VERSION"] = version
        ctl(f"up --builder {builder}")
        assert run("curl -sS --max-time 30 127.0.0.1:8000").startswith(version), builder
    contains(ctl(f"up --builder {builder}"), "no changes")
    web, worker = (query(f"task-definition describe shop-{name}")["taskDefinition"]["containerDefinitions"][0] for name in ("web", "worker"))
    assert web["image"] == worker["image"] and web["mountPoints"][0]["containerPath"] == "/cache", (web, worker)


isolate_builders()
install_docker_client()
project("shop", {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE})
run(f"strip -o sample-service {shutil.which('sample-service')}")
check("buildah")
check("podman")
with running(f"podman system service --time 0 unix://{ROOT}/podman.sock"):
    os.environ["CONTAINER_HOST"] = f"unix://{ROOT}/podman.sock"
    eventually(lambda: "Server:" in run("podman version", code=None))
    check("podman", "remote-")
    del os.environ["CONTAINER_HOST"]
for uses_containerd in (False, True):
    with docker_engine(uses_containerd):
        assert ("io.containerd.snapshotter" in run("docker info")) == uses_containerd
        check("docker")
        assert "build-" not in run("docker images")
    with docker_engine(uses_containerd, trusts_registry=False):
        check("docker", f"untrusting-{uses_containerd}-")
