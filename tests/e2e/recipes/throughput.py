"""Compares pgbench on the PostgreSQL recipe with the same image and settings, run directly in the hosts' own networks."""

import contextlib
import os
import re
import shlex
import statistics
from pathlib import Path

from cluster import on, shell, start, step
from harness import HOSTS, ROOT
from recipe import (
    ARCHIVES,
    create,
    diagnosis,
    follow,
    outside_bucket,
    wait_for_backup,
    wait_for_standbys,
)
from testkit import ctl, eventually, run

ROUNDS, SECONDS = int(os.environ.get("POSTGRES_ROUNDS", "1")), 10
IMAGE = ROOT / "image/rootfs"


def native(host, command, **variables):
    """Returns the command line that runs a command in the image's files, without a container's network, cgroup or seccomp filter."""
    data = ROOT / f"data-{host}"
    run(f"install -d -o 5432 {data}")
    mounts = f"mount --rbind /dev dev; mount -t proc proc proc; mount --bind {data} data; for path in dev/shm run/postgresql; do mount -t tmpfs tmpfs $path; done"
    script = f'cd {IMAGE}; {mounts}; /usr/sbin/chroot --userspec 5432:5432 . "$@"; exit'
    settings = map("=".join, (environment | variables).items())
    return on(host, shlex.join(["unshare", "--mount", "--pid", "--kill-child", "sh", "-ec", script, "sh", "env", "-i", *settings, "sh", "-c", command]))


def outside(command, **options):
    return run(native(0, command, DATABASE_URL=f"postgresql://app:{environment['APP_PASSWORD']}@peer-0.test/app"), **options)


def inside(command):
    return shell(command, "shop-client")


def rate(side):
    return float(re.search(r"tps = ([\d.]+)", side(f'pgbench -n -c 8 -j 2 -T {SECONDS} "$DATABASE_URL"'))[1])


create(replicas=3)
run(f"skopeo copy oci-archive:{ARCHIVES['patroni']} oci:{ROOT}/layout:image")
run(f"umoci unpack --image {ROOT}/layout:image {ROOT}/image")
run(f"cp -r roadstead.d/postgres/db {IMAGE}/opt")
Path(IMAGE / "etc/hosts").write_text("127.0.0.1 localhost\n" + "".join(f"{HOSTS[number + 1]['address']} peer-{number}.test\n" for number in range(3)))
Path(IMAGE / "etc/resolv.conf").write_text("")
with outside_bucket(), diagnosis(), contextlib.ExitStack() as stack:
    follow("--secret")
    environment = dict(line.split("=", 1) for line in ctl("exec postgres -- env").splitlines())
    environment["BACKUP_URL"] += "-peer"
    for number in range(3):
        names = {"ROADSTEAD_REPLICA": str(number), "ROADSTEAD_REPLICA_NAME": f"peer-{number}", "ROADSTEAD_REPLICA_HOST": f"peer-{number}.test"}
        stack.callback(stack.enter_context(start(native(number + 1, "db serve >/data/log 2>&1", **names))).kill)
    wait_for_standbys()
    wait_for_backup()
    eventually(lambda: '"synchronous_mode_strict": true' in outside("sleep 1; curl -s peer-0.test:8008/config", code=None), 180)
    for side in (inside, outside):
        side('pgbench -iq -s 10 "$DATABASE_URL"')
        rate(side)
    ratios = []
    for number in range(ROUNDS):
        rates = {side: rate(side) for side in ((inside, outside) if number % 2 else (outside, inside))}
        assert min(rates.values()) > 0
        ratios.append(rates[inside] / rates[outside])
        step(f"{rates[inside]:.0f} transactions a second in Roadstead, and {rates[outside]:.0f} outside")
    step(f"the median ratio is {statistics.median(ratios):.2f} ({min(ratios):.2f} to {max(ratios):.2f})")
