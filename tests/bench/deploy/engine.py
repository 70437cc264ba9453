"""Podman or Docker on a developer's machine or a CI runner, with an empty store of its own."""

import json
import shlex
import shutil
from pathlib import Path

from .network import Machine, configure
from .process import BenchmarkError, Process, retry
from .settings import TARGET

# Debian 13's Docker, because Debian 12's lacks buildx. tests/setup.sh installs it.
DOCKER_ROOT = TARGET / "roots/docker"

# Stands in for the engine on the PATH, and records when each of its commands ran, including those of `ctl up`.
WRAPPER = """\
#!/bin/bash
start=$EPOCHREALTIME
{command} "$@"
code=$?
echo "$start $EPOCHREALTIME $*" >>{log}
exit $code
"""


def mount_docker_root(folder: Path) -> None:
    """Lets Docker, which runs in a root of its own, see the benchmark's folder and the certificates that `ctl` installs."""
    if not DOCKER_ROOT.is_dir():
        raise BenchmarkError("Debian 13's Docker is missing; run tests/setup.sh bench")

    configure(f"mount --bind {DOCKER_ROOT} {DOCKER_ROOT}", f"mount -t tmpfs tmpfs {DOCKER_ROOT}/run", f"mount -t tmpfs tmpfs {DOCKER_ROOT}/tmp")
    configure(*(f"mount --mkdir --rbind {path} {DOCKER_ROOT}{path}" for path in ("/proc", "/sys", "/dev", "/etc/docker", folder)))


class Engine:
    def __init__(self, name: str, store: str, machine: Machine, plain_registry: str) -> None:
        self.name = name
        self.machine = machine
        self.project = machine.folder / "site"
        self.calls = machine.logs / f"{machine.name}.{name}-calls.log"
        self.daemon: Process | None = None

        command = self.configure_podman(plain_registry) if name == "podman" else self.start_docker(store, plain_registry)
        wrapper = machine.folder / "bin" / name
        wrapper.parent.mkdir()
        wrapper.write_text(WRAPPER.format(command=command, log=shlex.quote(str(self.calls))))
        wrapper.chmod(0o755)
        machine.environment["PATH"] = f"{wrapper.parent}:{machine.environment['PATH']}"
        self.version = retry(lambda: self.run("version", "--format", "{{.Version}}" if name == "podman" else "{{.Server.Version}}"))

    def configure_podman(self, plain_registry: str) -> str:
        folder = self.machine.folder
        (folder / "storage.conf").write_text(f'[storage]\ndriver = "overlay"\ngraphroot = "{folder}/store"\nrunroot = "{folder}/run"\n')
        (folder / "registries.conf").write_text(f'[[registry]]\nlocation = "{plain_registry}"\ninsecure = true\n')
        (folder / "containers.conf").write_text(f'[engine]\ntmp_dir = "{folder}/libpod"\nevents_logger = "none"\nlock_type = "file"\n')
        self.machine.environment.update(
            CONTAINERS_STORAGE_CONF=f"{folder}/storage.conf",
            CONTAINERS_REGISTRIES_CONF=f"{folder}/registries.conf",
            CONTAINERS_CONF=f"{folder}/containers.conf",
            # A RUN step then needs no bridge and no control group.
            BUILDAH_ISOLATION="chroot",
        )

        # Podman remembers at a fixed path which registries have which layers. A fresh runner must not know that.
        (folder / "shared").mkdir()
        script = f'mount --bind {folder}/shared /var/lib/containers && exec "$0" "$@"'
        return shlex.join(["unshare", "--mount", "sh", "-c", script, shutil.which("podman") or "podman"])

    def start_docker(self, store: str, plain_registry: str) -> str:
        folder = self.machine.folder
        self.machine.environment["DOCKER_HOST"] = f"unix://{folder}/docker.sock"
        configuration = {
            "hosts": [self.machine.environment["DOCKER_HOST"]],
            "data-root": f"{folder}/store",
            "exec-root": f"{folder}/run",
            "pidfile": f"{folder}/docker.pid",
            "cgroup-parent": f"/{self.machine.tag}",
            "features": {"containerd-snapshotter": store == "containerd"},
            "iptables": False,
            "insecure-registries": [plain_registry],
        }
        (folder / "daemon.json").write_text(json.dumps(configuration))
        self.daemon = self.machine.start("chroot", DOCKER_ROOT, "dockerd", "--config-file", folder / "daemon.json", log="dockerd")
        return f'unshare --root={DOCKER_ROOT} --wd="$PWD" /usr/bin/docker'

    def run(self, *arguments: str | Path) -> str:
        return self.machine.run(self.name, *arguments)

    def build(self, tag: str) -> None:
        """Builds with the flags of `ctl up`, so that its build is a cache hit."""
        flags = ["--layers", "--format=docker"] if self.name == "podman" else ["--provenance=false"]
        self.run("build", *flags, "--tag", tag, self.project)

    def build_seconds(self, since: float) -> float:
        """Returns the time that the engine has spent on the builds that started after this moment."""
        calls = (line.split() for line in self.calls.read_text().splitlines())
        return sum(float(end) - float(start) for start, end, *words in calls if "build" in words[:2] and float(start) >= since)

    def stop(self) -> None:
        if self.daemon:
            self.daemon.stop()
