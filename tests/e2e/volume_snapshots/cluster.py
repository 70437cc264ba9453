"""Faults, disks, volumes and a small stateful service for the scripts beside this file."""

import json
import os
import shlex
import shutil
import subprocess
import time
from pathlib import Path

from harness import HOSTS, ROOT
from testkit import ctl, eventually, query, run

REPOSITORY = Path(__file__).parents[3]
AGENTS = range(len(HOSTS) - 1)
STARTED = time.monotonic()
# It writes each number to `first` and then to `second`, so a consistent copy has equal numbers or `first` one ahead.
COUNTER = (
    "httpd -p 80 -h /data; trap 'test -e /stops-slowly && sleep 5; exit' TERM; "
    "while usleep 20000; do n=$((n+1)); echo $n >>/data/first; echo $n >>/data/second; done"
)


def step(title):
    print(f"{time.monotonic() - STARTED:6.1f} s  {title}")


def fault(name, host):
    print(f"!{name} {host}")
    return input()


def instance(host):
    return HOSTS[host]["instance"]


def on(host, line):
    return f"nsenter --net=/run/netns/{HOSTS[host]['namespace']} {line}"


def volumes_directory(host):
    return Path(HOSTS[host]["data"]) / "volumes"


def give_disk(host, file_system, size):
    """Mounts a new file system as a host's volume directory. Removing the agent unmounts it."""
    image = ROOT / f"disk-{host}"
    run(f"truncate -s {size} {image}")
    run(f"mkfs.{file_system} -q {image}")
    run(f"mount --mkdir -o loop {image} {volumes_directory(host)}")
    run(f"losetup --direct-io=on {run(f'findmnt -no SOURCE {volumes_directory(host)}')}")
    image.unlink()


def import_images(paths=None):
    for path in paths or dict(json.loads(os.environ["ARCHIVES"])).values():
        for host in AGENTS:
            ctl(f"image import {path} --data-dir {HOSTS[host]['data']}")


def import_busybox():
    (ROOT / "busybox/bin").mkdir(parents=True)
    shutil.copy(shutil.which("busybox"), ROOT / "busybox/bin")
    run(f"chroot {ROOT}/busybox /bin/busybox --install -s /bin")
    run(f"""{REPOSITORY}/tests/images/save.sh {ROOT}/busybox {ROOT}/busybox.tar busybox:1 '{{"Env": ["PATH=/bin"]}}'""")
    import_images([ROOT / "busybox.tar"])


def only_on(host, action):
    """Runs `action` while the other hosts are draining, so that new volumes are created on this one."""
    others = " ".join(instance(other) for other in AGENTS if other != host)
    ctl(f"instance drain {others}")
    action()
    ctl(f"instance activate {others}")


def start_counter(host, **labels):
    """Starts the service `counter` with the volume `data`."""
    import_busybox()
    container = {
        "name": "counter", "image": "busybox:1", "memory": 256, "command": ["sh", "-c", COUNTER], "portMappings": [{"containerPort": 80}],
        "mountPoints": [{"sourceVolume": "data", "containerPath": "/data"}], "healthCheck": {"command": ["CMD", "true"], "interval": 5, "retries": 1},
    }
    labels = {f"roadstead.{name.replace('_', '-')}": value for name, value in labels.items()}
    data = {"name": "data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": True, "labels": labels}}
    definition = {"networkMode": "awsvpc", "containerDefinitions": [container], "volumes": [data]}
    Path("counter.json").write_text(json.dumps({"name": "counter", "services": [{"serviceName": "counter", "taskDefinition": definition}]}))
    only_on(host, lambda: ctl("apply counter.json"))


def shell(script, service="counter", **options):
    return ctl(f"exec {service} -- sh -c {shlex.quote(script)}", **options).strip()


def volume(name="data"):
    return next(volume for volume in query("volume list")["volumes"] if volume["name"] == name)


def host_of(name="data"):
    return [instance(host) for host in AGENTS].index(volume(name)["containerInstanceArn"].split("/")[-1])


def files(name="data"):
    """Returns the directory of a volume's current copy."""
    copy = next(copy for copy in query("volume copies")["copies"] if copy["name"] == name and copy["current"])
    return volumes_directory(host_of(name)) / "shared" / name / copy["copy"]


def snapshot(name="data"):
    return query(f"volume snapshot {name}")["snapshots"][0]


def wait_for_health(health, name="data"):
    eventually(lambda: volume(name)["protection"]["health"] == health)


def wait_for_agent(host, connected=True):
    eventually(lambda: query(f"instance describe {instance(host)}")["containerInstances"][0]["agentConnected"] == connected)


def start(line):
    return subprocess.Popen(shlex.split(line), stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)


def failure(process):
    """Returns the output of a started command, which must exit with code 1."""
    output = process.communicate(timeout=120)[0]
    assert process.returncode == 1, output
    print(output.splitlines()[-1])
    return output


def is_paused(host, task):
    group = f"{HOSTS[host]['namespace']}/{task.split('/')[-1]}"
    controls = (Path(f"/sys/fs/cgroup/{group}/cgroup.freeze"), Path(f"/sys/fs/cgroup/freezer/{group}/freezer.self_freezing"))
    return next(control for control in controls if control.exists()).read_text() == "1\n"
