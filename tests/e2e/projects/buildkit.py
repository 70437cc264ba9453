"""Debian 13's Docker, which has BuildKit and the containerd image store."""

import contextlib
import json
import os
from pathlib import Path

from harness import ROOT, project, running
from testkit import eventually, run

# `tests/setup.sh long` installs it there.
DEBIAN = Path(__file__).resolve().parents[3] / "target/roots/docker"


def install_docker_client():
    run(f"mount --bind {DEBIAN} {DEBIAN}")
    run(f"mount -t tmpfs tmpfs {DEBIAN}/run")
    for path in ("/proc", "/sys", "/dev", "/etc/docker", "/var/lib/containers", "/tmp", ROOT.parent):
        run(f"mount --mkdir --rbind {path} {DEBIAN}{path}")
    project("bin", {"docker": f'#!/bin/sh\nexec chroot {DEBIAN} /usr/bin/docker "$@"\n'})
    os.chmod("docker", 0o755)
    os.environ["PATH"] = f"{ROOT}/bin:{os.environ['PATH']}"


@contextlib.contextmanager
def docker_engine(uses_containerd=False, trusts_registry=True):
    """Without `trusts_registry`, the engine cannot log in, as for a user who cannot write to /etc/docker/certs.d."""
    Path("/etc/docker/daemon.json").write_text(json.dumps({"features": {"containerd-snapshotter": uses_containerd}}))
    options = f"-H {os.environ['DOCKER_HOST']} --data-root /var/lib/containers/docker-{uses_containerd} --bridge none --iptables=false"
    # Docker trusts any registry on loopback, so the engine gets a network of its own instead.
    with running(f"{'' if trusts_registry else 'unshare --net'} chroot {DEBIAN} dockerd {options}"):
        eventually(lambda: "Server Version" in run("docker info", code=None))
        yield
