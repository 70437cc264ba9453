"""The project that is deployed: a base image, a layer of dependencies and a small application."""

import dataclasses
import hashlib
import json
import subprocess
import sys
from pathlib import Path

from . import announcements
from .network import OBSERVER
from .settings import REPOSITORY, TARGET

IMAGES = REPOSITORY / "tests/images"
PORT = 8000
SITE_PORT = 80

# Like `pip install`, the dependency step writes another layer each time that it runs. Its packages are installed in advance, because
# builds are not measured.
DOCKERFILE = """\
FROM {base}
WORKDIR /app
COPY requirements.txt ./
RUN --mount=type=bind,source=packages.tar,target=/tmp/packages.tar \\
    tar -xmf /tmp/packages.tar && cat /proc/sys/kernel/random/uuid >build-id
COPY {source} ./
ENV PATH=/opt/node/bin:/usr/bin:/bin PYTHONPATH=/app/packages PORT={port} SERVICE=site SECRET_KEY=benchmark ANNOUNCE_TO={observer}
CMD ["{interpreter}", "{source}"]
"""


def download(image: str, scratch: Path) -> Path:
    """Returns the folder with base.tar and packages.tar, which is cached until one of its scripts changes."""
    scripts = b"".join((IMAGES / name).read_bytes() for name in ("benchmark.sh", "apt.sh", "unpack.sh"))
    folder = TARGET / "images" / f"benchmark-{image}-{hashlib.sha256(scripts).hexdigest()[:8]}"
    if not folder.exists():
        print(f"downloading the packages of the {image} image", file=sys.stderr)
        command = ["env", f"TMPDIR={scratch}", f"{IMAGES}/benchmark.sh", image, str(folder)]
        if subprocess.run(command, stdout=sys.stderr, check=False).returncode:
            sys.exit(f"error: cannot download the packages of the {image} image")
    return folder


def write_compose_file(folder: Path, listener_port: int, **service: object) -> None:
    """Writes a project with one service, `web`, behind an HTTP listener. The project is named after the folder."""
    ports = [{"target": PORT, "published": listener_port, "app_protocol": "http"}]
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "compose.yaml").write_text(json.dumps({"services": {"web": {"ports": ports, "restart": "unless-stopped", **service}}}))


@dataclasses.dataclass
class Application:
    image: str
    base: str
    packages: Path
    commit: int = 1
    requirements: int = 1

    @property
    def version(self) -> str:
        return f"v{self.commit}"

    def change_line(self) -> None:
        self.commit += 1

    def change_dependency(self) -> None:
        self.commit += 1
        self.requirements += 1

    def check_out(self, folder: Path, replicas: int = 3) -> None:
        interpreter, source = ("node", "app.mjs") if self.image == "node" else ("python3", "app.py")
        observer = f"{OBSERVER}:{announcements.PORT}"

        write_compose_file(folder, SITE_PORT, build=".", deploy={"replicas": replicas})
        (folder / "Dockerfile").write_text(DOCKERFILE.format(base=self.base, source=source, interpreter=interpreter, port=PORT, observer=observer))
        (folder / "requirements.txt").write_text(f"# Revision {self.requirements}\n")
        (folder / source).write_text((IMAGES / "benchmark" / source).read_text().replace("unreleased", self.version))
        if not (folder / "packages.tar").exists():
            (folder / "packages.tar").hardlink_to(self.packages)
