"""Runs probe.sh under Docker and under Roadstead with equivalent settings, and fails if the outputs differ.

The argument is the data directory of the agent.
"""

import contextlib
import difflib
import json
import os
import shutil
import subprocess
import sys
import time
from pathlib import Path

from testkit import output

BASE = """FROM scratch
COPY root /
RUN ["/bin/busybox", "sh", "-c", "/bin/busybox --install -s /bin && chown -R 33:44 /data /declared && chmod 750 /data /declared"]
CMD ["/probe.sh", "from-cmd"]
"""
DOCKERFILES = {
    "plain": BASE,
    "configured": """FROM plain
ENV PATH=/usr/bin:/bin GREETING="two words" EMPTY=
VOLUME /declared
WORKDIR /data
USER web
ENTRYPOINT ["/probe.sh", "from-entrypoint"]
CMD ["from-cmd"]
""",
}
FILES = {
    "etc/passwd": "root:x:0:0::/root:/bin/sh\nweb:x:33:44::/home/web:/bin/sh\n",
    "etc/group": "root:x:0:root\nwheel:x:10:root\nwww:x:44:\nlogs:x:55:web\n",
    "data/seed": "seed",
    "declared/seed": "seed",
}
VOLUME = {"mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}]}


def linux(**parameters):
    return {"linuxParameters": parameters}


# The image, the arguments of `docker run` before and after it, and the equivalent container definition.
CASES = [
    ("plain", "", "", {}),
    ("configured", "", "", {}),
    ("configured", "", "other", {"command": ["other"]}),
    ("configured", "--entrypoint /probe.sh", "", {"entryPoint": ["/probe.sh"]}),
    ("configured", "-u 0 -w /missing/directory", "", {"user": "0", "workingDirectory": "/missing/directory"}),
    ("configured", "-e GREETING= -e HOME=/x", "", {"environment": [{"name": "GREETING", "value": ""}, {"name": "HOME", "value": "/x"}]}),
    ("plain", "-u 1234", "", {"user": "1234"}),
    ("plain", "-u web:logs", "", {"user": "web:logs"}),
    ("plain", "-u 33 -v data:/data", "", {"user": "33", **VOLUME}),
    ("configured", "--read-only", "", {"readonlyRootFilesystem": True}),
    ("plain", "--security-opt no-new-privileges", "", {"dockerSecurityOptions": ["no-new-privileges"]}),
    ("plain", "--cap-drop ALL --cap-add CHOWN", "", linux(capabilities={"drop": ["ALL"], "add": ["CHOWN"]})),
    ("plain", "--cap-add SYS_ADMIN --cap-drop NET_RAW", "", linux(capabilities={"add": ["SYS_ADMIN"], "drop": ["NET_RAW"]})),
    ("plain", "--tmpfs /scratch:size=8m --shm-size 16m", "", linux(tmpfs=[{"containerPath": "/scratch", "size": 8}], sharedMemorySize=16)),
    ("plain", "--tmpfs /data:size=8m,exec", "", linux(tmpfs=[{"containerPath": "/data", "size": 8, "mountOptions": ["exec"]}])),
    ("plain", "--sysctl net.core.somaxconn=77", "", {"systemControls": [{"namespace": "net.core.somaxconn", "value": "77"}]}),
]


@contextlib.contextmanager
def docker():
    """Runs a Docker daemon with its own /run, network and processes, so that nothing of it outlives the test."""
    host = f"unix://{Path('docker.sock').resolve()}"
    os.environ.update(DOCKER_BUILDKIT="0", DOCKER_HOST=host)
    os.makedirs("/etc/docker", exist_ok=True)
    script = f"""mount -t tmpfs tmpfs /run && mount -t tmpfs tmpfs /etc/docker &&
        dockerd --host {host} --data-root /run/docker-data --storage-driver vfs --iptables=false"""
    isolated = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", "sh", "-c", script]
    with open("dockerd.log", "w") as log:
        daemon = subprocess.Popen(isolated, stdout=log, stderr=log)
    try:
        deadline = time.monotonic() + 60
        while subprocess.run(["docker", "info"], capture_output=True, check=False).returncode != 0:
            assert daemon.poll() is None and time.monotonic() < deadline, Path("dockerd.log").read_text()
            time.sleep(0.1)
        yield
    finally:
        daemon.kill()
        daemon.wait()


def build_images():
    root = Path("context/root")
    for name, text in FILES.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    (root / "bin").mkdir()
    shutil.copy(shutil.which("busybox"), root / "bin")
    shutil.copy(Path(__file__).with_name("probe.sh"), root)
    for name, dockerfile in DOCKERFILES.items():
        Path("context/Dockerfile").write_text(dockerfile)
        output(f"docker build --network none --tag {name} context")
        output(f"docker save --output {name}.tar {name}:latest")
        output(f"ctl image import {name}.tar --data-dir {sys.argv[1]}")


def under_roadstead(image, settings):
    container = {"name": "probe", "image": image, "memory": 64, **settings}
    definition = {"family": "probe", "containerDefinitions": [container], "volumes": [{"name": "data"}]}
    output("ctl task-definition register --file -", stdin=json.dumps(definition))
    return output("ctl task run probe --wait")


def compare():
    build_images()
    differences = []
    for image, flags, arguments, settings in CASES:
        command = f"docker run --rm {flags} {image} {arguments}"
        expected, actual = output(command).splitlines(), under_roadstead(image, settings).splitlines()
        assert expected[-1] == "end", expected
        differences += difflib.unified_diff(expected, actual, command, json.dumps(settings), n=0, lineterm="")
    sys.exit("\n".join(differences) or None)


with docker():
    compare()
