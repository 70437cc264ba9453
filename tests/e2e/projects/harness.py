"""Project folders, an image builder and HTTP clients for the scripts beside this file."""

import contextlib
import ctypes
import json
import os
import shlex
import shutil
import subprocess
import threading
from pathlib import Path

from testkit import eventually, query, run

HOSTS = json.loads(os.environ["HOSTS"])
ROOT = Path.cwd()
CLONE_NEWNS = 0x20000


def outside(line, **options):
    """Runs a command on the host that is not part of the cluster."""
    return run(f"nsenter --net=/run/netns/{HOSTS[-1]['namespace']} {line}", **options)


def workloads(flags=""):
    return {workload["name"]: workload for workload in query(f"ps {flags}")["workloads"]}


def project(name, files):
    """Creates a folder, and makes it the current one."""
    for path, text in files.items():
        (ROOT / name / path).parent.mkdir(parents=True, exist_ok=True)
        (ROOT / name / path).write_text(text)
    os.chdir(ROOT / name)


def edit(file, old, new):
    text = Path(file).read_text()
    assert old in text
    Path(file).write_text(text.replace(old, new))


def isolate_builders():
    """Gives the builders empty stores, and hides the machine's Docker daemon."""
    assert ctypes.CDLL(None).unshare(CLONE_NEWNS) == 0
    run("mount --make-rslave /")
    for directory in ("/var/lib/containers", "/run/containers", "/run/libpod", "/etc/docker", "/dev/shm"):
        run(f"mount --mkdir -t tmpfs tmpfs {directory}")
    os.environ.update(STORAGE_DRIVER="vfs", BUILDAH_ISOLATION="chroot", DOCKER_HOST=f"unix://{ROOT}/docker.sock", HOME=str(ROOT))


def base_image():
    """Builds localhost/base, which has BusyBox and serves HTTP on port 8080."""
    isolate_builders()
    project("base", {"Dockerfile": 'FROM scratch\nCOPY bin /bin\nCMD ["sample-service"]\n', "bin/.keep": ""})
    run(f"strip -o bin/sample-service {shutil.which('sample-service')}")
    shutil.copy(shutil.which("busybox"), "bin")
    for applet in set(run("busybox --list").split()) - {"busybox"}:
        os.symlink("busybox", f"bin/{applet}")
    run("buildah build --quiet --tag localhost/base .")


def https(host, path="/", trust="--insecure"):
    return run(f"curl -sS --max-time 30 {trust} --resolve {host}:443:127.0.0.1 https://{host}{path}", code=None)


@contextlib.contextmanager
def requests(send):
    """Collects the results of `send`, about 10 a second, until the block ends."""
    results, done = [], threading.Event()

    def loop():
        while not done.wait(0.1):
            results.append(send())

    thread = threading.Thread(target=loop)
    thread.start()
    try:
        eventually(lambda: results)
        yield results
    finally:
        done.set()
        thread.join()
    results.append(send())


@contextlib.contextmanager
def running(line):
    with subprocess.Popen(shlex.split(line), stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as process:
        try:
            yield
        finally:
            process.terminate()


@contextlib.contextmanager
def load_balancer(host, flags=""):
    """Runs one more load balancer, which has an access log."""
    command = f"nsenter --net=/run/netns/{HOSTS[host]['namespace']} env -u ROADSTEAD_ENDPOINT ROADSTEAD_DATA_DIR={ROOT}/lb ctl load-balancer"
    token = subprocess.check_output(["ctl", "token", "create", "--role", "load-balancer"], text=True)
    run(f"{command} join --server {query('status')['members'][0]['endpoint']}", stdin=token)
    with running(f"{command} run --stop-timeout 1s --access-log {ROOT}/access.log {flags}"):
        yield


def access_log(path):
    entries = map(json.loads, (ROOT / "access.log").read_text().split("\n")[:-1])
    return [entry for entry in entries if entry.get("path") == path]
